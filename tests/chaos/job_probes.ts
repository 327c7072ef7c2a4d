// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/**
 * Short experiments on jobs and recipes, each repeated under new names while its client suffers
 * link faults and total outages. They complement `jobs.ts` with checks that need a queue of their
 * own.
 */
import { runInNewContext } from "node:vm";
import { z } from "../support/packages/zod.ts";
import {
  disarm,
  KvorumError,
  lock,
  LockBusyError,
  PriorityQueue,
  Queue,
  rateLimit,
  SessionLostError,
  tryLock,
  typed,
  work,
} from "../../src/entries/client.ts";
import { AlarmAction, AlarmType, MAINTENANCE } from "../../src/proto/maintenance.ts";
import { secondCopy } from "../support/second_copy.ts";
import { dropStackFrames } from "../support/stack_frames.ts";
import { sleep } from "./environment.ts";
import { breakWires } from "./faults.ts";

const second = await secondCopy();
const ForeignBytes = runInNewContext("Uint8Array");

const TTL_SECONDS = 3;
/** Longer than a session's TTL and a call's deadline together. */
const OUTAGE_MS = 15_000;
const GRACE_MS = 500;

/** The events that {@linkcode probeJobs} and {@linkcode probeFullStore} count in every run. */
export const PROBED = [
  "outages survived by a second copy",
  "urgent retries",
  "jobs finished in the grace period",
  "jobs returned without an attempt",
  "queues counted",
  "locks busy",
  "locks unreachable",
  "peeks",
  "invalid calls rejected",
  "jobs done in a full store",
];

/** Runs every probe through a period of link faults, a total outage, and the recovery from it. */
export async function probeJobs(env, truth, findings) {
  const { client, own } = connectAlone(env);
  const end = new AbortController();
  const context = { env, client, truth, findings, signal: end.signal };
  const repeat = async (probe) => {
    for (let round = 0; !end.signal.aborted; round++) {
      await probe(context, `probes/${probe.name}/${round}`).catch((error) => {
        if (!(error instanceof KvorumError)) throw error;
        findings.countFailure(error);
      });
      await sleep(env, 300);
    }
  };
  const disturb = async () => {
    await sleep(env, 5_000);
    await breakWires(10_000)(own, findings);
    // Repeated, because a link fault that heals would end the outage.
    for (let leftMs = OUTAGE_MS; leftMs > 0; leftMs -= 100) {
      for (const link of own.links) {
        link.trouble = "refuse";
        link.cut();
      }
      await sleep(env, 100);
    }
    for (const link of own.links) link.trouble = null;
    await sleep(env, 10_000);
    end.abort();
  };
  await Promise.all([
    disturb(),
    twoCopies(context, "probes/copies"),
    ...[urgentRetry, shutdown, busyLock, foreignKey, invalidCalls].map(repeat),
  ]);
  await client.close();
}

/**
 * A full store limits the attempts of a failing job, and drains the others. No workload may run.
 */
export async function probeFullStore(env, truth, findings) {
  const name = "probes/full";
  const queue = new Queue(truth, name);
  await queue.enqueue("bad");
  for (let i = 0; i < 10; i++) await queue.enqueue(`${i}`, { delayMs: 500 * i });
  const alarm = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  await truth.call(MAINTENANCE.Alarm, () => alarm, () => {});
  const { client, own } = connectAlone(env);
  const stop = new AbortController();
  const done = new Set();
  let failures = 0;
  const options = {
    attempts: 3,
    backoff: { minMs: 100 },
    signal: stop.signal,
    onError: dropStackFrames,
  };
  const working = work(client, name, options, ({ item }) => {
    if (item.text() === "bad") throw new Error(`failure ${++failures}`);
    done.add(item.text());
    findings.count("jobs done in a full store");
  });
  await breakWires(10_000)(own, findings);
  await sleep(env, 30_000);
  if (done.size !== 10) findings.report(`a full store ran ${done.size} of 10 jobs`);
  await disarm(truth);
  await eventually(env, findings, "a dead letter after a full store", async () => {
    return (await queue.counts()).dead === 1;
  });
  if (failures !== 3) findings.report(`a job with 3 attempts failed ${failures} times`);
  stop.abort();
  await working;
  await client.close();
}

