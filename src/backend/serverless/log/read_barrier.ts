import type { LeaseId } from "../../../base/ids.ts";
import { REQUEST_TIMEOUT_BASE_MS } from "../../../base/limits.ts";
import type { Footprint } from "../../../core/state_machine/footprint.ts";
import {
  type BlockedExpiry,
  NO_LEASES,
  type OnDemandState,
  type OverdueExpiry,
  type ReadOptions,
} from "../../backend.ts";
import type { LogTail } from "../database.ts";
import {
  DatabaseUnavailableError,
  deposedError,
  isDatabaseFailure,
  RequestRejectedError,
  timedOut,
} from "../errors.ts";
import type { LogContext } from "./context.ts";
import type { FailoverWait } from "./failover_wait.ts";
import type { LogReader } from "./log_reader.ts";
import type { LogWriter } from "./log_writer.ts";

/** Past this fraction of the staleness bound, a request starts a read without waiting for it. */
const PREFETCH_FRACTION = 0.8;
/** A serializable read waits for an expiry that is this late. A busy writer is faster. */
const OVERDUE_MS = 100;

/** What the barrier needs of its instance. */
interface BarrierContext extends LogContext {
  readonly reader: LogReader;
  readonly writer: LogWriter;
  readonly failover: FailoverWait;
}

/** Holds a read until the instance's copy is recent enough for it, and has no lease that is due. */
export class ReadBarrier implements OnDemandState {
  /** How many linearizable reads have failed. */
  failedCount = 0;
  readonly #context: BarrierContext;
  #refreshing: Promise<void> | null = null;

  constructor(context: BarrierContext) {
    this.#context = context;
  }

  /** Implements `Backend.linearize`. */
  async linearize({ footprint, acceptsDeposed }: ReadOptions = {}): Promise<void> {
    const { mayBeDeposed } = await this.#catchUp(footprint, REQUEST_TIMEOUT_BASE_MS);
    if (!mayBeDeposed || acceptsDeposed) return;
    this.failedCount++;
    throw deposedError(this.#context.database.kind);
  }

  /** Catches up, and waits for all due leases however long their expiry takes. */
  async expireAllDue(): Promise<void> {
    await this.#catchUp(undefined, Infinity);
  }

  async #catchUp(footprint: Footprint | undefined, expiryMsMax: number): Promise<LogTail> {
    const { database, reader, clock } = this.#context;
    const startedMs = clock.nowMs();
    const deadlineAtMs = startedMs + REQUEST_TIMEOUT_BASE_MS;
    // If only commits are failing, the database can still serve this read, so it is attempted.
    let error = reader.isFailing ? this.failFast() : database.stopped;
    while (error === null) {
      try {
        const tail = await reader.catchUp();
        await this.#expireLeases(footprint, startedMs + expiryMsMax);
        return tail;
      } catch (thrown) {
        const mayRetry = thrown instanceof DatabaseUnavailableError && clock.nowMs() < deadlineAtMs;
        error = database.stopped ?? database.outageError ?? (mayRetry ? null : thrown as Error);
      }
    }
    this.failedCount++;
    throw error;
  }

