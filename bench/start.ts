/**
 * The time from process start until a member with a million keys is healthy, beside etcd.
 *
 * deno task bench start [--keys N] [--rounds N] [--storage deno-kv|file]
 */
import {
  ETCD,
  KVORUM,
  LocalCluster,
  type Program,
  type ServerProcess,
} from "../tests/support/local_cluster.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { lacks } from "../tests/support/programs.ts";
import { fillStore } from "./support/fill_store.ts";
import { sleep } from "../tests/support/sleep.ts";

const VALUE_BYTES = 256;
const POLL_MS = 10;
const keys = Number(flag("keys", "1000000"));
const rounds = Number(flag("rounds", "5"));

async function isHealthy(url: string): Promise<boolean> {
  try {
    const response = await fetch(`${url}/health`, { signal: AbortSignal.timeout(1_000) });
    return (await response.text()).includes('"true"');
  } catch {
    return false;
  }
}

async function restartMs(member: ServerProcess): Promise<number> {
  await member.end("SIGKILL");
  const startMs = performance.now();
  member.start();
  while (!await isHealthy(member.clientUrl)) {
    await sleep(POLL_MS);
  }
  return performance.now() - startMs;
}

const programs: [string, Program, string[]][] = [
  ["kvorum", KVORUM, ["--storage", flag("storage", "file")]],
];
if (!lacks("etcd")) programs.push(["etcd", ETCD, []]);
else say("etcd-server is not installed: Kvorum is measured alone");

await using clusters = new AsyncDisposableStack();
const started = [];
for (const [name, program, flags] of programs) {
  const cluster = clusters.use(new LocalCluster(1, flags, program));
  await cluster.start();
  const [member] = cluster.members;
  await fillStore(member.clientUrl, keys, VALUE_BYTES);
  started.push({ name, member, times: [] as number[] });
}
for (let round = 0; round < rounds; round++) {
  for (const { member, times } of started) times.push(await restartMs(member));
}
const medians = started.map(({ name, times }) => {
  times.sort((a, b) => a - b);
  const median = times[Math.floor(times.length / 2)];
  say(`${name.padEnd(8)} median ${median.toFixed(0)} ms, slowest ${times.at(-1)?.toFixed(0)} ms`);
  return median;
});
if (medians.length === 2) say(`ratio ${(medians[0] / medians[1]).toFixed(2)}`);
