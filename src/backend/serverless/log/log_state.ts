import { messageOf } from "../../../base/error_message.ts";
import type { ClusterId } from "../../../base/ids.ts";
import { LEASE_CLOCK_MS_MAX } from "../../../base/limits.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import type { CommandResult } from "../../../core/state_machine/result.ts";
import { stampBatchAs } from "../../../proto/command.ts";
import type { LogTail, LogTip, StoredEntry } from "../database.ts";
import type { Engine } from "../engine.ts";
import { type Batch, decodeEntry, type Entry } from "../entry.ts";
import { StoreDataError } from "../errors.ts";
import type { Position, Snapshot } from "../snapshots/snapshots.ts";
import { ConflictWindow } from "./conflict_window.ts";

/** A small entry costs as much to replay and to keep as this many bytes. */
const ENTRY_WEIGHT_MIN = 2_560;
/** Batch ids kept to recognise duplicate mail. Older mail is left to its owner. */
const RECENT_BATCHES_MAX = 8_192;
/** Entry ids kept to recognise mail of another history. Older mail is left to its owner too. */
const RECENT_ENTRIES_MAX = 2_048;

/** What an applied entry did. */
export interface AppliedEntry {
  readonly entry: Entry;
  /** The results of each batch, in the entry's order. Null for a batch that was skipped. */
  readonly results: readonly (readonly CommandResult[] | null)[];
  /** {@linkcode LogState.weight} before the entry. */
  readonly weightBefore: number;
}

type AppliesEntries = Pick<Engine, "machine" | "apply" | "restore">;

/** The state machine and its position in the shared log. */
export class LogState {
  readonly machine: Machine;
  readonly clusterId: ClusterId;
  /** The last applied entry. */
  index = 0;
  /** The lease clock's offset in the last applied entry. */
  offsetMs = 0;
  /**
   * The cost of replaying the log from its start, in bytes. Equal on all instances at one index.
   */
  weight = 0;
  /** The database's timeline when a read last reached the tip. Each append requires it. */
  timeline: string | undefined;
  readonly #engine: AppliesEntries;
  readonly #onApplied: ((applied: AppliedEntry) => void) | undefined;
  #entryId = "";
  #tip: LogTip | null = null;
  /**
   * Invariant: maps the id of every batch after `#recentFrom` to its entry's index, oldest first.
   */
  readonly #recent = new Map<bigint, number>();
  #recentFrom = 0;
  /** The ids of the latest entries, each at its index modulo `RECENT_ENTRIES_MAX`. */
  readonly #recentEntryIds = new Map<number, string>();
  /** Null before the log's first ordered entry, so that other databases do not pay for it. */
  #window: ConflictWindow | null = null;

  /** @param engine Holds the state at `position`. */
  constructor(
    engine: AppliesEntries,
    position: Position,
    onApplied?: (applied: AppliedEntry) => void,
  ) {
    this.machine = engine.machine;
    this.clusterId = position.clusterId;
    this.#engine = engine;
    this.#onApplied = onApplied;
    this.machine.identities.onEvicted = (client) => this.#window?.add(client, this.index + 1);
    this.#moveTo(position);
  }

  /** The id that the next entry must name as its predecessor. */
  get entryId(): string {
    return this.#entryId;
  }

  /** The tip to append after, or null if the log must be read first. */
  get tip(): LogTip | null {
    return this.#tip?.index === this.index ? this.#tip : null;
  }

