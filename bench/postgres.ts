/**
 * Stores that share one PostgreSQL server: their commits beside plain writers, and watch delivery
 * beside the previous release.
 *
 * deno task bench postgres [--rows stores,watch] [--rounds N] [--seconds N]
 *   [--round-trips MS,…]
 *
 * All instances run in this process, and the two sides of a row alternate. A proxy adds each of the round
 * trips (default 0 and 8 ms) to the row `watch`. Needs PostgreSQL and the repository's history.
 */
import pg from "pg";
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { PREVIOUS } from "../tests/upgrade/releases.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { delayProxy } from "./support/delay_proxy.ts";
import { median } from "./support/median.ts";
import {
  alternate,
  CURRENT,
  openInstances,
  previousRelease,
  type Release,
} from "./support/postgres_instances.ts";
import { compared } from "./support/ratios.ts";

const VALUE = "x".repeat(100);
const STORE_COUNT = 12;
const COMMIT_MS = 20;
/** Deliveries that each release makes in one round. */
const DELIVERIES = 100;

const rows = flag("rows", "stores,watch").split(",");
const rounds = Number(flag("rounds", "5"));
const seconds = Number(flag("seconds", "2"));
const roundTripsMs = flag("round-trips", "0,8").split(",").map(Number);

/** Calls each writer in a loop of its own, and returns their writes per second. */
async function ratesOf(writers: readonly (() => Promise<unknown>)[]): Promise<number[]> {
  const untilMs = performance.now() + seconds * 1_000;
  return await Promise.all(writers.map(async (write) => {
    for (let count = 0;; count++) {
      await write();
      if (performance.now() > untilMs) return count / seconds;
    }
  }));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function row(name: string, text: string): void {
  say(`  ${name.padEnd(36)} ${text}`);
}

async function measureStores(release: Release): Promise<void> {
  await using primary = await PostgresServer.create();
  await using standby = await primary.createSynchronousStandby();
  await using resources = new AsyncDisposableStack();
  const puts: (() => Promise<unknown>)[] = [];
  while (puts.length < STORE_COUNT) {
    const { clients: [client] } = await openInstances(release, primary.url, 1, resources);
    puts.push(() => client.put("key", VALUE));
  }
  const pool = new pg.Pool({ connectionString: primary.url, max: STORE_COUNT });
  // The pool ends before its connections have closed, so they may see the server stop.
  pool.on("error", () => {});
  resources.defer(() => pool.end());
  await primary.sql("CREATE TABLE plain (value text)");
  await standby.configure("recovery_min_apply_delay", `${COMMIT_MS}ms`);
  await primary.configure("synchronous_commit", "remote_apply");
  const inserts = puts.map(() => () => pool.query("INSERT INTO plain VALUES ($1)", [VALUE]));
  const sides = [puts, inserts].map((writers) => async () => sum(await ratesOf(writers)));
  const [stores, plain] = await alternate(sides, rounds);
  say(`${STORE_COUNT} stores / ${STORE_COUNT} plain writers, commits of ${COMMIT_MS} ms`);
  row("commits per second", compared(stores, plain));
}

/** Times a put on one instance until the event reaches a watcher on another. */
async function measureWatch(releases: readonly Release[], url: string): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const sides: (() => Promise<number>)[] = [];
  for (const release of releases) {
    const { clients: [writer, watcher] } = await openInstances(release, url, 2, resources);
    const watch = watcher.watch("key");
    await watch.opened();
    const events = watch[Symbol.asyncIterator]();
    sides.push(async () => {
      const startMs = performance.now();
      const delivered = events.next().then(() => performance.now() - startMs);
      await writer.put("key", VALUE);
      return await delivered;
    });
  }
  const medians: number[][] = [[], []];
  for (let round = 0; round <= rounds; round++) {
    const times = await alternate(sides, DELIVERIES);
    if (round > 0) times.forEach((side, at) => medians[at].push(median(side)));
  }
  row("watch delivery, ms", compared(medians[0], medians[1], 2));
}

if (rows.includes("stores")) await measureStores(CURRENT);
if (rows.includes("watch")) {
  const releases = [CURRENT, await previousRelease()];
  await using server = await PostgresServer.create();
  for (const roundTripMs of roundTripsMs) {
    using proxy = roundTripMs === 0 ? null : await delayProxy(server.url, roundTripMs);
    const { url } = proxy ?? server;
    say(`This checkout / ${PREVIOUS}, ${roundTripMs} ms from the database`);
    await measureWatch(releases, url);
  }
}