  /** Implements `OnDemandState.refresh`. */
  refresh(isStrict = false): Promise<void> | null {
    // Sharing the wait keeps the calls of a connection in order.
    if (this.#refreshing !== null && !isStrict) return this.#refreshing;
    const { database: { isExclusive, isFailing }, freshness } = this.#context;
    const { ageMs, ageMsMax } = freshness;
    // The host of an exclusive database can still erase it.
    const isStale = ageMs >= ageMsMax;
    const needsLatest = isStrict && !isExclusive;
    const mustWait = isStale || needsLatest || this.#isOverdue;
    const servesThroughOutage = isFailing && freshness.isBestEffort;
    if (!mustWait || servesThroughOutage) {
      const isNearlyStale = !isExclusive && ageMs >= PREFETCH_FRACTION * ageMsMax;
      if (mustWait || isNearlyStale) this.prefetch();
      return null;
    }
    const refreshing = this.#linearizeUnlessOutage(NO_LEASES.footprint);
    if (isStrict) return refreshing;
    return this.#refreshing = refreshing.finally(() => this.#refreshing = null);
  }

  /** Implements `OnDemandState.expireBacklog`. */
  expireBacklog(footprint?: Footprint): Promise<void> | null {
    const { database, leases, freshness } = this.#context;
    if (!(leases.isBacklogged || this.#isStalled) || !this.#isOverdue) return null;
    const servesThroughOutage = database.isFailing && freshness.isBestEffort;
    return servesThroughOutage ? null : this.#linearizeUnlessOutage(footprint);
  }

  /**
   * Whether the last append has failed with an unknown outcome. The append could still renew a
   * lease that is past its deadline, so a read must not treat that lease's keys as deleted.
   */
  get #isStalled(): boolean {
    return this.#context.writer.failure instanceof DatabaseUnavailableError;
  }

  get #isOverdue(): boolean {
    return this.#context.leases.isDue(this.#context.leaseClock.nowMs() - OVERDUE_MS);
  }

  #linearizeUnlessOutage(footprint: Footprint | undefined): Promise<void> {
    return this.linearize({ footprint, acceptsDeposed: true }).catch((error) => {
      if (!isDatabaseFailure(error) || !this.#context.freshness.isBestEffort) throw error;
    });
  }

  /** Implements `OnDemandState.blockedExpiry`. */
  blockedExpiry(): BlockedExpiry | null {
    const { writer: { failure }, leases, leaseClock } = this.#context;
    if (!(failure instanceof RequestRejectedError) || !leases.isDue()) return null;
    return { endMs: leaseClock.endMs(), spared: leases.locks, error: failure };
  }

  /**
   * How long a caller should wait for these lock leases to expire, if they are past their deadline.
   */
  overdueMs(ids: readonly LeaseId[]): number {
    return this.#context.leases.locks.overdueMs(ids);
  }

  /** When these lock leases end, if they are past their deadline. */
  overdueExpiry(ids: readonly LeaseId[]): OverdueExpiry | null {
    return this.#context.leases.locks.overdueExpiry(ids);
  }

  /** Implements `OnDemandState.msSinceRestore`. */
  msSinceRestore(clockedMs: number | null): number {
    const { leases, failover } = this.#context;
    const loggedMs = clockedMs === null ? Infinity : leases.locks.certainAgeMs(clockedMs);
    return Math.min(loggedMs, failover.msSinceNoticed);
  }

  /** Implements `OnDemandState.mayFailOver`. */
  get mayFailOver(): boolean {
    return this.#context.failover.hasTimeline;
  }

  /** The error of a request during an outage. The request starts a read that may find it over. */
  failFast(): Error | null {
    const { database } = this.#context;
    const error = database.stopped ?? database.outageError;
    if (error !== null) this.prefetch();
    return error;
  }

  /** Starts a read in the background, unless one is running. */
  prefetch(): void {
    const { database, reader } = this.#context;
    if (database.stopped === null && !reader.isReading) reader.refresh();
  }

  async #expireLeases(footprint: Footprint | undefined, deadlineAtMs: number): Promise<void> {
    const { database, writer, leases, leaseClock, clock } = this.#context;
    const nowMs = leaseClock.nowMs();
    // Reads continue on a read-only database. The services hide the keys: see `blockedExpiry`.
    const mustWait = () =>
      !writer.isRejected &&
      leases.holdsUp(footprint, Math.min(nowMs, leaseClock.nowMs()), this.#isStalled);
    while (mustWait()) {
      if (clock.nowMs() > deadlineAtMs) throw timedOut();
      await writer.nextAttempt();
      if (database.stopped !== null) throw database.stopped;
      if (writer.failure !== null && mustWait()) throw writer.failure;
    }
    if (leases.isBacklogged || this.#isStalled) writer.wake();
  }
}
