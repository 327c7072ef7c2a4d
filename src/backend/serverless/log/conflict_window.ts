/**
 * The checks of an entry that the database has placed after entries that its writer had not
 * applied. A conditional append makes them unnecessary, so its entry passes them all.
 * Ref: `src/backend/serverless/README.md`, "Ordered appends".
 *
 * Safety: all instances must skip the same batches. Each decision therefore depends only on the
 * entry, on replicated state and on this window, which snapshots hold.
 */
import type { Machine } from "../../../core/state_machine/machine.ts";
import { canWithhold, decodeBatch, isWithheldBody } from "../../../proto/command.ts";
import { AlarmType } from "../../../proto/maintenance.ts";
import { type Batch, type Entry, MAINTENANCE_BATCH_ID } from "../entry.ts";
import type { RecentIds } from "../snapshots/snapshots.ts";

/** The window drops its older half at this size. Part of the log's format, like the next limit. */
const IDS_MAX = 2_048;
/** An entry that took longer to reach the log has timed out, and must not follow later writes. */
const TRANSIT_MS_MAX = 4_000;

/**
 * Remembers what the latest entries did that a writer who missed them could not take into account.
 */
export class ConflictWindow {
  readonly #machine: Machine;
  /**
   * Invariant: holds each batch that was applied, and each client that was evicted, after
   * `#horizon`.
   */
  readonly #ids: Map<bigint, number>;
  /** An entry whose writer had not applied this index cannot be checked. */
  #horizon: number;

  constructor(machine: Machine, { horizon, ids }: RecentIds) {
    this.#machine = machine;
    this.#horizon = horizon;
    this.#ids = new Map(ids);
  }

  /** A copy of the window, for a snapshot. */
  get recentIds(): RecentIds {
    return { horizon: this.#horizon, ids: [...this.#ids] };
  }

  /** Records that the entry at `index` applies a batch, or evicts a client from the retry table. */
  add(id: bigint, index: number): void {
    this.#ids.delete(id);
    this.#ids.set(id, index);
  }

  /** Bounds the window. Safety: call it only between entries, whose checks rely on one horizon. */
  trim(): void {
    if (this.#ids.size < IDS_MAX) return;
    for (const [oldId, oldIndex] of this.#ids) {
      if (this.#ids.size <= IDS_MAX / 2) return;
      this.#ids.delete(oldId);
      this.raiseHorizon(oldIndex);
    }
  }

  /** Makes every entry void whose writer had not applied the entry at `index`. */
  raiseHorizon(index: number): void {
    this.#horizon = Math.max(this.#horizon, index);
  }

  /**
   * Whether an entry must have no effect at all.
   * @param timeMs When the database wrote it.
   */
  isVoid(entry: Entry, baseIndex: number, timeMs: number): boolean {
    return baseIndex < this.#horizon || timeMs - entry.timeMs > TRANSIT_MS_MAX;
  }

  /** Whether the next batch of an entry must be skipped. Its owner then sends it again. */
  conflicts(batch: Batch, entry: Entry, baseIndex: number): boolean {
    // The machine checks each expiry and compaction itself.
    if (batch.id === MAINTENANCE_BATCH_ID) return false;
    return this.#isAfter(batch.id, baseIndex) || this.#seesDueLease(entry) ||
      this.#mayRepeatRequest(batch, baseIndex);
  }

  #isAfter(id: bigint, baseIndex: number): boolean {
    return (this.#ids.get(id) ?? 0) > baseIndex;
  }

  /** Whether a lease remains that was due when the entry was made. A corrupt store expires none. */
  #seesDueLease({ timeMs, offsetMs }: Entry): boolean {
    const { leases, alarms } = this.#machine;
    return leases.soonestEndMs() < timeMs + offsetMs && !alarms.has(AlarmType.CORRUPT);
  }

  /**
   * Whether a missed entry may hold another attempt of a request that the writer has not withheld.
   */
  #mayRepeatRequest({ commands }: Batch, baseIndex: number): boolean {
    return decodeBatch(commands).commands.some(({ kind, body, identity }) => {
      if (identity === null || !canWithhold(kind) || isWithheldBody(body)) return false;
      return this.#machine.identities.find(identity) !== null ||
        this.#isAfter(identity.client, baseIndex);
    });
  }
}
