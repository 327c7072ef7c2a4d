/**
 * Throughput, latency and server costs per request of Kvorum and etcd under etcd's Go client.
 *
 * deno task bench throughput [--etcd PATH] [--rows NAME,…] [--rounds N] [--storage file|deno-kv]
 * [--through all|leader|follower] [--against etcd,node,bun] [--scale FACTOR]
 *
 * Each round starts a cluster of three members with default settings and runs the rows on it in
 * order; the TLS rows have a cluster of their own. Kvorum and etcd alternate, and each figure is
 * the median of the rounds (default 3). Requests go round-robin to all members, unless `--through`
 * selects one. `--against` names what Kvorum on Deno is compared with: etcd (the default), or
 * Kvorum on another runtime. Disk bytes are counted for the whole machine, which must be otherwise
 * idle. Needs Linux, Go, ss, openssl and etcd (default: the one on PATH).
 *
 * Rows: put-cold, put-64, put-1, put-1000, get-1, get-1000, put-large, put-own, put-replicas,
 * tls-64, tls-1. Two of them repeat put-1000, and are the same as it on etcd: put-own calls Kvorum
 * with its own client, and put-replicas through one read replica per member. `--scale` multiplies
 * each row's number of requests.
 *
 * CPU time and sends (TCP segments with data) are summed over all servers. Disk bytes are per
 * member, as the device counts them. Memory is the largest member's peak since it started: the rows
 * of a round share one cluster, which keeps all their history.
 *
 * A second table says what more cores would change. A member of Kvorum runs on one thread, so the
 * CPU time per request of the busiest member's main thread bounds the cluster's rate on any number
 * of these cores. The busiest read replica's thread bounds it in the same way.
 */
import { fileURLToPath } from "node:url";
import type { RuntimeName } from "../src/server/runtime/runtime.ts";
import { kvorumCommand } from "../tests/support/server_runtime.ts";
import { freePorts } from "../tests/support/free_ports.ts";
import { LocalCluster, type Program, ServerProcess } from "../tests/support/local_cluster.ts";
import { until } from "../tests/support/until.ts";
import { CA, issue } from "../tests/net/x509/openssl.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import {
  buildGenerator,
  measure,
  type Result,
  type Target,
  type Workload,
} from "./support/go_load.ts";

const OWN_CLIENT = fileURLToPath(import.meta.resolve("./support/client_puts.ts"));
const PUT_1000: Workload = { method: "put", clients: 1_000, warmUp: 10_000, requests: 50_000 };
const WORKLOADS: Readonly<Record<string, Workload>> = {
  "put-cold": { method: "put", clients: 1, warmUp: 0, requests: 3_000 },
  "put-64": { method: "put", clients: 64, warmUp: 40_000, requests: 30_000 },
  "put-1": { method: "put", clients: 1, warmUp: 3_000, requests: 3_000 },
  "put-1000": PUT_1000,
  "get-1": { method: "get", clients: 1, warmUp: 4_000, requests: 3_000 },
  "get-1000": { method: "get", clients: 1_000, warmUp: 20_000, requests: 50_000 },
  "put-large": { method: "put", clients: 64, warmUp: 2_000, requests: 8_000, valueBytes: 16_384 },
  "put-own": { ...PUT_1000, usesOwnClient: true },
  "put-replicas": { ...PUT_1000, usesReplicas: true },
  "tls-64": { method: "put", clients: 64, warmUp: 40_000, requests: 30_000, tls: true },
  "tls-1": { method: "put", clients: 1, warmUp: 3_000, requests: 3_000, tls: true },
};

