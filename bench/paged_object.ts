/**
 * A paged Durable Object with a million keys and 100,000 leases, and one with 1,000 keys, in local
 * workerd. Each runs beside its twin on the previous release, and beside an object of release 0.4.0
 * that holds 1,000 keys in memory. Keys have 32 bytes, and values 256. Times are the CPU time of
 * all of workerd's threads, and include the calling Worker.
 *
 * deno task bench paged_object [--only calls,rows,wake,memory,expiry] [--rounds N] [--keys N]
 */
import { createHash } from "node:crypto";
import { encodeUtf8 } from "../src/base/utf8.ts";
import { connect, defragment, snapshot } from "../src/client/mod.ts";
import { Machine } from "../src/core/state_machine/machine.ts";
import { encodeSnapshotFile } from "../src/core/state_machine/snapshot_file.ts";
import { bundleWithRelease } from "../tests/integrations/cloudflare/release_bundle.ts";
import { Workerd } from "../tests/integrations/cloudflare/workerd.ts";
import { bundleProgram } from "../tests/support/bundle_program.ts";
import { freePorts } from "../tests/support/free_ports.ts";
import { sleep } from "../tests/support/sleep.ts";
import { PREVIOUS } from "../tests/upgrade/releases.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { compared } from "./support/ratios.ts";

const MIB = 1_048_576;
/** Covers the checkpoint that an object saves before it hibernates. */
const IDLE_MS = 1_500;
/** A prime, so that its multiples visit every key once, far from the key before. */
const STRIDE = 611_953;
const WORKER = new URL("support/paged_object_worker.js", import.meta.url);
const parts = flag("only", "calls,rows,wake,memory,expiry").split(",");
const rounds = Number(flag("rounds", "15"));
const largeCount = Number(flag("keys", "1000000"));

const start = (script: string) => Workerd.start(script, { Store: "Store" });
await using inMemory = await start(await bundleWithRelease("0.4.0", WORKER));
await using previous = await start(await bundleWithRelease(PREVIOUS, WORKER));
await using current = await start(await bundleProgram(WORKER));

interface Subject {
  readonly title: string;
  readonly workerd: Workerd;
  readonly name: string;
  readonly keyCount: number;
}

const BASE: Subject = { title: "0.4.0", workerd: inMemory, name: "small", keyCount: 1_000 };
const SMALL: Subject = { title: "small", workerd: current, name: "small", keyCount: 1_000 };
const LARGE: Subject = { title: "large", workerd: current, name: "large", keyCount: largeCount };
const [SMALL_TWIN, LARGE_TWIN] = [SMALL, LARGE].map((it): Subject => ({
  ...it,
  title: `${it.title} on ${PREVIOUS}`,
  workerd: previous,
}));
const SMALL_SUBJECTS = [BASE, SMALL, SMALL_TWIN];
const LARGE_SUBJECTS = [LARGE, LARGE_TWIN];
const SUBJECTS = [...SMALL_SUBJECTS, ...LARGE_SUBJECTS];
const COMPARISONS = [[SMALL, BASE], [LARGE, BASE], [SMALL, SMALL_TWIN], [LARGE, LARGE_TWIN]];

function run({ workerd, name, keyCount }: Subject, action: string, more = {}): Promise<number> {
  return workerd.run(action, `Store/${name}`, JSON.stringify({ keyCount, ...more }));
}

