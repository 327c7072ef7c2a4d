import type { Clock } from "../../base/clock.ts";
import { checkWait, type Wait } from "./arguments.ts";
import { boundWait, type MayBeInTransaction } from "./host_transaction.ts";

/** The options for each request of one call. */
export interface SharedDeadline extends Wait {
  /** The time that is left at the moment when a request reads it. */
  readonly deadlineMs: number;
}

/**
 * Starts the deadline of a call that makes several requests.
 * @throws {TypeError} if an option is invalid
 */
export function sharedDeadline(
  client: MayBeInTransaction & { readonly clock: Clock; readonly deadlineMs: number },
  options: Wait = {},
): SharedDeadline {
  checkWait(options);
  const deadlineAtMs = client.clock.nowMs() + (options.deadlineMs ?? client.deadlineMs);
  return {
    signal: boundWait(client, options).signal,
    get deadlineMs() {
      return Math.max(0, deadlineAtMs - client.clock.nowMs());
    },
  };
}
