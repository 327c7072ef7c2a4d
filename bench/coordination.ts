/**
 * Watches, locks and concurrent calls on three members, beside three of etcd with its Go client.
 * Kvorum is driven by that client over gRPC, and by its own over WebSockets. The npm package etcd3
 * drives etcd too.
 *
 * deno task bench coordination [--etcd PATH] [--rounds N] [--rows NAME,…] [--clients NAME,…]
 *     [--against CHECKOUT]
 *
 * `--against` adds the client `other`: the server and the client of another checkout.
 *
 * Each client is one process that stays up for all rounds, and the first round of a row is
 * discarded. Puts go to the leader, and watchers and waiters use nine connections across the
 * members. Every client decodes each event and hands it to its watcher. A contender releases the
 * lock at once and waits again, and the time starts when all are in line. Over gRPC the lock is the
 * Go client's `concurrency.Mutex`, and over WebSockets it is Kvorum's `Lock`. In the row
 * `lock-call`, each acquisition has a session of its own: Kvorum's client calls `lock()`, and the
 * Go client opens a session, locks, and closes the session. Kvorum's client runs on Deno, and
 * `etcd3` on Node.js. In the row `puts`, each client has one connection to each member, and every
 * put creates a key.
 */
import { npmPackage } from "../tests/runtimes/npm_program.ts";
import { node } from "../tests/runtimes/runtimes.ts";
import { ETCD, KVORUM, LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import type { Load } from "./support/coordination_load.ts";
import { buildGenerator } from "./support/go_load.ts";
import { installedUrl } from "./support/installed_library.ts";
import { clientFrom, clientOf, LOAD_SCRIPT, serverOf, spawnLoad } from "./support/load_process.ts";
import { median } from "./support/median.ts";
import { cpuMicros } from "./support/process_usage.ts";
import { compared } from "./support/ratios.ts";

type Row = Pick<Load, "kind" | "count"> & Partial<Load>;

const WARM_UP: Row = { kind: "fan-out", connections: 3, callers: 3, writers: 16, count: 10_000 };
const ROWS: Readonly<Record<string, Row>> = {
  "watchers-1000": { kind: "fan-out", connections: 9, callers: 1_000, count: 60 },
  "watchers-10000": { kind: "fan-out", connections: 9, callers: 10_000, count: 10 },
  burst: { kind: "fan-out", connections: 100, callers: 100, writers: 64, count: 600 },
  "catch-up": { kind: "catch-up", key: "past/", count: 100_000 },
  delay: { kind: "delay", count: 500 },
  "lock-call": { kind: "lock-calls", count: 400 },
  "lock-1": { kind: "locks", count: 400 },
  "lock-10": { kind: "locks", connections: 9, callers: 10, count: 300 },
  "lock-1000": { kind: "locks", connections: 9, callers: 1_000, count: 200 },
  puts: { kind: "puts", connections: 3, callers: 1_000, count: 30_000 },
  gets: { kind: "gets", connections: 3, callers: 1_000, count: 30_000 },
};

/** A running cluster. */
interface Servers {
  /** The client URLs, starting with the leader's. */
  readonly urls: string[];
  readonly cpuMicros: () => number;
  /** Writes the history for `catch-up` once, and returns its first revision. */
  readonly history: () => Promise<number>;
}

/** The figures of one run. CPU time is per event, acquisition or call. */
type Result = Record<"rate" | "serverMicros" | "clientMicros", number>;

await using stack = new AsyncDisposableStack();

async function startServers(program: Program): Promise<Servers> {
  const cluster = stack.use(new LocalCluster(3, [], program));
  await cluster.start();
  const leader = await cluster.leader();
  const writeHistory = async () => {
    const value = btoa("v".repeat(256));
    let first = 0;
    for (let from = 0; from < ROWS["catch-up"].count; from += 100) {
      const success = Array.from({ length: 100 }, (_, i) => ({
        requestPut: { key: btoa(`past/${from + i}`), value },
      }));
      const response = await leader.call<{ header: { revision: string } }>("/v3/kv/txn", {
        success,
      });
      first ||= Number(response!.header.revision);
    }
    return first;
  };
  let history: Promise<number> | undefined;
  return {
    urls: [...new Set([leader, ...cluster.members])].map(({ clientUrl }) => clientUrl),
    cpuMicros: () => cluster.members.reduce((sum, { pid }) => sum + cpuMicros(pid), 0),
    history: () => history ??= writeHistory(),
  };
}

/** Waits until the servers have finished the work that a set-up or a clean-up has left them. */
async function untilIdle(servers: Servers): Promise<void> {
  let before: number;
  do {
    before = servers.cpuMicros();
    await sleep(150);
  } while (servers.cpuMicros() - before > 30_000);
}

/** Starts a load's process, and returns the function that runs a row on it. */
function startLoad(servers: Servers, program: Program): (row: Row) => Promise<Result> {
  const { pid, exchange } = stack.use(spawnLoad(program, servers.urls));
  return async (row) => {
    const revision = row.kind === "catch-up" ? await servers.history() : 0;
    const key = crypto.randomUUID().slice(0, 8);
    const load: Load = { key, connections: 1, callers: 1, writers: 1, revision, ...row };
    await exchange(JSON.stringify(load));
    await untilIdle(servers);
    const before = [servers.cpuMicros(), cpuMicros(pid)];
    const rate = Number(await exchange());
    const units = load.count * (load.kind === "fan-out" ? load.callers : 1);
    const serverMicros = (servers.cpuMicros() - before[0]) / units;
    const clientMicros = (cpuMicros(pid) - before[1]) / units;
    await exchange();
    await untilIdle(servers);
    return { rate, serverMicros, clientMicros };
  };
}

const directory = stack.adopt(
  await Deno.makeTempDir(),
  (it) => Deno.remove(it, { recursive: true }),
);
const generator = `${directory}/load`;
await buildGenerator(generator, "./coordination");
const etcd = await startServers([flag("etcd", "etcd"), ...ETCD.slice(1)]);
const kvorum = await startServers(KVORUM);
const other = flag("against", "");
const STARTERS = {
  etcd: () => startLoad(etcd, [generator]),
  grpc: () => startLoad(kvorum, [generator]),
  websocket: () => startLoad(kvorum, clientFrom(installedUrl("@kvorum/kvorum"))),
  etcd3: async () =>
    startLoad(etcd, [await node(), LOAD_SCRIPT, "etcd3", await npmPackage("etcd3", "1.1.2")]),
  other: async () => startLoad(await startServers(serverOf(other)), clientOf(other)),
};
const clients = ["etcd", ...flag("clients", "grpc,websocket,etcd3").split(",")];
if (other !== "") clients.push("other");
const loads = new Map<string, (row: Row) => Promise<Result>>();
for (const name of clients) loads.set(name, await STARTERS[name as keyof typeof STARTERS]());
for (const run of loads.values()) await run(WARM_UP);

for (const title of flag("rows", Object.keys(ROWS).join()).split(",")) {
  const row = ROWS[title];
  const names = clients.filter((name) => name !== "etcd3" || !row.kind.startsWith("lock"));
  const results = new Map(names.map((name) => [name, [] as Result[]]));
  for (let round = 0; round <= Number(flag("rounds", "5")); round++) {
    for (const [name, all] of results) all.push(await loads.get(name)!(row));
  }
  // The first round only warms up.
  const series = (name: string, figure: keyof Result) =>
    results.get(name)!.slice(1).map((result) => result[figure]);
  say(title);
  for (const name of names) {
    const rates = compared(series(name, "rate"), series("etcd", "rate"));
    const servers = compared(series(name, "serverMicros"), series("etcd", "serverMicros"), 1);
    const costs = `µs of servers ${servers}, of client ${
      median(series(name, "clientMicros")).toFixed(1)
    }`;
    say(`  ${name.padEnd(10)} ${rates.padEnd(42)} ${costs}`);
  }
}
