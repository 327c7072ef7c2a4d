import { checkWait } from "../calls/arguments.ts";
import { boundWait } from "../calls/host_transaction.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { CompactedError, failedWith, KvorumError } from "../errors.ts";
import type { KeyRange } from "../kv/key_range.ts";
import type { KeyValue } from "../kv/key_value.ts";
import type { WatchOptions } from "../watch/watch.ts";
import { HistoryChangedError } from "../watch/watch_history.ts";
import { linkSignals } from "../calls/signals.ts";
import { SESSION_RETRY_MS } from "../limits.ts";
import { pause, retrying } from "../../platform/wait.ts";
import { brand } from "../realms.ts";

/** Limits on how long a recipe waits. */
export interface RecipeOptions {
  /** Cancels the wait, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | null;
  /**
   * Timeout (ms) for the whole wait.
   *
   * @default {none}
   */
  readonly deadlineMs?: number;
}

/**
 * The `deadlineMs` of a lock, semaphore or election passed while another process held it. Its code
 * is `DEADLINE_EXCEEDED`. If the cluster was unreachable instead, the error is a plain
 * `KvorumError`.
 *
 * @example Tell a busy lock from an outage
 * ```ts
 * import { lock, LockBusyError } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * try {
 *   await lock(cluster.client, "report", { deadlineMs: 5_000 }, () => console.log("running"));
 * } catch (error) {
 *   if (!(error instanceof LockBusyError)) throw error;
 *   console.log("another process is still running the report");
 * }
 * ```
 */
export class LockBusyError extends KvorumError {
  static {
    brand(this, "LockBusyError");
  }

  /** The name of the error class. */
  override name = "LockBusyError";
}

/** The abort reason when a recipe's `deadlineMs` has passed. */
class WaitTimeoutError extends KvorumError {}

/** The error of a failed wait behind another holder: a timeout while connected means "busy". */
export function busyIfTimedOut(
  client: KvorumClient,
  error: unknown,
  cause = "another process holds the lock",
): unknown {
  if (!(error instanceof WaitTimeoutError) || !isConnected(client)) return error;
  return new LockBusyError(error.code, `${error.message}: ${cause}`);
}

/** An in-process transport has no status, and is always connected. */
function isConnected({ transport }: KvorumClient): boolean {
  return (transport.status?.state ?? "connected") === "connected";
}

/**
 * Runs a wait with one signal that combines the caller's signal, the deadline and the session's
 * loss.
 * @param lost The `lost` signal of the session, if there is one.
 * @throws {KvorumError} `DEADLINE_EXCEEDED` when the deadline has passed
 */
export async function withWaitLimits<T>(
  client: KvorumClient,
  options: WaitOptions,
  lost: AbortSignal | null,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  checkWait(options);
  const { signal, deadlineMs } = boundWait(client, options);
  const linked = linkSignals(lost, signal);
  const timer = deadlineMs === undefined ? null : client.clock.after(
    deadlineMs,
    () => {
      const cause = isConnected(client) ? "" : `: ${client.status.reason}`;
      linked.abort(
        new WaitTimeoutError("DEADLINE_EXCEEDED", `timed out after ${deadlineMs} ms${cause}`),
      );
    },
  );
  try {
    linked.signal.throwIfAborted();
    return await wait(linked.signal);
  } finally {
    timer?.stop();
    linked.release();
  }
}

/**
 * Repeats an idempotent step of a wait for as long as the server is overloaded, until the signal
 * aborts.
 */
export async function outlastOverload<T>(
  { clock }: KvorumClient,
  signal: AbortSignal,
  step: () => Promise<T>,
): Promise<T> {
  return await retrying(step, async (error) => {
    if (!failedWith(error, "busy")) throw error;
    await pause(clock, SESSION_RETRY_MS, signal);
    signal.throwIfAborted();
  });
}

/**
 * Waits for a change.
 * @returns the first changed key, or null if events may be missing and the caller must read again
 */
export async function nextChange(
  client: KvorumClient,
  range: KeyRange,
  options: WatchOptions,
): Promise<KeyValue | null> {
  try {
    for await (const { events } of client.watch(range, options)) return events[0].kv;
  } catch (error) {
    if (!mayHaveMissedEvents(error)) throw error;
  }
  return null;
}

/**
 * Whether a watch has ended with an error after which a read tells the state. A database's
 * switchover changes the history although it loses nothing, so that must end no wait.
 */
export function mayHaveMissedEvents(error: unknown): boolean {
  return error instanceof CompactedError || error instanceof HistoryChangedError;
}

/** Waits for the first of several waits, and cancels the others. */
export async function firstOf(
  signal: AbortSignal,
  waits: readonly ((signal: AbortSignal) => Promise<unknown>)[],
): Promise<void> {
  const others = linkSignals(signal);
  const begun = waits.map((wait) => wait(others.signal));
  try {
    await Promise.race(begun);
  } finally {
    others.abort();
    others.release();
    await Promise.allSettled(begun);
  }
}

/** A name that is very likely unique: the time, so that keys sort by age, and ten random digits. */
export function uniqueName({ clock, prng }: KvorumClient): string {
  const drawn = prng.between(0, 2 ** 32);
  return `${Math.floor(clock.wallMs())}${String(drawn).padStart(10, "0")}`;
}

/** Resolves when the signal aborts. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
