/**
 * Thousands of connections with one watch each, on three members beside three of etcd. Kvorum is
 * driven by its own client over WebSockets, and etcd by its Go client. It needs a limit of open
 * files above the number of connections.
 *
 * deno task bench connections [--etcd PATH] [--rounds N] [--connections N,…] [--against CHECKOUT]
 *
 * `--against` adds the server and the client of another checkout, and `--without-pings` a client
 * that never pings.
 *
 * Each round starts new servers and one process with all clients, which are spread over the
 * members. Memory is the growth of the members' resident memory while the clients connect and
 * watch, so it includes the code and the heap that a new process adds once. Half as many events as
 * are measured then warm up both sides. Each put waits until every client has decoded the previous
 * event.
 *
 * For the reconnection, the clients close their sockets, and the time ends when all have the event
 * of the next put. A WebSocket closes with its handshake, and the Go client without one. The gets
 * go from another process to the leader, as JSON on one connection.
 *
 * Kvorum's clients share their timers, and have 60 s for `connectTimeoutMs`. With the default,
 * 10,000 clients on one event loop time out and redial faster than they can connect. Idle time is
 * measured for 11 s, which covers the longest interval of pings.
 */
import { ROOT } from "../tests/support/built_once.ts";
import {
  ETCD,
  KVORUM,
  LocalCluster,
  type Program,
  type ServerProcess,
} from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import type { Load } from "./support/coordination_load.ts";
import { buildGenerator } from "./support/go_load.ts";
import { clientOf, serverOf, spawnLoad } from "./support/load_process.ts";
import { cpuMicros, residentBytes } from "./support/process_usage.ts";
import { compared } from "./support/ratios.ts";

/** The events that are measured in a round. Half as many come first, as a warm-up. */
const EVENT_COUNT = 80_000;
/** Every client pings at least once in this time, even on a crowded server. */
const IDLE_MS = 11_000;
const GET_PAUSE_MS = 20;

const FIGURES = {
  deliveryMs: "Time until all have an event (ms)",
  serverMicros: "Servers' CPU per event (µs)",
  clientMicros: "Client's CPU per event (µs)",
  memoryKb: "Servers' memory per connection (kB)",
  idlePercent: "Servers' CPU while idle (% of a core)",
  reconnectMs: "Time until all have reconnected (ms)",
  slowestGetMs: "Slowest get meanwhile (ms)",
};
type Figure = keyof typeof FIGURES;
type Result = Record<Figure, number>;

/** A store and its client. */
interface Subject {
  readonly server: Program;
  readonly client: Program;
  readonly omitsPings?: boolean;
}

/** Sends linearizable gets on one connection until `work` ends, and returns the longest time. */
async function slowestGetMs(member: ServerProcess, work: () => Promise<unknown>): Promise<number> {
  const get = async () => {
    const startMs = performance.now();
    const body = JSON.stringify({ key: btoa("unrelated") });
    const response = await fetch(`${member.clientUrl}/v3/kv/range`, { method: "POST", body });
    const text = await response.text();
    if (!response.ok) throw new Error(`A get failed: ${text}`);
    return performance.now() - startMs;
  };
  await get();
  const done = work().then(() => true);
  const timesMs = [await get()];
  while (!await Promise.race([done, sleep(GET_PAUSE_MS)])) timesMs.push(await get());
  return Math.max(...timesMs);
}

/** Runs one round on new processes, because resident memory does not shrink between rounds. */
async function measure(
  { server, client, omitsPings = false }: Subject,
  connections: number,
): Promise<Result> {
  await using cluster = new LocalCluster(3, [], server);
  await cluster.start();
  const leader = await cluster.leader();
  const members = [...new Set([leader, ...cluster.members])];
  const total = (usage: (pid: number) => number) =>
    members.reduce((sum, { pid }) => sum + usage(pid), 0);
  await using child = spawnLoad(client, members.map(({ clientUrl }) => clientUrl));
  const count = Math.ceil(EVENT_COUNT / connections);
  const load: Partial<Load> = { kind: "tabs", key: "news", connections, count, omitsPings };

  const bytesBefore = total(residentBytes);
  await child.exchange(JSON.stringify(load));
  const memoryKb = (total(residentBytes) - bytesBefore) / connections / 1_000;

  await child.exchange();
  const [serverBefore, clientBefore] = [total(cpuMicros), cpuMicros(child.pid)];
  const deliveryMs = 1_000 / Number(await child.exchange());
  const serverMicros = (total(cpuMicros) - serverBefore) / count / connections;
  const clientMicros = (cpuMicros(child.pid) - clientBefore) / count / connections;

  // Kvorum's client starts to ping after a second of silence.
  await sleep(1_000);
  const idleBefore = total(cpuMicros);
  await sleep(IDLE_MS);
  const idlePercent = 100 * (total(cpuMicros) - idleBefore) / (1_000 * IDLE_MS);

  const result = { deliveryMs, serverMicros, clientMicros, memoryKb, idlePercent, reconnectMs: 0 };
  const getMs = await slowestGetMs(leader, async () => {
    result.reconnectMs = Number(await child.exchange());
  });
  return { ...result, slowestGetMs: getMs };
}

await using stack = new AsyncDisposableStack();
const generator = stack.adopt(await Deno.makeTempFile(), Deno.remove);
await buildGenerator(generator, "./coordination");
const subjects = new Map<string, Subject>([
  ["etcd", { server: [flag("etcd", "etcd"), ...ETCD.slice(1)], client: [generator] }],
  ["Kvorum", { server: KVORUM, client: clientOf(ROOT) }],
]);
if (Deno.args.includes("--without-pings")) {
  subjects.set("Kvorum without pings", {
    server: KVORUM,
    client: clientOf(ROOT),
    omitsPings: true,
  });
}
const other = flag("against", "");
if (other !== "") subjects.set("other", { server: serverOf(other), client: clientOf(other) });

for (const connections of flag("connections", "2000,10000").split(",").map(Number)) {
  const results = new Map<string, Result[]>([...subjects.keys()].map((name) => [name, []]));
  for (let round = 0; round < Number(flag("rounds", "3")); round++) {
    for (const [name, subject] of subjects) {
      results.get(name)!.push(await measure(subject, connections));
    }
  }
  for (const name of [...subjects.keys()].slice(1)) {
    say(`${connections} connections, ${name} / etcd; lower is better`);
    for (const [figure, title] of Object.entries(FIGURES)) {
      const series = (of: string) => results.get(of)!.map((it) => it[figure as Figure]);
      say(`  ${title.padEnd(40)} ${compared(series(name), series("etcd"), 1)}`);
    }
  }
}
