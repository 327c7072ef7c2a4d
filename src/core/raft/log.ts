import { assert } from "../../base/assert.ts";
import { type Entry, entryBytes, EntryKind } from "./entry.ts";
import type { RecoveredState } from "./options.ts";
import type { SnapshotMeta } from "./snapshot.ts";

/**
 * The in-memory log since the last compaction, and the indexes that track its progress:
 *
 *     compacted … offset | first … applied ≤ applying ≤ commit … last
 *                                          stable ≤ submitted ≤ last
 *
 * `submitted` is the last entry passed to storage, and `stable` the last that storage has made
 * durable. `applying` is the last entry passed to the state machine, and `applied` the last that it
 * has finished.
 *
 * Invariant: `offset ≤ applied ≤ applying ≤ min(commit, stable)` and `commit ≤ last`. An entry at
 * or below `commit` is never replaced. While a snapshot is being persisted, all indexes already
 * point to it and no entry is passed to the state machine.
 */
export class RaftLog {
  #entries: Entry[];
  /** The index and term of the entry just before the first one held. */
  #offset: number;
  #offsetTerm: number;
  #commit: number;
  #applying: number;
  #applied: number;
  #stable: number;
  #submitted: number;
  #pendingSnapshot: SnapshotMeta | null = null;
  /**
   * The index of the latest committed configuration entry. It is _unsettled_ until a commit index
   * that covers it is durable.
   */
  #unsettled = 0;
  /** The commit index that is durable in storage. */
  #durableCommit: number;

  constructor(recovered: RecoveredState) {
    const { snapshot, entries, hardState } = recovered;
    const first = entries[0];
    this.#offset = snapshot?.index ?? 0;
    this.#offsetTerm = snapshot?.term ?? 0;
    this.#entries = entries.slice();
    if (first !== undefined && first.index !== this.#offset + 1 && first.index !== 1) {
      // The term of the preceding entry is unknown, so the first recovered entry serves as the
      // offset.
      this.#offset = first.index;
      this.#offsetTerm = first.term;
      this.#entries.shift();
    } else if (first?.index === 1) {
      this.#offset = this.#offsetTerm = 0;
    }
    const applied = snapshot?.index ?? 0;
    this.#applied = this.#applying = applied;
    this.#stable = this.#submitted = this.lastIndex;
    this.#commit = this.#durableCommit = Math.max(hardState.commit, applied);
    assert(
      snapshot === null || this.matches(snapshot.index, snapshot.term),
      `The recovered log does not match its snapshot at index ${applied}`,
    );
    assert(
      this.#commit <= this.lastIndex,
      `The recovered log ends at ${this.lastIndex}, before the commit index ${this.#commit}`,
    );
  }

  get firstIndex(): number {
    return this.#offset + 1;
  }

  get lastIndex(): number {
    return this.#offset + this.#entries.length;
  }

  get lastTerm(): number {
    const count = this.#entries.length;
    return count > 0 ? this.#entries[count - 1].term : this.#offsetTerm;
  }

  /** The highest index known to be committed. It never decreases. */
  get commit(): number {
    return this.#commit;
  }

  /**
   * Whether a configuration entry is committed but the durable commit index does not cover it yet.
   */
  get hasUnsettled(): boolean {
    return this.#unsettled > this.#durableCommit;
  }

