/**
 * The CPU time of three members per put of 16 KiB and of 1 MB, beside earlier releases.
 *
 * deno task bench large_puts [--against RELEASE,…] [--rounds N] [--rows 16KiB,1MB]
 *   [--storage file|deno-kv]
 *
 * `--against` takes releases (default: the previous one) or paths of checkouts. In each round
 * (default 9), every version starts a new cluster from its source, and etcd's Go client spreads
 * puts over the members. Fewer rounds vary too much to show a change of 10%.
 *
 * Needs Linux, Go and ss.
 */
import { existsSync } from "node:fs";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { cachedRelease, PREVIOUS, RELEASES, ROOT } from "../tests/upgrade/releases.ts";
import { flag, integerFlag, refuse } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { buildGenerator, measure, type Workload } from "./support/go_load.ts";
import { serverOf } from "./support/load_process.ts";
import { compared } from "./support/ratios.ts";

const WORKLOADS: Readonly<Record<string, Workload>> = {
  "16KiB": { method: "put", clients: 64, warmUp: 2_000, requests: 4_000, valueBytes: 16_384 },
  "1MB": { method: "put", clients: 4, warmUp: 20, requests: 100, valueBytes: 1_000_000 },
};

async function rootOf(version: string): Promise<string> {
  if (Object.hasOwn(RELEASES, version)) return (await cachedRelease(RELEASES[version])).root;
  if (existsSync(`${version}/src/server/main.ts`)) return version;
  return refuse(`--against has "${version}", which is neither a release nor a checkout`);
}

/** The microseconds per put of each row. */
async function runRound(root: string): Promise<number[]> {
  await using cluster = new LocalCluster(3, ["--storage", flag("storage", "file")], serverOf(root));
  await cluster.start();
  const target = {
    endpoints: cluster.members.map(({ clientUrl }) => clientUrl),
    pids: cluster.members.map(({ pid }) => pid),
    tlsFlags: [],
  };
  const micros: number[] = [];
  for (const row of rows) micros.push((await measure(generator, WORKLOADS[row], target)).cpuMicros);
  return micros;
}

const rounds = integerFlag("rounds", 9);
const rows = flag("rows", Object.keys(WORKLOADS).join()).split(",");
for (const row of rows) {
  if (!Object.hasOwn(WORKLOADS, row)) refuse(`--rows has the unknown name "${row}": see --help`);
}
const against = flag("against", PREVIOUS).split(",");
const roots = [ROOT, ...await Promise.all(against.map(rootOf))];

using cleanup = new DisposableStack();
const directory = Deno.makeTempDirSync({ prefix: "kvorum-large-puts-" });
cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
const generator = `${directory}/load`;
await buildGenerator(generator);

const results: number[][][] = roots.map(() => []);
for (let round = 0; round < rounds; round++) {
  // Each round starts with the next version, so that none always runs first.
  for (const turn of roots.keys()) {
    const i = (round + turn) % roots.length;
    results[i].push(await runRound(roots[i]));
  }
}
for (const [i, version] of against.entries()) {
  say(`CPU µs per put, this checkout / ${version}`);
  for (const [at, row] of rows.entries()) {
    const [ours, theirs] = [results[0], results[i + 1]].map((all) => all.map((it) => it[at]));
    say(`  ${row.padEnd(6)} ${compared(ours, theirs)}`);
  }
}
