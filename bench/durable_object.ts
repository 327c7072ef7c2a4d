/**
 * A store in a Durable Object in local workerd, beside a bare object that makes one SQLite write
 * per call: latency, throughput, rows written, waking, memory and bundle size. Keys have 32 bytes,
 * and values 256.
 *
 * deno task bench durable_object [--only puts,wake,memory,bundle] [--rounds N] [--stores N]
 *
 * With `KVORUM_RUN=full`, the Worker is built from the installed package.
 */
import { gzipSync } from "node:zlib";
import { Workerd } from "../tests/integrations/cloudflare/workerd.ts";
import { bundleProgram } from "../tests/support/bundle_program.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { runDeno } from "../tools/run_deno.ts";
import { say } from "../tools/say.ts";
import { cpuMicros, peakMemoryBytes } from "./support/process_usage.ts";

const MIB = 1_048_576;
/** An object is idle for about 10 s before it hibernates. This much covers its snapshot. */
const IDLE_MS = 1_000;
const parts = flag("only", "puts,wake,memory,bundle").split(",");
const rounds = Number(flag("rounds", "5"));
const storeCount = Number(flag("stores", "1000"));

const script = await bundleProgram(new URL("support/durable_object_worker.js", import.meta.url));
await using workerd = await Workerd.start(script, { Bare: "Bare", Store: "Store" });

function run(action: string, object: string, parameters: object = {}): Promise<number> {
  return workerd.run(action, object, JSON.stringify(parameters));
}

/** The median and the range. */
function summary(values: readonly number[], digits: number): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(digits));
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`;
}

/** The time (ms) of each round, for the bare object and the store. The first round warms up. */
async function compare(callers: number, count: number): Promise<[number[], number[]]> {
  const times: [number[], number[]] = [[], []];
  for (let round = 0; round <= rounds; round++) {
    const bareMs = await run("puts", `Bare/c${callers}`, { isBare: true, callers, count });
    const storeMs = await run("puts", `Store/c${callers}`, { isBare: false, callers, count });
    if (round === 0) continue;
    times[0].push(bareMs);
    times[1].push(storeMs);
  }
  return times;
}

async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = cpuMicros(workerd.pid);
  await work();
  return (cpuMicros(workerd.pid) - before) / 1_000;
}

/** Restarts workerd, and returns its memory once it has served a request. */
async function restart(): Promise<number> {
  await workerd.restart();
  await run("puts", "Bare/start", { isBare: true, callers: 1, count: 1 });
  return peakMemoryBytes(workerd.pid);
}

async function measurePuts(): Promise<void> {
  {
    const [bare, store] = await compare(1, 1_000);
    const mean = (times: number[]) => summary(times.map((ms) => ms / 1_000), 2);
    say(`put latency (ms): bare ${mean(bare)}, store ${mean(store)}`);
    say(`  ratio ${summary(store.map((ms, at) => ms / bare[at]), 2)}`);
  }
  {
    const [bare, store] = await compare(64, 6_400);
    const rate = (times: number[]) => summary(times.map((ms) => 6_400_000 / ms), 0);
    say(`puts/s at 64 callers: bare ${rate(bare)}, store ${rate(store)}`);
    say(`  ratio ${summary(store.map((ms, at) => bare[at] / ms), 2)}`);
  }
  say(`rows written per put: ${(await run("rows", "Store/rows", { count: 5_000 })).toFixed(2)}`);
}

/** The CPU time covers all threads of workerd, including V8's background compiler. */
async function measureWaking(): Promise<void> {
  const [crashedMs, coldMs, warmMs]: number[][] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    const object = `Store/wake${round}`;
    const wake = () => cpuMsOf(() => run("get", object));
    await run("fill", object, { count: 10_000, valueBytes: 256 });
    await restart();
    crashedMs.push(await wake());
    await sleep(IDLE_MS);
    await restart();
    coldMs.push(await wake());
    await run("evict", object);
    warmMs.push(await wake());
  }
  say(`CPU (ms) to wake with 10,000 keys after a pause: ${summary(warmMs, 0)}`);
  say(`  in a new isolate: ${summary(coldMs, 0)}`);
  say(`  in a new isolate, killed right after the last write: ${summary(crashedMs, 0)}`);
}

async function measureMemory(): Promise<void> {
  const before = await restart();
  for (let i = 0; i < storeCount; i++) await run("put", `Store/tenant${i}`);
  let servedCount = 0;
  for (let i = 0; i < storeCount; i++) if (await run("get", `Store/tenant${i}`)) servedCount++;
  const mib = (peakMemoryBytes(workerd.pid) - before) / MIB;
  say(`${servedCount} stores in one process: +${mib.toFixed(0)} MiB resident`);
}

async function measureBundle(): Promise<void> {
  const flags = ["--quiet", "--minify", "--platform=browser", "--external=cloudflare:workers"];
  const { stdout } = await runDeno(".", [
    "bundle",
    ...flags,
    "src/integrations/cloudflare/slim.ts",
  ]);
  const [plainKb, gzipKb] = [stdout, gzipSync(stdout)].map(({ length }) =>
    Math.round(length / 1_000)
  );
  say(`bundle without the dashboard: ${plainKb} kB minified, ${gzipKb} kB with gzip`);
}

if (parts.includes("puts")) await measurePuts();
if (parts.includes("wake")) await measureWaking();
if (parts.includes("memory")) await measureMemory();
if (parts.includes("bundle")) await measureBundle();