/** Issues certificates and returns the flags that use them. */
function mutualTls(): { server: string[]; client: string[] } {
  const ca = issue("bench-ca", { extensions: CA });
  const { path } = issue("bench", { by: ca });
  const [caFile, certFile, keyFile] = [`${ca.path}.crt`, `${path}.crt`, `${path}.key`];
  return {
    server: ["--", "--peer-"].flatMap((prefix) => [
      `${prefix}cert-file`,
      certFile,
      `${prefix}key-file`,
      keyFile,
      `${prefix}trusted-ca-file`,
      caFile,
      `${prefix}client-cert-auth`,
    ]),
    client: ["-cacert", caFile, "-cert", certFile, "-key", keyFile],
  };
}

async function endpointsOf(cluster: LocalCluster): Promise<string[]> {
  if (through === "all") return cluster.members.map(({ clientUrl }) => clientUrl);
  const leader = await cluster.leader();
  const follower = cluster.members.find((member) => member !== leader)!;
  return [(through === "leader" ? leader : follower).clientUrl];
}

async function startReplica(runtime: RuntimeName, upstream: string): Promise<ServerProcess> {
  const url = `http://127.0.0.1:${freePorts(1)[0]}`;
  const args = ["replica", "--endpoints", upstream, "--listen-client-urls", url];
  const replica = new ServerProcess("replica", url, args, await kvorumCommand(runtime));
  replica.start();
  await until(async () => await replica.call("/v3/kv/range", { key: btoa("bench") }) !== null);
  return replica;
}

/** @param name The runtime of Kvorum, or "etcd". */
async function runRow(name: string, workload: Workload, target: Target): Promise<Result> {
  const scaled = {
    ...workload,
    warmUp: Math.ceil(scale * workload.warmUp),
    requests: Math.ceil(scale * workload.requests),
  };
  if (name === "etcd") return await measure(generator, scaled, target);
  const load = workload.usesOwnClient ? [Deno.execPath(), "run", "-A", OWN_CLIENT] : generator;
  if (!workload.usesReplicas) return await measure(load, scaled, target);
  await using running = new AsyncDisposableStack();
  const replicas: ServerProcess[] = [];
  for (const url of target.endpoints) {
    replicas.push(running.use(await startReplica(name as RuntimeName, url)));
  }
  return await measure(load, scaled, {
    ...target,
    endpoints: replicas.map(({ clientUrl }) => clientUrl),
    replicaPids: replicas.map(({ pid }) => pid),
  });
}

/** Runs the selected rows and returns their results by name. */
async function runRound(name: string): Promise<Map<string, Result>> {
  const results = new Map<string, Result>();
  for (const tls of [false, true]) {
    const selected = rows.filter((row) => (WORKLOADS[row].tls ?? false) === tls);
    if (selected.length === 0) continue;
    const flags = tls ? mutualTls() : { server: [], client: [] };
    await using cluster = new LocalCluster(3, flags.server, programs.get(name)!);
    await cluster.start();
    const pids = cluster.members.map(({ pid }) => pid);
    for (const row of selected) {
      const target = { endpoints: await endpointsOf(cluster), pids, tlsFlags: flags.client };
      results.set(row, await runRow(name, WORKLOADS[row], target));
    }
  }
  return results;
}

function median(results: readonly Result[], figure: keyof Result): number {
  return results.map((result) => result[figure]).sort((a, b) => a - b)[results.length >> 1];
}

const COLUMNS = [
  "row",
  "requests/s",
  "ratio (range)",
  "p99 ms",
  "CPU µs",
  "ratio (range)",
  "sends",
  "disk bytes/byte",
  "memory MB",
];

function printRow(name: string, kvorum: readonly Result[], baseline: readonly Result[]): void {
  const pair = (figure: keyof Result, digits = 0) =>
    [kvorum, baseline].map((results) => median(results, figure).toFixed(digits)).join(" / ");
  const ratio = (figure: keyof Result) => {
    const byRound = kvorum.map((result, i) => result[figure] / baseline[i][figure]);
    const range = `${Math.min(...byRound).toFixed(2)}–${Math.max(...byRound).toFixed(2)}`;
    return `${(median(kvorum, figure) / median(baseline, figure)).toFixed(2)} (${range})`;
  };
  printCells([
    name,
    pair("perSecond"),
    ratio("perSecond"),
    pair("p99Ms", 1),
    pair("cpuMicros"),
    ratio("cpuMicros"),
    pair("sends", 2),
    pair("diskFactor", 2),
    pair("memoryMb"),
  ]);
}

