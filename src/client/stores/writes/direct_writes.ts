/** Keeps a client's own puts, deletes and transactions in order with the edits of its stores. */
import { deadline } from "../../../platform/wait.ts";
import { sharedDeadline } from "../../calls/deadline.ts";
import { stuckWritesError } from "../../calls/fence.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import { contains, type Interval } from "../../kv/key_range.ts";
import type { CallOptions } from "../../transport/transport.ts";

/** Whether two lists of ranges share a key. */
export function overlap(some: readonly Interval[], others: readonly Interval[]): boolean {
  return some.some((a) => others.some((b) => contains(a, b.key) || contains(b, a.key)));
}

/**
 * Sends a call once earlier writes have ended, and none of them can still take effect. The wait
 * counts towards the call's deadline, and also ends when `user` aborts.
 */
export async function sendAfter<R>(
  client: KvorumClient,
  earlier: Promise<unknown>,
  user: AbortSignal,
  options: CallOptions,
  send: (options: CallOptions) => Promise<R>,
): Promise<R> {
  const wait = sharedDeadline(client, options);
  const ready = earlier.then(() => client.fence?.());
  await withSignals(
    [options.signal, user],
    (signal) => deadline(client.clock, wait.deadlineMs, ready, stuckWritesError, signal),
  );
  user.throwIfAborted();
  return await send({ ...wait });
}
