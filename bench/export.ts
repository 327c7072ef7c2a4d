/**
 * The time of `kvorum export` over a slow link, for keys that each have a lease and for permanent ones.
 *
 * deno task bench export [--keys N] [--round-trip-ms N] [--rounds N]
 */
import { assertEquals } from "@std/assert";
import { connect } from "../mod.ts";
import { kvorumOutput } from "../tests/support/kvorum_command.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { SERVER_RUNTIME } from "../tests/support/server_runtime.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { delayProxy } from "./support/delay_proxy.ts";
import { compared } from "./support/ratios.ts";

const keyCount = Number(flag("keys", "500"));
const roundTripMs = Number(flag("round-trip-ms", "30"));
const rounds = Number(flag("rounds", "6"));

await using cluster = new LocalCluster(3);
await cluster.start();
const urls = cluster.members.map(({ clientUrl }) => clientUrl);
await using client = connect(urls);
for (let i = 0; i < keyCount; i++) {
  await Promise.all([
    client.put(`permanent/${i}`, "payload"),
    client.put(`expiring/${i}`, "payload", { ttlSeconds: 3_600 }),
  ]);
}

/** Returns the milliseconds of one export. */
async function measure(url: string, prefix: string): Promise<number> {
  const startMs = performance.now();
  const output = await kvorumOutput(SERVER_RUNTIME, "export", prefix, "--endpoints", url);
  assertEquals(output.match(/payload/g)?.length, keyCount);
  return performance.now() - startMs;
}

const [permanent, expiring]: number[][] = [[], []];
for (let round = 0; round < rounds; round++) {
  using link = await delayProxy(urls[round % urls.length], roundTripMs);
  permanent.push(await measure(link.url, "permanent/"));
  expiring.push(await measure(link.url, "expiring/"));
}
say(`ms to export ${keyCount} expiring keys, and permanent ones, at ${roundTripMs} ms:`);
say(compared(expiring, permanent));
