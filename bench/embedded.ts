/**
 * Three embedded members with in-process clients, beside three of etcd under etcd's Go client.
 *
 * deno task bench embedded [--etcd PATH] [--rounds N]
 *
 * Each member is a process with default settings and the file log. Every process has the same
 * number of callers; etcd's client has as many in all, and spreads its requests over the members.
 * Values have 256 bytes. Needs Linux, Go, ss and etcd (default: the one on PATH).
 */
import { fileURLToPath } from "node:url";
import { ETCD, LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { buildGenerator, measure, type Workload } from "./support/go_load.ts";
import { compared } from "./support/ratios.ts";

const MEMBER = fileURLToPath(new URL("support/embedded_member.ts", import.meta.url));
const WORKLOADS: readonly Workload[] = [
  { method: "put", clients: 63, warmUp: 15_000, requests: 15_000 },
  { method: "put", clients: 3, warmUp: 1_500, requests: 3_000 },
  { method: "get", clients: 63, warmUp: 15_000, requests: 30_000 },
  { method: "get", clients: 3, warmUp: 3_000, requests: 6_000 },
  { method: "local-get", clients: 3, warmUp: 6_000, requests: 15_000 },
];

type Driver = (cluster: LocalCluster, workload: Workload) => Promise<number>;

const driveEmbedded: Driver = async ({ members }, { method, clients, warmUp, requests }) => {
  const send = async (count: number): Promise<void> => {
    const share = { method, clients: clients / members.length, requests: count / members.length };
    const results = await Promise.all(members.map((member) => member.call("/", share, 180_000)));
    if (results.includes(null)) throw new Error(`A member failed the workload ${method}`);
  };
  await send(warmUp);
  const startMs = performance.now();
  await send(requests);
  return requests / (performance.now() - startMs) * 1_000;
};

const driveEtcd: Driver = async ({ members }, workload) => {
  const endpoints = members.map(({ clientUrl }) => clientUrl);
  const target = { endpoints, pids: members.map(({ pid }) => pid), tlsFlags: [] };
  return (await measure(generator, workload, target)).perSecond;
};

/** The requests per second of each workload, on a new cluster. */
async function runRound(program: Program, drive: Driver): Promise<number[]> {
  await using cluster = new LocalCluster(3, [], program);
  await cluster.start();
  const rates: number[] = [];
  for (const workload of WORKLOADS) rates.push(await drive(cluster, workload));
  return rates;
}

const generator = `${tempDirectory()}/load`;
await buildGenerator(generator);
const [kvorum, etcd]: number[][][] = [[], []];
for (let round = 0; round < Number(flag("rounds", "3")); round++) {
  kvorum.push(await runRound([Deno.execPath(), "run", "-A", MEMBER], driveEmbedded));
  etcd.push(await runRound([flag("etcd", "etcd"), ...ETCD.slice(1)], driveEtcd));
}
say("Requests per second, Kvorum / etcd");
for (const [i, { method, clients }] of WORKLOADS.entries()) {
  const figures = compared(kvorum.map((rates) => rates[i]), etcd.map((rates) => rates[i]));
  say(`${`${method}, ${clients} callers`.padEnd(24)} ${figures}`);
}