/** Prints the rates at which a member's thread, and a read replica's, would be fully busy. */
function printBounds(name: string, results: readonly Result[]): void {
  const cellsOf = (micros: number) =>
    micros === 0 ? ["-", "-"] : [micros.toFixed(1), (1e6 / micros).toFixed(0)];
  printCells([
    name,
    ...cellsOf(median(results, "mainMicros")),
    ...cellsOf(median(results, "replicaMicros")),
    median(results, "cpuMicros").toFixed(0),
  ]);
}

function printCells(cells: readonly string[]): void {
  say(cells.map((cell) => cell.padEnd(16)).join(" ").trimEnd());
}

async function kvorumOn(runtime: RuntimeName): Promise<Program> {
  return [...await kvorumCommand(runtime), "serve", "--storage", flag("storage", "file")];
}

/** The runtime or etcd, with its version. */
function titleOf(name: string): string {
  const { stdout } = new Deno.Command(programs.get(name)![0], { args: ["--version"] }).outputSync();
  return `${name} ${/\d+\.\d+\S*/.exec(new TextDecoder().decode(stdout))}`;
}

function fail(message: string): never {
  say(message);
  Deno.exit(2);
}

const etcdPath = flag("etcd", "etcd");
const rounds = Number(flag("rounds", "3"));
const scale = Number(flag("scale", "1"));
const through = flag("through", "all");
const rows = flag("rows", Object.keys(WORKLOADS).join()).split(",");
if (!Number.isInteger(rounds) || rounds < 1) fail("--rounds must be a positive integer");
if (!(scale > 0)) fail("--scale must be a positive number");
if (!["all", "leader", "follower"].includes(through)) {
  fail(`--through must be all, leader or follower; got "${through}"`);
}
for (const row of rows) {
  if (!Object.hasOwn(WORKLOADS, row)) fail(`Unknown row "${row}": see --help`);
  if (row === "put-cold" && row !== rows[0]) fail("Row put-cold must come first");
  if (WORKLOADS[row].tls && through !== "all") fail(`Row ${row} does not support --through`);
}

const against = flag("against", "etcd").split(",");
const programs = new Map([["deno", await kvorumOn("deno")]]);
for (const name of against) {
  if (name === "etcd") programs.set(name, [etcdPath, "--logger", "zap", "--log-outputs", "stderr"]);
  else if (name === "node" || name === "bun") programs.set(name, await kvorumOn(name));
  else fail(`--against must list etcd, node or bun; got "${name}"`);
}

using cleanup = new DisposableStack();
const directory = Deno.makeTempDirSync({ prefix: "kvorum-throughput-" });
cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
const generator = `${directory}/load`;
await buildGenerator(generator);

const names = [...programs.keys()];
const results = new Map(names.map((name) => [name, [] as Map<string, Result>[]]));
for (let round = 0; round < rounds; round++) {
  for (const name of round % 2 === 0 ? names : names.toReversed()) {
    results.get(name)!.push(await runRound(name));
  }
}
for (const name of against) {
  const pair = name === "etcd" ? ["deno", name] : [name, "deno"];
  say(`${pair.map(titleOf).join(" / ")}, median of ${rounds}`);
  printCells(COLUMNS);
  for (const row of rows) {
    const [first, second] = pair.map((name) => results.get(name)!.map((round) => round.get(row)!));
    printRow(row, first, second);
  }
}
say(`Bounds of ${titleOf("deno")}, median of ${rounds}`);
printCells(["row", "member's µs", "bound/s", "replica's µs", "bound/s", "all servers' µs"]);
for (const row of rows) printBounds(row, results.get("deno")!.map((round) => round.get(row)!));
