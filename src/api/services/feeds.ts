import type { Stoppable } from "../../base/clock.ts";
import { GrpcCode, type RpcError } from "../../base/rpc_error.ts";
import type { StepBudget } from "../../base/step_budget.ts";
import { FeedHub } from "../../core/mvcc/feed/feed_hub.ts";
import type { CallContext } from "../call_context.ts";
import { rpcError, toRpcError } from "../errors.ts";
import { FeedCall, type FeedHost, type FeedSource } from "./feed_call.ts";

/** The interval at which idle feeds are told that they are still current. */
export const FEED_CONFIRM_MS = 5_000;

/** All feeds of one source. */
export class Feeds implements FeedHost {
  readonly source: FeedSource;
  readonly hub: FeedHub;
  selectedBytes = 0;
  readonly #calls = new Set<FeedCall>();
  /** Feeds that wait for a confirmation, with their request IDs. */
  #waiting = new Map<FeedCall, number>();
  /** Whether the next confirmation goes to all feeds. */
  #isBroadcastDue = false;
  #isConfirming = false;
  #isDelivering = false;
  #timer: Stoppable | null = null;
  #isClosed = false;

  constructor(source: FeedSource) {
    this.source = source;
    this.hub = new FeedHub(source.store, () => this.#deliverSoon(), {
      knownAfter: source.knownAfter ?? 0,
    });
    source.observeRights(() => {
      for (const call of this.#calls) call.wakeUp();
    });
  }

  /**
   * Opens a feed.
   * @throws {RpcError} if the source has stopped
   */
  follow(context: CallContext): FeedCall {
    if (this.#isClosed) throw rpcError("stopped");
    const call = new FeedCall(this, context);
    this.#calls.add(call);
    this.#timer ??= this.source.slices.clock.every(FEED_CONFIRM_MS, () => {
      this.#isBroadcastDue = true;
      this.#confirm();
    });
    return call;
  }

  /** Removes a feed that has ended. */
  forget(call: FeedCall): void {
    this.#calls.delete(call);
    this.#waiting.delete(call);
    if (this.#calls.size > 0) return;
    this.#timer?.stop();
    this.#timer = null;
  }

  /** Ends all feeds and rejects new ones, because the source is stopping. */
  close(reason: RpcError = rpcError("stopped")): void {
    this.#isClosed = true;
    this.endAll(reason);
  }

  /** Ends all feeds that are open now. */
  endAll(reason: RpcError): void {
    for (const call of [...this.#calls]) call.end(reason);
  }

  /** Calls `call.confirm(id)` once the store has every write acknowledged before now. */
  requestConfirmation(call: FeedCall, id: number): void {
    this.#waiting.set(call, id);
    this.#confirm();
  }

  /**
   * Runs one linearizable read for all waiting feeds, until none is waiting. Never rejects. Safety:
   * a request that arrives during a read waits for the next one.
   */
  async #confirm(): Promise<void> {
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    while (this.#waiting.size > 0 || this.#isBroadcastDue) {
      const waiting = this.#waiting;
      this.#waiting = new Map();
      const isForAll = this.#isBroadcastDue;
      this.#isBroadcastDue = false;
      try {
        await this.source.linearize();
      } catch (error) {
        this.#onConfirmFailed(waiting, toRpcError(error));
        break;
      }
      for (const [call, id] of waiting) call.confirm(id);
      if (isForAll) this.hub.confirm();
    }
    this.#isConfirming = false;
  }

  /**
   * Ends the feeds that require a leader, so that they fail over. The others wait for the next
   * confirmation.
   */
  #onConfirmFailed(waiting: ReadonlyMap<FeedCall, number>, reason: RpcError): void {
    for (const [call, id] of waiting) {
      if (!call.ended && !this.#waiting.has(call)) this.#waiting.set(call, id);
    }
    if (reason.code === GrpcCode.INTERNAL) { for (const call of waiting.keys()) call.end(reason); }
    if (reason.code !== GrpcCode.UNAVAILABLE) return;
    for (const call of [...this.#calls]) if (call.requiresLeader) call.end(rpcError("no leader"));
  }

  /** Delivers changes to the feeds: a small amount at once, and the rest in slices. */
  #deliverSoon(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    const { slices } = this.source;
    const deliver = (budget: StepBudget) => {
      const isAll = this.hub.deliver(budget);
      // Safety: cleared in the same step. Otherwise a commit before the next microtask would not be
      // delivered.
      this.#isDelivering = !isAll;
      return isAll || null;
    };
    slices.clock.defer(async () => {
      try {
        if (deliver(slices.spare) === null) await slices.finish(deliver);
      } catch (error) {
        this.close(toRpcError(error));
      }
    });
  }
}
