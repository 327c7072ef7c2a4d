import { KvorumError } from "../errors.ts";
import type { PendingCall } from "./pending_call.ts";
import { SendQueue } from "./send_queue.ts";
import { finalError, isInDoubt } from "./write_outcome.ts";

/** The calls of a `MultiplexTransport`, which outlive its connections. */
export class CallTable {
  /** Calls that are awaited or still in flight, by ID, oldest first. */
  readonly byId: Map<number, PendingCall> = new Map();
  readonly unsent: SendQueue = new SendQueue();

  /** Whether any call matches. */
  some(predicate: (call: PendingCall) => boolean): boolean {
    for (const call of this.byId.values()) if (predicate(call)) return true;
    return false;
  }

  /** Marks a call as no longer awaited. One that is in flight stays tracked until its response. */
  settle(call: PendingCall, mayArrive: boolean = isInDoubt(call)): void {
    call.isOver = true;
    call.releaseSignal?.();
    this.unsent.delete(call);
    if (call.byteLength === 0) this.byId.delete(call.id);
    if (call.isOwnWrite) this.unsent.writes.settle(call.sequence, mayArrive);
  }

  /** Fails a call that got no response. */
  abandon(call: PendingCall, error: KvorumError): void {
    this.settle(call);
    call.fail(finalError(call, error));
  }

  /** Fails all awaited calls, or those that match. */
  abandonAll(error: KvorumError, predicate: (call: PendingCall) => boolean = () => true): void {
    for (const call of this.byId.values()) {
      if (!call.isOver && predicate(call)) this.abandon(call, error);
    }
  }

  /** Queues the calls of a lost connection again, and fails those that cannot be repeated. */
  requeue(error: KvorumError): void {
    for (const call of this.byId.values()) {
      call.retryAtMs = 0;
      if (call.byteLength === 0) continue;
      call.byteLength = 0;
      call.failures++;
      if (call.isOver) this.byId.delete(call.id);
      else if (call.method.retry === "never") this.abandon(call, error);
    }
    // The next connection gets all calls in their original order, even those that were backing off.
    this.unsent.reset(this.byId.values());
  }

  /**
   * Fails the calls whose deadline has passed, and queues the retries that are due.
   * @param dueMs When this check was due. After a suspension, responses may be waiting to be read.
   */
  check(dueMs: number, nowMs: number, status: { readonly reason: string }): void {
    for (const call of this.byId.values()) {
      if (call.isOver) continue;
      if (call.deadlineAtMs <= dueMs) {
        const message = `no response before the deadline: ${status.reason}`;
        this.abandon(call, new KvorumError("DEADLINE_EXCEEDED", message));
      } else if (call.retryAtMs > 0 && call.retryAtMs <= nowMs) {
        call.retryAtMs = 0;
        this.unsent.add(call);
      }
    }
  }
}
