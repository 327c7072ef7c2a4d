/**
 * The round trips until a view has its first value, beside one plain read. The hooks load through
 * the same stores.
 *
 * deno task bench first_value [--rounds N]
 *
 * A proxy puts one member 400 ms away from a client that is already connected.
 */
import type * as Main from "../mod.ts";
import type * as Stores from "../src/integrations/stores/mod.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { distantLink } from "../tests/support/shaped_link.ts";
import { TcpProxy } from "../tests/support/tcp_proxy.ts";
import { integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { importInstalled } from "./support/installed_library.ts";
import { compared } from "./support/ratios.ts";

const ROUND_TRIP_MS = 400;
const KEY_COUNTS = { "few/": 50, "many/": 2_000 };
const { connect, liveList, watchState } = await importInstalled<typeof Main>("@kvorum/kvorum");
const { keyStore, listStore } = await importInstalled<typeof Stores>("@kvorum/kvorum/stores");

await using cluster = new LocalCluster(1, []);
await cluster.start();
await using proxy = new TcpProxy(cluster.members[0].clientUrl, distantLink(ROUND_TRIP_MS));
await using client = connect(proxy.url);
for (const [prefix, length] of Object.entries(KEY_COUNTS)) {
  const value = JSON.stringify("v".repeat(200));
  await Promise.all(Array.from({ length }, (_, at) => client.put(prefix + at, value)));
}

async function firstValueOf(store: Stores.LiveStore<unknown>): Promise<void> {
  const loaded = Promise.withResolvers<void>();
  const unsubscribe = store.subscribe(() => loaded.resolve());
  await loaded.promise;
  unsubscribe();
}

const FEW = { prefix: "few/" };
const LOADS: Readonly<Record<string, () => Promise<unknown>>> = {
  "keyStore": () => firstValueOf(keyStore(client, "few/0")),
  "listStore of 50": () => firstValueOf(listStore(client, FEW)),
  "liveList of 50": async () => void (await liveList(client, FEW)).close(),
  "watchState of 50": () => watchState(client, FEW).next(),
  "listStore of 2,000": () => firstValueOf(listStore(client, { prefix: "many/" })),
};

async function millisecondsOf(load: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await load();
  return performance.now() - startMs;
}

say("Milliseconds until the first value / of one range");
for (const [name, load] of Object.entries(LOADS)) {
  const [views, reads]: number[][] = [[], []];
  while (views.length < integerFlag("rounds", 5)) {
    views.push(await millisecondsOf(load));
    reads.push(await millisecondsOf(() => client.range(FEW)));
  }
  say(`${name.padEnd(20)} ${compared(views, reads)}`);
}