/** A new client, and an environment that has only its links. */
function connectAlone(env) {
  const before = env.links.length;
  const client = env.connect();
  return { client, own: { ...env, prng: env.prng.fork("probes"), links: env.links.slice(before) } };
}

async function eventually(env, findings, what, isReached) {
  for (let waitedMs = 0; !await isReached(); waitedMs += 100) {
    if (waitedMs > 90_000) return findings.report(`timed out waiting for ${what}`);
    await sleep(env, 100);
  }
}

/**
 * The recipes of a second copy of the library outlast the outage. The job is another realm's bytes.
 */
async function twoCopies({ env, client, truth, findings, signal }, name) {
  const stop = new AbortController();
  const options = { ttlSeconds: TTL_SECONDS, signal: stop.signal };
  const called = new Set();
  const calls = Promise.all([
    second.work(client, `${name}/queue`, options, () => void called.add("work")),
    second.lead(client, `${name}/leader`, options, () => (called.add("lead"), sleep(env, 1_000))),
    second.schedule(client, `${name}/tick`, { ...options, everySeconds: 2 }, () => {
      called.add("schedule");
    }),
  ]);
  await Promise.race([calls, new Promise((resolve) => signal.addEventListener("abort", resolve))]);
  called.clear();
  await new Queue(truth, `${name}/queue`).enqueue(ForeignBytes.of(1));
  await eventually(env, findings, "the recipes of a second copy", () => called.size === 3);
  findings.count("outages survived by a second copy");
  stop.abort();
  await calls;
}

/** The retry of an urgent job overtakes the ordinary jobs that were due before it. */
async function urgentRetry({ env, client, truth, findings, signal }, name) {
  const queue = new PriorityQueue(truth, name);
  await Promise.all(Array.from({ length: 20 }, () => queue.enqueue("ordinary", 5, { delayMs: 1 })));
  await queue.enqueue("urgent", 0);
  const stop = new AbortController();
  const options = { ttlSeconds: TTL_SECONDS, backoff: { minMs: 0 }, onError: dropStackFrames };
  let first = null;
  let overtaking = 0;
  await work(client, name, { ...options, signal: stop.signal }, async ({ item, key }) => {
    if (signal.aborted) return stop.abort();
    if (item.text() === "ordinary") return void overtaking++;
    const lease = (await truth.get(key))?.lease;
    if (first === null) {
      [first, overtaking] = [{ lease }, 0];
      throw new Error("the first attempt fails");
    }
    stop.abort();
    // If the session was lost in between, the job had to wait for its claim to expire.
    if (lease === undefined || lease !== first.lease) return;
    findings.count("urgent retries");
    if (overtaking > 2) findings.report(`an urgent retry waited for ${overtaking} ordinary jobs`);
  });
  await sleep(env, 2_000);
}

