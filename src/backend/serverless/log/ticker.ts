import type { Stoppable } from "../../../base/clock.ts";
import { timedOut } from "../errors.ts";
import type { LogContext } from "./context.ts";
import type { ChangePoller } from "./change_poller.ts";
import type { LogWriter } from "./log_writer.ts";
import type { ReadBarrier } from "./read_barrier.ts";

const TICK_MS = 25;

/** What the ticker needs of its instance. */
interface TickerContext extends LogContext {
  readonly writer: LogWriter;
  readonly barrier: ReadBarrier;
  readonly poller: ChangePoller;
  /** Whether the host calls `runDue` when a lease is due. */
  readonly hasAlarm: boolean;
}

/** Checks deadlines, leases and the poll interval, exactly while a write or a watcher waits. */
export class Ticker {
  readonly #context: TickerContext;
  #timer: Stoppable | null = null;
  #isStopped = false;

  constructor(context: TickerContext) {
    this.#context = context;
  }

  /** Starts or stops the timer. Call it when a write or a watcher has come or gone. */
  update(): void {
    const { writer, poller, clock } = this.#context;
    if (!this.#servesWatchers) poller.stop();
    if (this.#servesWatchers || writer.queue.size > 0 && !this.#isStopped) {
      this.#timer ??= clock.every(TICK_MS, () => this.#tick());
    } else {
      this.#timer?.stop();
      this.#timer = null;
    }
  }

  /** Stops the timer and the poller permanently. */
  stop(): void {
    this.#isStopped = true;
    this.update();
  }

  /** Whether watchers need this instance to poll, or to expire leases on time. */
  get #servesWatchers(): boolean {
    const { database, state, hasAlarm } = this.#context;
    return !this.#isStopped && state.machine.isObserved && !(database.isExclusive && hasAlarm);
  }

  #tick(): void {
    const { database, writer, barrier, poller, clock } = this.#context;
    // In a lasting outage, waiting writes fail at once like new ones, so that callers learn the
    // cause.
    const isHopeless = writer.isStuck && database.outageError !== null;
    writer.queue.expire(isHopeless ? Infinity : clock.nowMs(), () => writer.failure ?? timedOut());
    writer.wake();
    if (this.#servesWatchers && !database.isExclusive) poller.tick();
    if (database.isFailing) barrier.prefetch();
    this.update();
  }
}