  /**
   * The commit index that this member may announce to others and apply.
   *
   * Safety: the commit of a configuration change must be durable before it has any effect.
   * Otherwise a leader could announce a removal, crash, and restart with the old configuration. It
   * would then need the vote of the removed member, which has shut down permanently.
   */
  get settledCommit(): number {
    if (!this.hasUnsettled) return this.#commit;
    return Math.max(this.#durableCommit, this.#applied);
  }

  /** The highest index passed to the state machine. */
  get applying(): number {
    return this.#applying;
  }

  /** The highest index that the state machine has applied. */
  get applied(): number {
    return this.#applied;
  }

  /** The highest index through which storage durably holds exactly these entries. */
  get stable(): number {
    return this.#stable;
  }

  /** A snapshot from the leader that is not durable yet. */
  get pendingSnapshot(): SnapshotMeta | null {
    return this.#pendingSnapshot;
  }

  /** Whether there are entries not yet submitted to storage, or a pending snapshot. */
  get hasUnwritten(): boolean {
    return this.#submitted < this.lastIndex || this.#pendingSnapshot !== null;
  }

  /** Whether {@linkcode takeCommitted} would return any entries. */
  get hasCommitted(): boolean {
    return this.#pendingSnapshot === null &&
      this.#applying < Math.min(this.settledCommit, this.#stable);
  }

  /** The term of the entry at `index`, or undefined if it is compacted or beyond the end. */
  termAt(index: number): number | undefined {
    if (index === this.#offset) return this.#offsetTerm;
    return this.#entries[index - this.#offset - 1]?.term;
  }

  /** Whether the log has an entry of this term at this index. */
  matches(index: number, term: number): boolean {
    return this.termAt(index) === term;
  }

  /**
   * Returns entries starting at `from`, up to `bytesMax` in total. The first is returned even if it
   * is larger.
   */
  slice(from: number, bytesMax: number, through: number = this.lastIndex): Entry[] {
    assert(from > this.#offset, `Entry ${from} is compacted; the log begins at ${this.firstIndex}`);
    const start = from - this.#offset - 1;
    const limit = through - this.#offset;
    let end = start;
    for (let bytes = 0; end < limit; end++) {
      bytes += entryBytes(this.#entries[end]);
      if (bytes > bytesMax && end > start) break;
    }
    return this.#entries.slice(start, end);
  }

  /** The total size of the entries in (`after`, `through`]. */
  bytesBetween(after: number, through: number): number {
    let bytes = 0;
    for (let i = after; i < through; i++) bytes += entryBytes(this.#entries[i - this.#offset]);
    return bytes;
  }

  /**
   * Returns the lowest index such that the entries after it, up to `through`, fit in `bytesMax`.
   * Returns 0 if all retained entries fit.
   */
  indexBefore(through: number, bytesMax: number): number {
    let bytes = 0;
    for (let index = through; index > this.#offset; index--) {
      bytes += entryBytes(this.#entries[index - this.#offset - 1]);
      if (bytes > bytesMax) return index;
    }
    return 0;
  }

  /** Appends one entry. */
  push(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, `Entry ${entry.index} leaves a gap in the log`);
    this.#entries.push(entry);
  }

  /**
   * Merges a leader's entries, whose predecessor is known to match. The log is truncated only at a
   * conflicting entry (Raft §5.3), so a delayed append cannot remove entries that a later one
   * added.
   *
   * @returns Whether existing entries were replaced.
   */
  merge(entries: readonly Entry[]): boolean {
    let known = 0;
    while (known < entries.length && this.matches(entries[known].index, entries[known].term)) {
      known++;
    }
    if (known === entries.length) return false;
    const conflict = entries[known].index;
    const replaces = conflict <= this.lastIndex;
    if (replaces) this.#truncateFrom(conflict);
    for (; known < entries.length; known++) this.push(entries[known]);
    return replaces;
  }

  #truncateFrom(index: number): void {
    assert(
      index > this.#commit,
      `Cannot replace entry ${index}: the log is committed through ${this.#commit}`,
    );
    this.#entries.length = index - this.#offset - 1;
    // From `index` on, neither storage nor the write in progress matches this log any more.
    this.#stable = Math.min(this.#stable, index - 1);
    this.#submitted = Math.min(this.#submitted, index - 1);
  }

  /** Raises the commit index; never lowers it. */
  commitTo(index: number): void {
    if (index <= this.#commit) return;
    assert(
      index <= this.lastIndex,
      `Entry ${index} is committed but this log ends at ${this.lastIndex}: it has lost entries`,
    );
    for (let at = this.#commit + 1; at <= index; at++) {
      const { kind } = this.#entries[at - this.#offset - 1];
      if (kind === EntryKind.Configuration) this.#unsettled = at;
    }
    this.#commit = index;
  }

  /**
   * Finds the highest index, at most `index`, at which this log could match another log that has
   * `term` at `index`. Terms never decrease along a log, so every entry with a higher term can be
   * skipped (fast backtracking, Raft §5.3). The returned term is 0 if that entry is compacted.
   */
  lastPossibleMatch(index: number, term: number): { index: number; term: number } {
    for (let i = Math.min(index, this.lastIndex); i > 0; i--) {
      const here = this.termAt(i);
      if (here === undefined) return { index: i, term: 0 };
      if (here <= term) return { index: i, term: here };
    }
    return { index: 0, term: 0 };
  }

  /** Whether a configuration entry is committed but not yet applied. */
  hasUnappliedConfiguration(): boolean {
    for (let index = this.#applied + 1; index <= this.#commit; index++) {
      if (this.#entries[index - this.#offset - 1].kind === EntryKind.Configuration) return true;
    }
    return false;
  }

  /** The last command entry, unless it is compacted. */
  lastCommand(): Entry | undefined {
    return this.#entries.findLast(({ kind }) => kind === EntryKind.Command);
  }

  /** Returns the entries not yet submitted to storage, and marks them as submitted. */
  takeUnwritten(): Entry[] {
    const entries = this.#entries.slice(this.#submitted - this.#offset);
    this.#submitted = this.lastIndex;
    return entries;
  }

  /**
   * Records that the write containing the last {@linkcode takeUnwritten} result is durable.
   *
   * Safety: `stable` advances to `submitted`, not to the write's last index. If entries were
   * replaced during the write, truncation lowered `submitted`, so they do not count as durable.
   * That holds even if identical entries have arrived again since (the ABA problem): they count
   * only after the next write.
   *
   * @param snapshot The snapshot in that write, if any.
   * @param commit The commit index in that write, or 0.
   */
  confirmWritten(snapshot: SnapshotMeta | null, commit = 0): void {
    this.#durableCommit = Math.max(this.#durableCommit, commit, snapshot?.index ?? 0);
    assert(this.#submitted <= this.lastIndex, "Replaced entries must not count as durable");
    this.#stable = this.#submitted;
    if (snapshot !== null && snapshot === this.#pendingSnapshot) this.#pendingSnapshot = null;
  }

  /** Returns the next committed, durable entries for the state machine, up to `bytesMax`. */
  takeCommitted(bytesMax: number): Entry[] {
    if (!this.hasCommitted) return [];
    const through = Math.min(this.settledCommit, this.#stable);
    const entries = this.slice(this.#applying + 1, bytesMax, through);
    this.#applying += entries.length;
    return entries;
  }

  /** Records that the state machine has applied all entries through `index`. */
  appliedTo(index: number): void {
    assert(
      index <= this.#applying,
      `Entry ${index} was applied before takeCommitted() returned it`,
    );
    if (index > this.#applied) this.#applied = index;
  }

  /** Replaces the whole log with a snapshot from the leader. */
  restore(snapshot: SnapshotMeta): void {
    assert(snapshot.index > this.#commit, "A snapshot must be ahead of the commit index");
    this.#entries = [];
    this.#offset = snapshot.index;
    this.#offsetTerm = snapshot.term;
    this.#commit = this.#applying = this.#applied = snapshot.index;
    this.#stable = this.#submitted = snapshot.index;
    this.#pendingSnapshot = snapshot;
  }

  /** Discards entries through `index`, which must be applied and covered by a durable snapshot. */
  compact(index: number): void {
    if (index <= this.#offset) return;
    assert(index <= this.#applied, `Entry ${index} cannot be compacted before it is applied`);
    this.#offsetTerm = this.termAt(index)!;
    this.#entries.splice(0, index - this.#offset);
    this.#offset = index;
  }
}