/** A stop lets a short job finish, aborts an endless one at the deadline, and claims no third. */
async function shutdown({ env, client, truth, findings }, name) {
  const queue = new Queue(truth, name);
  for (const kind of ["endless", "short", "third"]) await queue.enqueue(kind);
  const stop = new AbortController();
  let stoppedMs = Infinity;
  await work(client, name, {
    concurrency: 2,
    attempts: Infinity,
    ttlSeconds: TTL_SECONDS,
    gracePeriodMs: GRACE_MS,
    signal: stop.signal,
    onError: (error) => findings.report(`a stop counted as a failure: ${error}`),
  }, async ({ item, signal }) => {
    if (stop.signal.aborted) return findings.report("a job started after the stop");
    if (item.text() !== "endless") {
      await sleep(env, 100);
      stoppedMs = Math.min(stoppedMs, env.clock.nowMs());
      stop.abort();
      await sleep(env, GRACE_MS / 2);
      if (!signal.aborted) findings.count("jobs finished in the grace period");
      return;
    }
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    const waitedMs = env.clock.nowMs() - stoppedMs;
    if (!(signal.reason instanceof SessionLostError) && Math.abs(waitedMs - GRACE_MS) > 100) {
      findings.report(`a job was aborted ${waitedMs} ms after the stop`);
    }
    throw new Error("a library's own error, which hides the abort");
  });
  const counts = await new Queue(client, name).counts();
  // A claim that is left after a lost session may expire between two reads.
  if (counts.active > 0) return;
  const waiting = await Array.fromAsync(new Queue(client, name).list("waiting"));
  const endless = waiting.find(({ item }) => item.text() === "endless");
  if (counts.waiting !== waiting.length || counts.dead + counts.delayed > 0 || !endless) {
    findings.report(
      `${waiting.length} jobs are listed, but the counts are ${JSON.stringify(counts)}`,
    );
  }
  findings.count("queues counted");
  if (endless?.attempts === 0) findings.count("jobs returned without an attempt");
}

/** A free lock is never reported as busy, and a held one never as acquired. */
async function busyLock({ client, truth, findings }, name) {
  const options = { ttlSeconds: TTL_SECONDS, deadlineMs: 1_000 };
  const outcomeOf = (name) =>
    lock(client, name, options, () => "acquired").catch((error) => {
      if (!(error instanceof KvorumError)) throw error;
      return error instanceof LockBusyError ? "busy" : "unreachable";
    });
  const free = await outcomeOf(`${name}/free`);
  if (free === "busy") findings.report("lock() called a free lock busy");
  await lock(truth, `${name}/held`, async ({ signal }) => {
    const held = await outcomeOf(`${name}/held`);
    if (held === "acquired" && !signal.aborted) findings.report("two hold a lock");
    findings.count(`locks ${held}`);
  });
  const { isAcquired } = await tryLock(client, `${name}/tried`, options, () => {});
  if (!isAcquired) findings.report("tryLock() called a free lock busy");
}

/** A rate limit leaves another key of its name alone, and a peek consumes nothing. */
async function foreignKey({ client, truth, findings }, name) {
  const rate = { count: 5, perSeconds: 3_600 };
  await truth.put(name, "settings");
  const refusal = await rateLimit(client, name, rate).catch((error) => error);
  if (!(refusal instanceof KvorumError) || (await truth.get(name))?.text() !== "settings") {
    findings.report("a rate limit used an unrelated key");
  }
  await rateLimit(client, `${name}/rate`, { ...rate, cost: 2 });
  for (let i = 0; i < 3; i++) await rateLimit(client, `${name}/rate`, { ...rate, peek: true });
  const { isAllowed } = await rateLimit(client, `${name}/rate`, { ...rate, cost: 3 });
  if (!isAllowed) findings.report("a peek, or a resent request, consumed permits");
  findings.count("peeks");
}

/** A value that cannot be read back, and an invalid option, are rejected without a write. */
async function invalidCalls({ client, truth, findings }, name) {
  const schema = z.object({ at: z.date() });
  const results = await Promise.allSettled([
    typed(client, schema).put(`${name}/key`, { at: new Date(0) }),
    new Queue(client, name, schema).enqueue({ at: new Date(0) }),
    new Queue(client, name).enqueue("job", { delayMs: -1 }),
  ]);
  const { count } = await truth.range({ prefix: `${name}/` }, { countOnly: true });
  if (count > 0 || !results.every(({ reason }) => reason instanceof TypeError)) {
    findings.report("an invalid call was accepted");
  }
  findings.count("invalid calls rejected");
}
