/**
 * Keeps one client's concurrent calls in order, so that they do not race with each other. Only one
 * write per key prefix (a queue and priority, or a rate limit) is in flight, and it carries all
 * calls that have accumulated, as in group commit.
 */
import type { Stoppable } from "../../base/clock.ts";
import { checkWait } from "../calls/arguments.ts";
import { retainScope, scopeOf } from "../calls/call_scope.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError, outcomeUnknown } from "../errors.ts";
import { boundWait } from "../calls/host_transaction.ts";
import { linkSignals } from "../calls/signals.ts";
import { mayBlameOnePart } from "./server_errors.ts";

/** Calls per write. This leaves some of the server's 128 operations for nested ones. */
const BATCH_MAX = 100;
const BATCH_BYTES_MAX = 1_048_576;
/** A call whose deadline is this close to that of its write gets the write's more precise error. */
const DEADLINE_SLACK_MS = 250;

/** A call as the function that writes it sees it. */
export interface Batched<T, R = boolean> {
  readonly payload: T;
  /** Completes the call. */
  resolve(result: R): void;
}

/**
 * Writes calls and resolves each. If it throws a definite error, unresolved ones were not written.
 */
export type WriteBatch<T, R = boolean> = (
  batch: readonly Batched<T, R>[],
  options: WaitOptions,
) => Promise<void>;

/** One call to write. */
export interface BatchedWrite<T, R = boolean> {
  /** Consecutive calls of one kind share a write, which uses the first call's function. */
  readonly kind: string;
  readonly write: WriteBatch<T, R>;
  readonly payload: T;
  readonly byteLength: number;
  /** The function writes only one of the calls with the same subject, so they count as one. */
  readonly subject?: string | undefined;
}

interface Call extends BatchedWrite<never, unknown>, Batched<never, unknown> {
  readonly deadlineAtMs: number;
  readonly hasSignal: boolean;
  /**
   * Fires at the deadline. A call that is sent at once and alone needs none: its write times out.
   */
  timer: Stoppable | null;
  reject(error: unknown): void;
  isSettled: boolean;
  /** The write that carries it. */
  flight: Flight | null;
}

interface Flight {
  readonly deadlineAtMs: number;
  /** Cancels the write once none of its calls is waiting. Null if they all wait for its end. */
  readonly abandoned: AbortController | null;
  waitingCount: number;
}

/** The calls for one key prefix. */
interface Lane {
  readonly unsent: Set<Call>;
  /** Sent or not. */
  unsettledCount: number;
  /** The last unsettled call of each subject. */
  readonly lastCalls: Map<string, Call>;
}

/** Each client's lanes, by key prefix. A prefix is present while its calls are being written. */
const lanes = /* @__PURE__ */ new WeakMap<object, Map<string, Lane>>();

/**
 * Writes a call after the client's earlier calls for the same key prefix.
 * @returns the result with which the write resolves it
 */
