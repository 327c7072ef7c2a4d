/**
 * Restarts the wait of a restore (`core/lease/restore_lease.ts`) after a database's failover, which
 * may have lost locks and renewals whose holders still run.
 *
 * Each failover begins a new _timeline_ in the database, which also stores the last timeline that
 * an instance has handled. An instance that finds them different renews the restore's lease and
 * the lease of every lock, and only then records the timeline.
 *
 * Safety: an append requires the timeline of the writer's last read. An instance therefore learns
 * of a failover before it grants or expires a lock on the new primary, and counts the wait by its
 * own clock until the log has those renewals.
 */
import { InvariantError } from "../../../base/assert.ts";
import { RESTORE_LEASE, RESTORE_LEASE_SECONDS } from "../../../core/lease/restore_lease.ts";
import { leaseRenewal } from "../../../core/state_machine/own_commands.ts";
import { encodeToBytes } from "../../../proto/codec.ts";
import { CommandKind } from "../../../proto/command.ts";
import { LeaseGrantRequest } from "../../../proto/lease.ts";
import type { LogTail } from "../database.ts";
import { RequestRejectedError } from "../errors.ts";
import type { LogContext } from "./context.ts";
import type { StateTimeline } from "./state_timeline.ts";

/** After the database has rejected a write, as a full one does, reads start no other this long. */
const REJECTED_PAUSE_MS = 10_000;

/** What the wait needs of its instance. */
interface FailoverContext extends LogContext {
  /** Commits a command of the store itself. */
  propose(kind: CommandKind, body: Uint8Array): Promise<unknown>;
  readonly stateTimeline: StateTimeline;
}

/** Follows the database's timeline. */
export class FailoverWait {
  readonly #context: FailoverContext;
  #timeline: string | null = null;
  /** The last timeline that this instance has recorded. */
  #recorded: string | null = null;
  /** When this instance learned of a failover whose renewals it may not have applied. */
  #noticedMs: number | null = null;
  #mustRestartLocks = false;
  #recording: Promise<void> | null = null;
  #retryAtMs = -Infinity;

  constructor(context: FailoverContext) {
    this.#context = context;
  }

  /** The timeline of the last read. */
  get timeline(): string | null {
    return this.#timeline;
  }

  /** Whether the database reports its failovers. */
  get hasTimeline(): boolean {
    return this.#timeline !== null;
  }

  /** The time since a failover that the log may not show yet, or `Infinity`. */
  get msSinceNoticed(): number {
    return this.#noticedMs === null ? Infinity : this.#context.clock.nowMs() - this.#noticedMs;
  }

  /** Call it with each read, before its entries are applied. */
  beforeEntries(tail: LogTail): void {
    const { timeline } = tail;
    if (timeline === undefined) return;
    const previous = this.#timeline ?? timeline.recorded ?? timeline.current;
    this.#timeline = timeline.current;
    this.#context.stateTimeline.beforeEntries(timeline.current, tail);
    if (previous === timeline.current) return;
    this.#noticedMs = this.#context.clock.nowMs();
    this.#mustRestartLocks = true;
  }

  /**
   * Returns a function that reads whether the timeline is still the current one. If a failover
   * comes during a snapshot's download, the snapshot may belong to either timeline.
   */
  pinTimeline(): () => Promise<boolean> {
    const before = this.#timeline;
    return async () => {
      if (before === null) return true;
      this.beforeEntries(await this.#context.database.read(Number.MAX_SAFE_INTEGER));
      return this.#timeline === before;
    };
  }

  /** Call it when a read has reached the tip, before any lock can expire. */
  atTip({ timeline, mayBeDeposed }: LogTail): void {
    const { state, leases, clock } = this.#context;
    state.timeline = timeline?.current;
    if (timeline === undefined) return;
    const isRecorded = timeline.recorded === timeline.current;
    if (isRecorded) this.#noticedMs = null;
    else if (this.#mustRestartLocks) leases.locks.restartAll();
    this.#mustRestartLocks = false;
    if (isRecorded || mayBeDeposed || timeline.current === this.#recorded) return;
    if (clock.nowMs() < this.#retryAtMs) return;
    this.#recording ??= this.#record(timeline.current).finally(() => this.#recording = null);
  }

  /** Resolves once an attempt to record the timeline has ended. */
  async idle(): Promise<void> {
    await this.#recording;
  }

  async #record(timeline: string): Promise<void> {
    const { database, clock, fail } = this.#context;
    try {
      if (this.#noticedMs !== null) await this.#renewLeases();
      await database.recordTimeline(timeline);
      this.#recorded = timeline;
    } catch (error) {
      // The database has reported its failure as an event, and a later read tries again.
      if (error instanceof InvariantError) fail(error);
      if (error instanceof RequestRejectedError) {
        this.#retryAtMs = clock.nowMs() + REJECTED_PAUSE_MS;
      }
    }
  }

  async #renewLeases(): Promise<void> {
    const { leases, propose } = this.#context;
    const grant = { id: RESTORE_LEASE, ttl: RESTORE_LEASE_SECONDS };
    const renewed = [RESTORE_LEASE, ...leases.locks.renewals().keys()];
    await Promise.all([
      // The grant has no effect if an earlier restore has left the lease.
      propose(CommandKind.LeaseGrant, encodeToBytes(LeaseGrantRequest, grant)),
      ...renewed.map((id) => propose(CommandKind.LeaseRenew, leaseRenewal(id))),
    ]);
  }
}
