/**
 * Puts of several instances on one PostgreSQL store, beside the previous release and plain upserts.
 *
 * deno task bench postgres_puts [--loads INSTANCESxCALLERS,…] [--round-trips MS,…] [--commit-ms N]
 *   [--rounds N] [--seconds N] [--locks N]
 *
 * All instances run in this process, and the three sides of a row alternate. A proxy adds each of
 * the round trips (default 0 and 8 ms). `--commit-ms` delays every commit, as a distant synchronous
 * standby does. `--locks` holds that many locks meanwhile.
 * Needs PostgreSQL and the repository's history.
 *
 * A round trip is one call of the adapter that reads or writes the log; snapshots are not counted.
 * The instances share one core. Each plain writer has a pool of four connections, as an instance
 * does, and each caller updates a row of its own.
 */
import pg from "pg";
import process from "node:process";
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { PREVIOUS } from "../tests/upgrade/releases.ts";
import { distantLink } from "../tests/support/shaped_link.ts";
import { TcpProxy } from "../tests/support/tcp_proxy.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { median } from "./support/median.ts";
import * as instances from "./support/postgres_instances.ts";
import { compared } from "./support/ratios.ts";

/** What one side did in one round. */
interface Figures {
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly roundTrips: number;
  /** Of this process. */
  readonly cpuMicros: number;
}

const VALUE = "x".repeat(100);
const UPSERT = "INSERT INTO plain VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2";
/** The connections of an instance's plain upserts, as many as its store has. */
const POOL_SIZE = 4;

const loads = flag("loads", "1x1,4x1,16x1,1x64,4x64").split(",");
const roundTripsMs = flag("round-trips", "0,8").split(",").map(Number);
const commitMs = Number(flag("commit-ms", "0"));
const lockCount = Number(flag("locks", "0"));
const rounds = Number(flag("rounds", "3"));
const seconds = Number(flag("seconds", "1"));

/** Runs `callers` loops on each writer. */
async function measure(
  writers: readonly ((key: string) => Promise<unknown>)[],
  callers: number,
  calls: { count: number },
): Promise<Figures> {
  // Every writer opens its connection and catches up before the measurement.
  await Promise.all(writers.map((write, at) => write(`${at}/0`)));
  const [cpuBefore, startMs, times] = [process.cpuUsage(), performance.now(), [] as number[]];
  calls.count = 0;
  await Promise.all(
    writers.flatMap((write, at) =>
      Array.from({ length: callers }, async (_, caller) => {
        for (let sentMs = startMs; sentMs < startMs + seconds * 1_000; sentMs = performance.now()) {
          await write(`${at}/${caller}`);
          times.push(performance.now() - sentMs);
        }
      })
    ),
  );
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    perSecond: 1_000 * times.length / (performance.now() - startMs),
    p99Ms: times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)],
    roundTrips: calls.count / times.length,
    cpuMicros: (user + system) / times.length,
  };
}

async function puts(release: instances.Release, url: string, count: number, callers: number) {
  await using resources = new AsyncDisposableStack();
  const { clients, calls } = await instances.openInstances(release, url, count, resources);
  await Promise.all(Array.from({ length: lockCount }, async (_, i) => {
    const client = clients[i % count];
    const { id: lease } = await client.leases.grant(60);
    await client.put(`lock-${i}/${lease.toString(16)}`, "", { lease });
  }));
  return await measure(clients.map((client) => (key) => client.put(key, VALUE)), callers, calls);
}

async function upserts(connectionString: string, count: number, callers: number) {
  await using resources = new AsyncDisposableStack();
  const writers = Array.from({ length: count }, () => {
    const pool = new pg.Pool({ connectionString, max: POOL_SIZE });
    // The pool ends before its connections have closed, so they may see the server stop.
    pool.on("error", () => {});
    resources.defer(() => pool.end());
    return (key: string) => pool.query(UPSERT, [key, VALUE]);
  });
  return await measure(writers, callers, { count: 0 });
}

const previous = await instances.previousRelease();
await using server = await PostgresServer.create(
  "max_connections=500",
  "commit_siblings=0",
  `commit_delay=${1_000 * commitMs}`,
);
await server.sql("CREATE TABLE plain (key text PRIMARY KEY, value text)");
for (const roundTripMs of roundTripsMs) {
  await using proxy = roundTripMs === 0 ? null : new TcpProxy(server.url, distantLink(roundTripMs));
  const { url } = proxy ?? server;
  for (const load of loads) {
    const [count, callers] = load.split("x").map(Number);
    const sides = await instances.alternate([
      () => puts(instances.CURRENT, url, count, callers),
      () => puts(previous, url, count, callers),
      () => upserts(url, count, callers),
    ], rounds);
    const series = (name: keyof Figures) => sides.map((side) => side.map((it) => it[name]));
    const medians = (name: keyof Figures, digits: number) =>
      series(name).slice(0, 2).map((side) => median(side).toFixed(digits)).join(" / ");
    const [ours, theirs, plain] = series("perSecond");
    say(`${roundTripMs} ms from the database, ${count} instances x ${callers} callers`);
    say(`  puts/s, this checkout / plain upserts  ${compared(ours, plain)}`);
    say(`  puts/s, this checkout / ${PREVIOUS}          ${compared(ours, theirs)}`);
    say(
      `  p99 ${medians("p99Ms", 1)} ms; per put ${medians("roundTrips", 2)} round trips, ` +
        `${medians("cpuMicros", 0)} µs of the instances' CPU`,
    );
  }
}
