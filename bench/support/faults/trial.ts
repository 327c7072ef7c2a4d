/** Runs one row on one system. Takes a `Trial` as its argument, and prints an `Outcome`. */
import type { LocalCluster, Program } from "../../../tests/support/local_cluster.ts";
import { RegionalCluster } from "../../../tests/support/regional_cluster.ts";
import { UNSHAPED } from "../../../tests/support/shaped_link.ts";
import { until } from "../../../tests/support/until.ts";
import { say } from "../../../tools/say.ts";
import { FAULTY, type Outcome } from "./cells.ts";
import type { Load, Report } from "./load.ts";
import { saveLogs } from "./logs.ts";
import { setUpNetwork, useSmallPackets } from "./own_network.ts";
import { PEER, type Row, ROWS } from "./rows.ts";
import type { System } from "./systems.ts";

/** The settings of one trial. */
export interface Trial {
  readonly row: string;
  readonly system: System;
  readonly memberFlags: readonly string[];
  readonly durationMs: number;
  readonly roundTripMs: number;
  /** The start of the paths of the members' logs, or null to discard them. */
  readonly logPrefix: string | null;
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly raftTerm: string;
}

const STATUS = "/v3/maintenance/status";

function loadOf({ members }: LocalCluster, row: Row, durationMs: number): Load {
  return {
    urls: members.map(({ clientUrl }) => clientUrl),
    durationMs,
    callers: [
      { kind: "small", intervalMs: 250, deadlineMs: 10_000, valueBytes: 10 },
      {
        kind: "large",
        intervalMs: 1_000,
        deadlineMs: 10_000,
        valueBytes: row.largeBytes ?? 200_000,
      },
      { kind: "read", intervalMs: 250, deadlineMs: 2_000, valueBytes: 0 },
    ],
    ttlSeconds: [10, 4, 10, 4],
  };
}

/** The highest term of the members that respond. */
async function termOf({ members }: LocalCluster): Promise<number> {
  const statuses = await Promise.all(members.map((it) => it.call<Status>(STATUS, {}, 2_000)));
  const terms = statuses.filter((it) => it !== null).map((it) => Number(it.raftTerm));
  if (terms.length === 0) throw new Error("No member reports its term");
  return Math.max(...terms);
}

async function makeLeader(cluster: LocalCluster, index: number): Promise<void> {
  const wanted = cluster.members[index];
  await until(async () => {
    const leader = await cluster.leader();
    if (leader === wanted) return true;
    const targetID = (await wanted.call<Status>(STATUS, {}))?.header.member_id;
    await leader.call("/v3/maintenance/transfer-leadership", { targetID });
    return false;
  });
}

/** Starts the clients. Returns a function that marks the fault's start and awaits their report. */
async function startClients(
  [command, ...args]: Program,
  load: Load,
): Promise<() => Promise<Report>> {
  const clients = new Deno.Command(command, {
    args: [...args, JSON.stringify(load)],
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const output = clients.stdout.pipeThrough(new TextDecoderStream()).values();
  if ((await output.next()).done) throw new Error("The clients failed before the fault");
  return async () => {
    await clients.stdin.getWriter().write(Uint8Array.of(0));
    const text = (await Array.fromAsync(output)).join("");
    if (!(await clients.status).success) throw new Error("The clients failed during the fault");
    return JSON.parse(text);
  };
}

/** How long this process's main thread has been ready to run, but without a CPU. */
function cpuWaitMs(): number {
  return Number(Deno.readTextFileSync("/proc/self/schedstat").split(" ")[1]) / 1e6;
}

async function run(trial: Trial): Promise<Outcome> {
  const { system, logPrefix, roundTripMs } = trial;
  const row = ROWS[trial.row];
  await setUpNetwork();
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(new RegionalCluster(system.healthy, trial.memberFlags));
  const { local, proxies } = cluster;
  if (row.hasSmallPackets) await useSmallPackets(proxies.map(({ target }) => target.port));
  if (logPrefix !== null) stack.defer(() => saveLogs(local, logPrefix));
  const faulty = local.members[FAULTY];
  for (const member of local.members) member.start(member === faulty ? system.faulty : undefined);
  await Promise.all(local.members.map((member) => member.line("serving client traffic")));
  await makeLeader(local, row.leader);
  const link = { ...UNSHAPED, roundTripMs };
  cluster.shape(link);
  const measure = await startClients(system.clients, loadOf(local, row, trial.durationMs));
  // A busy machine may have caused an election meanwhile.
  await makeLeader(local, row.leader);
  const term = await termOf(local);
  const waitedMs = cpuWaitMs();
  for (const { lines } of local.members) {
    lines.push(`${new Date().toISOString()} ${trial.row} begins`);
  }
  const scene = { cluster, faulty, peer: local.members[PEER], link, stack };
  const [report] = await Promise.all([measure(), row.begin(scene)]);
  return { ...report, cpuWaitMs: cpuWaitMs() - waitedMs, elections: await termOf(local) - term };
}

say(JSON.stringify(await run(JSON.parse(Deno.args[0]))));
Deno.exit(0);