export function writeInOrder<T, R = boolean>(
  client: KvorumClient,
  below: string,
  { kind, write, payload, byteLength, subject }: BatchedWrite<T, R>,
  options: WaitOptions,
): Promise<R> {
  return new Promise((resolve, reject) => {
    checkWait(options);
    const { signal, deadlineMs = client.deadlineMs } = boundWait(client, options);
    signal?.throwIfAborted();
    const byPrefix = lanes.get(scopeOf(client)) ?? new Map<string, Lane>();
    const lane: Lane = byPrefix.get(below) ??
      { unsent: new Set(), unsettledCount: 0, lastCalls: new Map() };
    const { unsent, lastCalls } = lane;
    const linked = signal && linkSignals(signal);
    const settle = () => {
      if (call.isSettled) return;
      call.isSettled = true;
      call.timer?.stop();
      linked?.release();
      releaseScope?.();
      unsent.delete(call);
      lane.unsettledCount--;
      if (subject !== undefined && lastCalls.get(subject) === call) lastCalls.delete(subject);
    };
    const call: Call = {
      kind,
      write,
      payload: payload as never,
      byteLength,
      subject,
      deadlineAtMs: client.clock.nowMs() + deadlineMs,
      hasSignal: signal !== undefined,
      timer: null,
      isSettled: false,
      flight: null,
      resolve(result) {
        settle();
        resolve(result as R);
      },
      reject(error) {
        const { flight, isSettled } = call;
        settle();
        reject(error);
        if (!isSettled && flight !== null && --flight.waitingCount === 0) flight.abandoned?.abort();
      },
    };
    const releaseScope = retainScope(client, call);
    linked?.signal.addEventListener("abort", () => call.reject(linked.signal.reason));
    unsent.add(call);
    if (subject !== undefined) lastCalls.set(subject, call);
    if (++lane.unsettledCount > 1) startTimer(client, call);
    if (byPrefix.has(below)) return;
    lanes.set(scopeOf(client), byPrefix.set(below, lane));
    // Deferred, so that calls made in the same turn share the first write.
    Promise.resolve().then(async () => {
      while (unsent.size > 0) await send(client, takeBatch(unsent));
      byPrefix.delete(below);
    });
  });
}

/** Whether the client is still writing its last call with this subject and key prefix. */
export function isWriting(client: KvorumClient, below: string, subject: string): boolean {
  return lanes.get(scopeOf(client))?.get(below)?.lastCalls.has(subject) ?? false;
}

function startTimer(client: KvorumClient, call: Call): void {
  if (call.timer !== null || call.deadlineAtMs === Infinity) return;
  const leftMs = Math.max(0, call.deadlineAtMs - client.clock.nowMs());
  call.timer = client.clock.after(leftMs, () => expire(client, call));
}

function expire({ status }: KvorumClient, call: Call): void {
  const { flight, deadlineAtMs } = call;
  if (flight !== null && flight.deadlineAtMs - deadlineAtMs < DEADLINE_SLACK_MS) return;
  const message = `no response before the deadline: ${status.reason}`;
  const error = new KvorumError("DEADLINE_EXCEEDED", message);
  call.reject(flight === null ? error : outcomeUnknown(error));
}

function takeBatch(unsent: Set<Call>): Call[] {
  const batch: Call[] = [];
  /** The size of the largest call of each subject. */
  const sizes = new Map<string | Call, number>();
  let byteLength = 0;
  for (const call of unsent) {
    const size = sizes.get(call.subject ?? call) ?? 0;
    sizes.set(call.subject ?? call, Math.max(size, call.byteLength));
    byteLength += Math.max(0, call.byteLength - size);
    const isFull = sizes.size > BATCH_MAX || byteLength > BATCH_BYTES_MAX;
    if (batch.length > 0 && (isFull || call.kind !== batch[0].kind)) break;
    batch.push(call);
    unsent.delete(call);
  }
  return batch;
}

/** Settles every call of a batch. Never rejects. */
async function send(client: KvorumClient, calls: readonly Call[]): Promise<void> {
  const batch = calls.filter(({ isSettled }) => !isSettled);
  if (batch.length === 0) return;
  const deadlineAtMs = batch.reduce(
    (latest, call) => Math.max(latest, call.deadlineAtMs),
    -Infinity,
  );
  const isShared = batch.length > 1;
  const abandoned = isShared || batch[0].hasSignal ? new AbortController() : null;
  const flight = { deadlineAtMs, abandoned, waitingCount: batch.length };
  for (const call of batch) {
    call.flight = flight;
    if (isShared) startTimer(client, call);
  }
  const deadlineMs = Math.max(0, deadlineAtMs - client.clock.nowMs());
  try {
    await batch[0].write(batch, { deadlineMs, signal: abandoned?.signal });
  } catch (error) {
    if (isShared && mayBlameOnePart(error)) {
      const half = Math.ceil(batch.length / 2);
      await send(client, batch.slice(0, half));
      await send(client, batch.slice(half));
    } else {
      for (const call of batch) call.reject(error);
    }
  }
}
