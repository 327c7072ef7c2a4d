/** Drives a cluster with the load generator in `../go/`, and measures the members' costs. */
import { fileURLToPath } from "node:url";
import { cpuMicros, diskBytesWritten, peakMemoryBytes, segmentsSent } from "./process_usage.ts";
import { threadMicros } from "./profile.ts";

/** More clients than this share connections. */
const CONNECTIONS_MAX = 64;

/** A closed-loop load. */
export interface Workload {
  readonly method: "put" | "get" | "local-get";
  readonly clients: number;
  /** Requests sent before the measurement starts. */
  readonly warmUp: number;
  readonly requests: number;
  readonly valueBytes?: number;
  /** Mutual TLS for clients and between members. */
  readonly tls?: boolean;
  /** Whether requests to Kvorum come from its own client. Only for puts. */
  readonly usesOwnClient?: boolean;
  /** Whether requests to Kvorum go through one read replica per member. */
  readonly usesReplicas?: boolean;
}

/** The figures of one run. Costs are per request. */
export interface Result {
  readonly perSecond: number;
  readonly p99Ms: number;
  /** Summed over all threads of the members and read replicas. */
  readonly cpuMicros: number;
  /** The CPU time of the busiest member's main thread. */
  readonly mainMicros: number;
  /** The same for the busiest read replica, or 0. */
  readonly replicaMicros: number;
  /** TCP segments, summed over the members and read replicas. */
  readonly sends: number;
  /** Bytes written to disk by one member, per byte of value. */
  readonly diskFactor: number;
  /** Peak resident memory of the largest member, since it started. */
  readonly memoryMb: number;
}

/** The cluster under load. */
export interface Target {
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
  readonly replicaPids?: readonly number[];
  /** The generator's flags for mutual TLS. */
  readonly tlsFlags: readonly string[];
}

/** Compiles the generator in `folder` to `path`. */
export async function buildGenerator(path: string, folder = "."): Promise<void> {
  const cwd = fileURLToPath(new URL("../go", import.meta.url));
  const { code } = await new Deno.Command("go", { args: ["build", "-o", path, folder], cwd })
    .spawn()
    .status;
  if (code !== 0) throw new Error(`go build exited with code ${code}`);
}

function totalsOf(pids: readonly number[]): { micros: number; sends: number; diskBytes: number } {
  const micros = pids.reduce((sum, pid) => sum + cpuMicros(pid), 0);
  return { micros, sends: segmentsSent(pids), diskBytes: diskBytesWritten() };
}

/** Returns a function that reads the CPU time since this call of the busiest main thread. */
async function meterBusiest(pids: readonly number[]): Promise<() => Promise<number>> {
  const read = () => Promise.all(pids.map(threadMicros));
  const before = await read();
  return async () => Math.max(0, ...(await read()).map((micros, i) => micros - before[i]));
}

/**
 * Runs one workload.
 * @param generator The Go program, or the command line of another that behaves like it.
 */
export async function measure(
  generator: string | readonly string[],
  { method, clients, warmUp, requests, valueBytes = 256 }: Workload,
  { endpoints, pids, replicaPids = [], tlsFlags }: Target,
): Promise<Result> {
  const flags = Object.entries({
    "--endpoints": endpoints.join(),
    "--method": method,
    "--clients": clients,
    "--connections": Math.min(clients, CONNECTIONS_MAX),
    "--value-bytes": valueBytes,
    "--warm-up": warmUp,
    "--requests": requests,
  }).flat().map(String).concat(tlsFlags);
  const [program, ...args] = [generator, flags].flat();
  const load = new Deno.Command(program, { args, stdin: "piped", stdout: "piped" }).spawn();
  const output = load.stdout.pipeThrough(new TextDecoderStream()).getReader();
  const nextLine = async () => {
    const { value } = await output.read();
    if (value === undefined) throw new Error("The load generator failed");
    return value;
  };
  await nextLine();
  const serverPids = [...pids, ...replicaPids];
  const before = totalsOf(serverPids);
  const meters = await Promise.all([pids, replicaPids].map(meterBusiest));
  const input = load.stdin.getWriter();
  await input.write(Uint8Array.of(0));
  const { perSecond, p99Ms } = JSON.parse(await nextLine());
  const [mainMicros, replicaMicros] = await Promise.all(meters.map((read) => read()));
  const after = totalsOf(serverPids);
  await input.close();
  await load.status;
  return {
    perSecond,
    p99Ms,
    cpuMicros: (after.micros - before.micros) / requests,
    mainMicros: mainMicros / requests,
    replicaMicros: replicaMicros / requests,
    sends: (after.sends - before.sends) / requests,
    diskFactor: (after.diskBytes - before.diskBytes) / pids.length / requests / valueBytes,
    memoryMb: Math.max(...pids.map(peakMemoryBytes)) / 1e6,
  };
}
