/** When a queue next has work, and how a worker without a session waits for that. */
import type { Clock } from "../../../base/clock.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { pause } from "../../../platform/wait.ts";
import { asOperation } from "../../../client/tracing/trace_context.ts";
import { op } from "../../../client/kv/txn.ts";
import type { JobKeys } from "../layout/keys.ts";
import { claimedJobsIn, readClaimsOps } from "../layout/states.ts";
import type { IdleState, IdleWatch } from "./claimer.ts";
import { JobWait } from "./wait.ts";
import { JobWatch } from "./watch.ts";
import { digitsAfter, HEAD_SIZE } from "../layout/queue_items.ts";

/** The wall clock, by which jobs are due, is consulted at least this often. */
const SLEEP_MS_MAX = 60_000;
/** After so many wake-ups without a job, a worker opens a session, which measures its skew anew. */
const VAIN_WAKE_UPS_MAX = 16;

/** What a queue holds at one revision. */
export interface NextDue {
  /**
   * When its next job is due, in ms since 1970: in the past if one may run now, and Infinity if
   * there is none. Running jobs do not count.
   */
  readonly dueMs: number;
  /** The claims of its running jobs. */
  readonly claims: readonly KeyValue[];
  readonly revision: number;
}

/**
 * Resolves when a job may be due, or when the signal aborts. It makes no request while it waits.
 * @param known What the last session knew. It saves a read and new watches, and is closed here.
 * @param holdOffMs How long to leave a new job to other workers.
 */
export async function untilDue(
  client: KvorumClient,
  keys: JobKeys,
  known: IdleState | null,
  holdOffMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = client;
  for (let wakeUps = 1;; wakeUps++) {
    if (known !== null) await untilChanged(clock, known, holdOffMs, signal);
    if (signal.aborted) return;
    const watch: IdleWatch | undefined = known?.watch;
    const isChosenByServer = watch instanceof JobWait && watch.sinceMs < Infinity;
    if (isChosenByServer) {
      if (holdOffMs === 0 || wakeUps > VAIN_WAKE_UPS_MAX) return;
      // Every instance of a store wakes a worker of its own, and this one has lost the last such
      // race. It reads first, because a session costs three writes.
      await pause(clock, holdOffMs, signal);
    }
    const { dueMs, revision } = await readNextDue(client, keys, { signal, deadlineMs: Infinity });
    if (dueMs <= clock.wallMs()) return;
    const next = isChosenByServer ? watch.repeat() : new JobWatch(client, keys, revision + 1);
    known = { dueMs, watch: next };
  }
}

/** Waits until the queue is worth reading again, and closes the watch. */
async function untilChanged(
  clock: Clock,
  { dueMs, watch }: IdleState,
  holdOffMs: number,
  signal: AbortSignal,
): Promise<void> {
  const wake = () => watch.wake();
  signal.addEventListener("abort", wake);
  while (!signal.aborted && !watch.hasEnded && watch.failure === null) {
    const dueInMs = Math.min(dueMs, watch.dueMs) - clock.wallMs();
    const delayMs = watch.isExclusive
      ? Infinity
      : Math.min(dueInMs, watch.sinceMs - clock.nowMs()) + holdOffMs;
    if (delayMs <= 0) break;
    await sleep(clock, delayMs, watch);
  }
  signal.removeEventListener("abort", wake);
  await watch.close();
  if (watch.failure !== null) throw watch.failure.error;
}

/** Resolves after the delay or `SLEEP_MS_MAX`, or when `sleeper.wake` is called. */
export function sleep(clock: Clock, delayMs: number, sleeper: { wake(): void }): Promise<void> {
  const woken = new Promise<void>((resolve) => sleeper.wake = resolve);
  // Rounded up: a tiny fraction of a millisecond may not advance the clock at all.
  const wholeMs = Math.ceil(Math.min(delayMs, SLEEP_MS_MAX));
  const timer = delayMs === Infinity ? null : clock.after(wholeMs, sleeper.wake);
  return woken.then(() => timer?.stop());
}

/** Finds out when the queue next has work. It only reads. */
export async function readNextDue(
  client: KvorumClient,
  keys: JobKeys,
  options: WaitOptions = {},
): Promise<NextDue> {
  const txn = client.txn().do(
    op.range(keys.items.range, { limit: HEAD_SIZE, keysOnly: true }),
    op.range(digitsAfter(keys.retry), { limit: HEAD_SIZE }),
    ...readClaimsOps(keys),
  );
  const { revision, results } = await asOperation("find due jobs", () => txn.commit(options));
  const [head, records, ...claimed] = results as readonly RangeResult[];
  const { held, unheld } = claimedJobsIn(keys, claimed);
  const claims = held.map(({ claimKey }) => claimKey);
  if (unheld.length > 0) return { dueMs: 0, claims, revision };
  // A large item stays in the queue while its worker copies it.
  const copied = new Set(held.map(({ record }) => record.source));
  const others = { ...head, kvs: head.kvs.filter(({ name }) => !copied.has(name)) };
  const hidesItems = others.kvs.length === 0 && head.more;
  if (hidesItems || (await keys.items.first(client, others, true, options.signal)).length > 0) {
    return { dueMs: 0, claims, revision };
  }
  const [next] = keys.jobsIn(keys.retry, records.kvs);
  return { dueMs: next === undefined ? Infinity : keys.dueMsOf(next.kv), claims, revision };
}
