/** Keeps a client's own puts, deletes and transactions in order with the edits of its stores. */
import { txnOfCall } from "../../../proto/keys.ts";
import type { RpcFacts } from "../../../proto/rpc.ts";
import { deadline } from "../../../platform/wait.ts";
import { sharedDeadline } from "../../../client/calls/deadline.ts";
import { stuckWritesError } from "../../../client/calls/fence.ts";
import { withSignals } from "../../../client/calls/signals.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { contains, type Interval } from "../../../client/kv/key_range.ts";
import { writtenByOperation } from "../../../client/kv/written_keys.ts";
import type { CallOptions } from "../../../client/transport/transport.ts";

/** Whether two lists of ranges share a key. */
export function overlap(some: readonly Interval[], others: readonly Interval[]): boolean {
  return some.some((a) => others.some((b) => contains(a, b.key) || contains(b, a.key)));
}

/** The keys whose values a successful call has certainly replaced or deleted. */
export function replacedBy(method: RpcFacts, request: object): Interval[] {
  const txn = txnOfCall(method, request);
  if (txn === null || txn.compare.length > 0) return [];
  return txn.success.flatMap((operation) => {
    const { requestPut, requestExpiringPut, requestDeleteRange } = operation;
    const write = requestPut ?? requestExpiringPut ?? requestDeleteRange;
    return write === undefined || keepsValue(write) ? [] : writtenByOperation(operation);
  });
}

function keepsValue(write: object): boolean {
  return "ignoreValue" in write && write.ignoreValue === true;
}

/** A call that waits for earlier writes. */
export interface DelayedCall<R> {
  readonly result: Promise<R>;
  /** If the call still waits, this calls `prepare` and sends it before it returns. */
  sendNow(prepare: () => void): void;
}

/**
 * Sends a call once earlier writes have ended, and none of them can still take effect. The wait
 * counts towards the call's deadline, and also ends when `user` aborts.
 */
export function sendAfter<R>(
  client: KvorumClient,
  earlier: Promise<unknown>,
  user: AbortSignal,
  options: CallOptions,
  send: (options: CallOptions) => Promise<R>,
): DelayedCall<R> {
  const wait = sharedDeadline(client, options);
  const sent = Promise.withResolvers<void>();
  const outcome = Promise.withResolvers<R>();
  let isWaiting = true;
  function sendNow(prepare?: () => void): void {
    if (!isWaiting) return;
    isWaiting = false;
    sent.resolve();
    outcome.resolve((async () => {
      user.throwIfAborted();
      options.signal?.throwIfAborted();
      prepare?.();
      return await send({ ...options, ...wait, signal: wait.signal ?? undefined });
    })());
  }
  const ready = Promise.race([earlier.then(() => client.host.fence()), sent.promise]);
  withSignals(
    [options.signal, user],
    (signal) => deadline(client.clock, wait.deadlineMs, ready, stuckWritesError, signal),
  ).then(() => sendNow(), (error) => {
    isWaiting = false;
    outcome.reject(error);
  });
  return { result: outcome.promise, sendNow };
}
