/**
 * Throughput, latency and server costs per request of Kvorum and etcd under etcd's Go client.
 *
 * deno task bench throughput [--etcd PATH] [--rows NAME,…] [--rounds N] [--storage file|deno-kv]
 * [--through all|leader|follower] [--against etcd,node,bun]
 *
 * Each round starts a cluster of three members with default settings and runs the rows on it in
 * order; the TLS rows have a cluster of their own. Kvorum and etcd alternate, and each figure is
 * the median of the rounds (default 3). Requests go round-robin to all members, unless `--through`
 * selects one. `--against` names what Kvorum on Deno is compared with: etcd (the default), or
 * Kvorum on another runtime. Disk bytes are counted for the whole machine, which must be otherwise
 * idle. Needs Linux, Go, ss, openssl and etcd (default: the one on PATH).
 *
 * Rows: put-cold, put-64, put-1, put-1000, get-1, get-1000, put-large, tls-64, tls-1.
 *
 * CPU time and sends (TCP segments with data) are summed over the members. Disk bytes are per
 * member, as the device counts them. Memory is the largest member's peak since it started: the rows
 * of a round share one cluster, which keeps all their history.
 */
import type { RuntimeName } from "../src/server/runtime/runtime.ts";
import { kvorumCommand } from "../tests/support/server_runtime.ts";
import { LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { CA, issue } from "../tests/net/x509/openssl.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { buildGenerator, measure, type Result, type Workload } from "./support/go_load.ts";

const WORKLOADS: Readonly<Record<string, Workload>> = {
  "put-cold": { method: "put", clients: 1, warmUp: 0, requests: 3_000 },
  "put-64": { method: "put", clients: 64, warmUp: 40_000, requests: 30_000 },
  "put-1": { method: "put", clients: 1, warmUp: 3_000, requests: 3_000 },
  "put-1000": { method: "put", clients: 1_000, warmUp: 10_000, requests: 50_000 },
  "get-1": { method: "get", clients: 1, warmUp: 4_000, requests: 3_000 },
  "get-1000": { method: "get", clients: 1_000, warmUp: 20_000, requests: 50_000 },
  "put-large": { method: "put", clients: 64, warmUp: 2_000, requests: 8_000, valueBytes: 16_384 },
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

/** Runs the selected rows and returns their results by name. */
async function runRound(program: Program): Promise<Map<string, Result>> {
  const results = new Map<string, Result>();
  for (const tls of [false, true]) {
    const selected = rows.filter((row) => (WORKLOADS[row].tls ?? false) === tls);
    if (selected.length === 0) continue;
    const flags = tls ? mutualTls() : { server: [], client: [] };
    await using cluster = new LocalCluster(3, flags.server, program);
    await cluster.start();
    const pids = cluster.members.map(({ pid }) => pid);
    for (const row of selected) {
      const target = { endpoints: await endpointsOf(cluster), pids, tlsFlags: flags.client };
      results.set(row, await measure(generator, WORKLOADS[row], target));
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
const through = flag("through", "all");
const rows = flag("rows", Object.keys(WORKLOADS).join()).split(",");
if (!Number.isInteger(rounds) || rounds < 1) fail("--rounds must be a positive integer");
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
    results.get(name)!.push(await runRound(programs.get(name)!));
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