  /** Records a tip that the database reported. */
  noteTip(tip: LogTip): void {
    if (tip.index !== this.index) return;
    if (!this.#isLast(tip)) throw new HistoryChangedError(this.index);
    this.#tip = tip;
  }

  /** Forces a read before the next append. */
  forgetTip(): void {
    this.#tip = null;
  }

  /** Whether a batch made at `baseIndex` is in the log, or null if that is too long ago to know. */
  contains(id: bigint, baseIndex: number): boolean | null {
    if (this.#recent.has(id)) return true;
    return baseIndex >= this.#recentFrom ? false : null;
  }

  /**
   * Whether the entry at `index` is known to have this id. Ids are unique, so no other entry
   * matches.
   */
  hasApplied(index: number, entryId: string): boolean {
    return this.#recentEntryIds.get(index % RECENT_ENTRIES_MAX) === entryId;
  }

  /** Whether a response shows that its log holds the last entry that this state has applied. */
  isPartOf({ entries, tip }: Pick<LogTail, "entries" | "tip">): boolean {
    const next = entries.find(({ index }) => index === this.index + 1);
    if (next === undefined) return tip?.index === this.index && this.#isLast(tip);
    return decodeStored(next.index, next.bytes, next.timeMs).previousId === this.#entryId;
  }

  #isLast({ index, entryId }: LogTip): boolean {
    return index === 0 || entryId === this.#entryId;
  }

  /** Applies an entry if it is the next one. */
  apply({ index, bytes, timeMs }: StoredEntry): void {
    if (index !== this.index + 1) return;
    const entry = decodeStored(index, bytes, timeMs);
    if (entry.previousId !== this.#entryId) throw new HistoryChangedError(this.index);
    if (entry.baseIndex !== undefined) {
      this.#window ??= new ConflictWindow(this.machine, { horizon: this.index, ids: [] });
    }
    const hadJournal = this.machine.journals.needsStamps;
    const results = this.#applyBatches(entry, timeMs ?? entry.timeMs);
    // A writer that has missed the first journal must send its commands again, with stamps.
    if (!hadJournal && this.machine.journals.needsStamps) this.#window?.raiseHorizon(index);
    this.#window?.trim();
    const weightBefore = this.weight;
    this.weight += Math.max(bytes.length, ENTRY_WEIGHT_MIN);
    this.index = index;
    this.#entryId = entry.id;
    this.#recentEntryIds.set(index % RECENT_ENTRIES_MAX, entry.id);
    this.#onApplied?.({ entry, results, weightBefore });
  }

  #applyBatches(entry: Entry, timeMs: number): AppliedEntry["results"] {
    const { baseIndex = this.index, batches, offsetMs } = entry;
    // The writer of an entry that directly follows its base has made all checks itself.
    const checks = baseIndex < this.index ? this.#window : null;
    if (checks?.isVoid(entry, baseIndex, timeMs)) return batches.map(() => null);
    // Safety: a writer that misses a correction of the lease clock would undo it.
    if (offsetMs !== this.offsetMs) this.#window?.raiseHorizon(this.index + 1);
    this.offsetMs = offsetMs;
    const stampMs = Math.min(Math.max(0, timeMs + offsetMs), LEASE_CLOCK_MS_MAX);
    return batches.map((batch, at) =>
      checks?.conflicts(batch, entry, baseIndex) ? null : this.#applyBatch(batch, at + 1, stampMs)
    );
  }

  #applyBatch({ id, commands }: Batch, number: number, stampMs: number): readonly CommandResult[] {
    const index = this.index + 1;
    this.#remember(id, index);
    this.#window?.add(id, index);
    // Safety: origin zero would bypass authentication, and an origin per instance would grow the
    // machine's table of proposers without bound. All instances therefore share one.
    const origin = { origin: this.clusterId, incarnation: index, number };
    return this.#engine.apply(stampBatchAs(origin, commands, stampMs), index);
  }

  /** Where the state stands in the log. */
  get position(): Position {
    const { clusterId, index, entryId, offsetMs, weight } = this;
    const { evictedThroughMs } = this.machine.identities;
    const recent = this.#window && { recentIds: this.#window.recentIds };
    return { clusterId, index, entryId, offsetMs, weight, evictedThroughMs, ...recent };
  }

  /** Replaces the state with a snapshot. */
  restore(snapshot: Snapshot): void {
    const isRestored = snapshot.clusterId === this.clusterId && this.#engine.restore(snapshot);
    if (!isRestored) throw new HistoryChangedError(this.index);
    this.#moveTo(snapshot);
  }

  #moveTo(position: Position): void {
    const { evictedThroughMs, recentIds } = position;
    if (evictedThroughMs !== undefined) this.machine.identities.setEvictedThrough(evictedThroughMs);
    this.index = this.#recentFrom = position.index;
    this.offsetMs = position.offsetMs;
    this.weight = position.weight;
    this.#entryId = position.entryId;
    this.#recent.clear();
    this.#recentEntryIds.clear();
    this.#recentEntryIds.set(position.index % RECENT_ENTRIES_MAX, position.entryId);
    this.#window = recentIds === undefined ? null : new ConflictWindow(this.machine, recentIds);
  }

  #remember(id: bigint, index: number): void {
    this.#recent.set(id, index);
    if (this.#recent.size < RECENT_BATCHES_MAX) return;
    for (const [oldId, oldIndex] of this.#recent) {
      if (this.#recent.size <= RECENT_BATCHES_MAX / 2) return;
      this.#recent.delete(oldId);
      this.#recentFrom = oldIndex;
    }
  }
}

/** The database's log does not continue what this instance applied. */
export class HistoryChangedError extends StoreDataError {
  constructor(index: number) {
    super(
      `The database no longer holds log entry ${index}, which this instance applied: it was erased, ` +
        "restored or failed over to a lagging replica. Restart the instance to use its current data",
    );
  }
}

function decodeStored(index: number, bytes: Uint8Array, timeMs: number | undefined): Entry {
  try {
    return decodeEntry(bytes, timeMs);
  } catch (cause) {
    throw new StoreDataError(`Cannot apply log entry ${index}: ${messageOf(cause)}`, { cause });
  }
}