/** From the scheduler, whose unit is finer than the 10 ms of `cpuMicros`. */
async function cpuMsOf({ pid }: Workerd, work: () => Promise<unknown>): Promise<number> {
  const read = () =>
    [...Deno.readDirSync(`/proc/${pid}/task`)]
      .map(({ name }) => parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${name}/schedstat`)))
      .reduce((sum, nanos) => sum + nanos / 1e6, 0);
  const before = read();
  await work();
  return read() - before;
}

/** The median and the range. */
function summary(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(2));
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`;
}

/**
 * Measures the subjects in turn, in alternating order, and prints ratios. The first round warms up.
 */
async function compare(title: string, measure: (it: Subject) => Promise<number>): Promise<void> {
  const times = new Map(SUBJECTS.map((subject) => [subject, [] as number[]]));
  for (let round = 0; round <= rounds; round++) {
    for (const subject of round % 2 === 0 ? SUBJECTS : SUBJECTS.toReversed()) {
      const ms = await measure(subject);
      if (round > 0) times.get(subject)!.push(ms);
    }
  }
  say(`${title}, in ms`);
  for (const [a, b] of COMPARISONS) {
    say(`  ${a.title} / ${b.title}: ${compared(times.get(a)!, times.get(b)!, 3)}`);
  }
}

function keyOf(index: number): string {
  return `key/${`${index}`.padStart(8, "0")}`.padEnd(32, "-");
}

/** A backup whose keys were written in a scattered order. Every tenth has a lease of its own. */
function backupOf(keyCount: number, ttlSeconds?: number): ReadableStream<Uint8Array> {
  const machine = new Machine();
  for (let i = 0; i < keyCount; i++) {
    const lease = i % 10 === 0 ? BigInt(i + 1) * BigInt(STRIDE) ** 2n : 0n;
    if (lease !== 0n) machine.leases.grant(lease, ttlSeconds ?? 86_400 + i);
    const txn = machine.store.begin();
    txn.put(encodeUtf8(keyOf(i * STRIDE % keyCount)), new Uint8Array(256), lease);
    txn.end();
  }
  const file = encodeSnapshotFile({ clusterId: 1n, index: 0, term: 0, ...machine.snapshot() });
  const hash = file.reduce((it, part) => it.update(part), createHash("sha256"));
  return ReadableStream.from([...file, hash.digest()]);
}

async function restore({ workerd, name, keyCount }: Subject, ttlSeconds?: number): Promise<number> {
  const backup = backupOf(keyCount, ttlSeconds);
  // workerd closes an idle connection while the backup is built, and `fetch` must notice that
  // first.
  await sleep(IDLE_MS);
  return await cpuMsOf(workerd, () => workerd.run("restore", `Store/${name}`, backup));
}

async function measureCalls(): Promise<void> {
  const count = 1_000;
  for (const [action, callers] of [["puts", 1], ["gets", 1], ["puts", 64]] as const) {
    const measure = async (it: Subject) =>
      await cpuMsOf(it.workerd, () => run(it, action, { count, callers })) / count;
    await compare(`CPU of one of the ${action} at ${callers} callers`, measure);
  }
}

async function measureRows(): Promise<void> {
  for (const [callers, count] of [[1, 4_000], [64, 16_000]]) {
    for (const subject of SUBJECTS) {
      const rows = await run(subject, "rows", { callers, count });
      say(`rows per put at ${callers} callers, ${subject.title}: ${rows.toFixed(2)}`);
    }
  }
}

async function measureWaking(): Promise<void> {
  for (const subject of LARGE_SUBJECTS) await run(subject, "fillRetryTable");
  // The small stores are new ones, without the history and the retry table of the other
  // measurements.
  const wakingOf = (it: Subject) => LARGE_SUBJECTS.includes(it) ? it : { ...it, name: "new" };
  for (const subject of SMALL_SUBJECTS) await run(wakingOf(subject), "fill");
  await sleep(IDLE_MS);
  await compare("CPU to wake in a new isolate", async (subject) => {
    const it = wakingOf(subject);
    await it.workerd.restart();
    await run(it, "idle");
    return await cpuMsOf(it.workerd, () => run(it, "gets", { count: 1 }));
  });
}

/** Local workerd does not enforce the 128 MB, so its inspector reports the heap and the buffers. */
async function measureMemory(subject: Subject): Promise<void> {
  const { title, workerd } = subject;
  const address = `127.0.0.1:${freePorts(1)[0]}`;
  workerd.flags = [`--inspector-addr=${address}`];
  await workerd.restart();
  await run(subject, "idle");
  const socket = new WebSocket(`ws://${address}/main`);
  await new Promise((resolve, reject) =>
    Object.assign(socket, { onopen: resolve, onerror: reject })
  );
  let id = 0;
  const inspect = (method: string) =>
    new Promise<{ usedSize: number; backingStorageSize: number }>((resolve) => {
      socket.send(JSON.stringify({ id: ++id, method }));
      socket.onmessage = ({ data }) =>
        JSON.parse(data).id === id && resolve(JSON.parse(data).result);
    });
  const heldMib = async () => {
    // Taking a snapshot collects the garbage.
    await inspect("HeapProfiler.takeHeapSnapshot");
    const { usedSize, backingStorageSize } = await inspect("Runtime.getHeapUsage");
    return (usedSize + backingStorageSize) / MIB;
  };
  const idleMib = await heldMib();
  const report = async (when: string) =>
    say(`memory held ${when}, ${title}: +${(await heldMib() - idleMib).toFixed(1)} MiB`);
  await run(subject, "puts", { callers: 64, count: 4_000 });
  await run(subject, "gets", { count: 1_000 });
  await report("after puts and gets");
  await using client = connect(workerd.urlOf("Store/large"), { silenceTimeoutMs: 120_000 });
  let byteLength = 0;
  for await (const chunk of snapshot(client)) {
    if ((byteLength += chunk.length) < largeCount * 100) continue;
    await report("during a backup");
    break;
  }
  socket.close();
}

/**
 * The latency of gets and puts of random keys, while all leases of a large store expire at once.
 */
async function measureExpiry(subject: Subject): Promise<void> {
  const { title, workerd } = subject;
  const ttlSeconds = 5;
  await restore({ ...subject, name: "expiring" }, ttlSeconds);
  const newClient = () => connect(workerd.urlOf("Store/expiring"), { deadlineMs: 600_000 });
  let lastRevision: number;
  {
    // While a client is connected, the alarm would start the expiry.
    await using client = newClient();
    lastRevision = (await client.put("first", "")).revision + largeCount / 10;
  }
  await sleep(1_000 * ttlSeconds + IDLE_MS);
  await using client = newClient();
  const times: number[] = [];
  const timed = async <T>(call: Promise<T>): Promise<T> => {
    const startMs = performance.now();
    return await call.finally(() => times.push(performance.now() - startMs));
  };
  const cpuMs = await cpuMsOf(workerd, async () => {
    for (let i = 1, revision = 0; revision < lastRevision; i++, lastRevision++) {
      await timed(client.get(keyOf(i * 7_919 % largeCount)));
      ({ revision } = await timed(client.put(keyOf(1 + 10 * i), "")));
    }
  });
  say(`CPU to expire ${largeCount / 10} leases, ${title}: ${cpuMs.toFixed(0)} ms`);
  say(`  latency of ${times.length} gets and puts meanwhile: ${summary(times)} ms`);
}

async function measureRestore(subject: Subject): Promise<void> {
  await restore({ ...subject, name: "warm", keyCount: largeCount / 50 });
  const tenthMs = await restore({ ...subject, name: "tenth", keyCount: largeCount / 10 });
  const wholeMs = await restore(subject);
  say(`CPU to restore ${largeCount} keys, ${subject.title}: ${wholeMs.toFixed(0)} ms`);
  say(`  ${(wholeMs / tenthMs).toFixed(1)} times that of ${largeCount / 10}`);
  // The first write starts to compact the restored history, which must not count as its cost.
  await using client = connect(subject.workerd.urlOf("Store/large"), { deadlineMs: 600_000 });
  await run(subject, "puts", { count: 1 });
  await defragment(client);
}

for (const subject of LARGE_SUBJECTS) await measureRestore(subject);
for (const subject of SMALL_SUBJECTS) await run(subject, "fill");
if (parts.includes("calls")) await measureCalls();
if (parts.includes("rows")) await measureRows();
if (parts.includes("wake")) await measureWaking();
for (const subject of LARGE_SUBJECTS) {
  if (parts.includes("memory")) await measureMemory(subject);
  if (parts.includes("expiry")) await measureExpiry(subject);
}
