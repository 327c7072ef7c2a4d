import { backoffMs } from "../../../base/backoff.ts";
import type { Stoppable } from "../../../base/clock.ts";
import type { TabsTip } from "../tabs.ts";
import type { LogContext } from "./context.ts";
import type { LogReader } from "./log_reader.ts";
import type { LogWriter } from "./log_writer.ts";

/** Without notifications, the poll interval is this fraction of the time since the last change. */
const QUIET_FRACTION = 1 / 8;
/**
 * Polling covers the gap, so a database that refuses subscriptions is retried only once a minute.
 */
const RESUBSCRIBE = { minMs: 500, maxMs: 60_000 };

/** What the poller needs of its instance. */
interface PollerContext extends LogContext {
  readonly reader: LogReader;
  readonly writer: LogWriter;
  readonly pollIntervalMs: number;
}

/**
 * Decides when to read the log for watchers. A notification triggers a read unless it carries the
 * next entry. Polling covers those that never arrive: a local Deno KV file notifies one process
 * only, and a transaction pooler none.
 */
export class ChangePoller {
  readonly #context: PollerContext;
  #subscription: Stoppable | null = null;
  #subscribeAtMs = 0;
  #failures = 0;
  /**
   * The newest entry of another instance that a notification announced, or -1 without a
   * subscription.
   */
  #announcedIndex = -1;
  /** The newest applied entry of another instance. */
  #foreignIndex = 0;
  #changedMs = -Infinity;

  constructor(context: PollerContext) {
    this.#context = context;
  }

  /** Records the entry that was just applied. */
  onApplied(entryId: string): void {
    const { state, clock, writer } = this.#context;
    this.#changedMs = clock.nowMs();
    if (!writer.isOwn(entryId)) this.#foreignIndex = state.index;
  }

  /** Subscribes or polls if it is time to. Called while the instance has watchers. */
  tick(): void {
    const { database, reader, clock } = this.#context;
    const nowMs = clock.nowMs();
    if (this.#subscription === null && nowMs >= this.#subscribeAtMs) {
      this.#subscription = database.subscribe(
        (tip) => this.#onTip(tip),
        (error) => this.#onEnd(error),
      );
    }
    if (!reader.isReading && nowMs - reader.startedMs >= this.#intervalMs(nowMs)) reader.refresh();
  }

  /** Ends the subscription, until the next `tick`. */
  stop(): void {
    this.#subscription?.stop();
    this.#subscription = null;
    this.#announcedIndex = -1;
  }

  #intervalMs(nowMs: number): number {
    const { database, pollIntervalMs } = this.#context;
    if (database.hasCostlyReads || this.#announcedIndex >= this.#foreignIndex) {
      return pollIntervalMs;
    }
    return Math.min(pollIntervalMs, (nowMs - this.#changedMs) * QUIET_FRACTION);
  }

  #onTip({ index, entryId, entry }: TabsTip): void {
    const { state, reader, writer } = this.#context;
    this.#failures = 0;
    if (writer.isOwn(entryId) && this.#announcedIndex >= 0) return;
    this.#announcedIndex = index;
    if (index <= state.index || writer.isOwn(entryId)) return;
    const hadLeases = state.machine.leases.size > 0;
    if (entry !== undefined) this.#applyIfNext(index, entry);
    // Only a read finds the tabs that hold leases, and so notices when one of them closes.
    if (index > state.index || hadLeases || state.machine.leases.size > 0) reader.refresh();
  }

  /** Leaves the tip unknown, so that this instance reads the mailbox before its next append. */
  #applyIfNext(index: number, { previousId, bytes }: NonNullable<TabsTip["entry"]>): void {
    const { state, database, fail } = this.#context;
    // Safety: ids are unique, also across stores, so only an entry of this very log is applied.
    if (previousId !== state.entryId || database.stopped !== null) return;
    try {
      state.apply({ index, bytes });
    } catch (error) {
      fail(error);
    }
  }

  #onEnd(error: unknown): void {
    const { clock, prng, onEvent } = this.#context;
    if (this.#failures === 0) onEvent({ type: "notificationsLost", error });
    this.#subscription = null;
    this.#announcedIndex = -1;
    this.#subscribeAtMs = clock.nowMs() + backoffMs(RESUBSCRIBE, this.#failures++, prng);
  }
}
