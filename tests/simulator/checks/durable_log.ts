import { ByteReader } from "../../../src/base/byte_reader.ts";
import { decodeStamp } from "../../../src/proto/command.ts";
import { type Entry, entryBytes, EntryKind } from "../../../src/core/raft/entry.ts";
import { EMPTY_HARD_STATE, type HardState } from "../../../src/core/raft/hard_state.ts";
import type { SnapshotManifest } from "../../../src/core/raft/snapshot.ts";
import type { LogBatch, RecoveredLog } from "../../../src/storage/log_store.ts";
import { matchesExpected } from "../model/responses.ts";
import type { Verdict } from "../verdict.ts";
import type { LogTree } from "./log_tree.ts";

/**
 * A model of what one member's storage has acknowledged as durable, across restarts. Recovery must
 * return exactly this, and other checks compare the member's messages with it.
 */
export class DurableLog {
  hardState: HardState = EMPTY_HARD_STATE;
  /** The lease clock's last stamp in the entries of the latest recovery, or 0 if they had none. */
  recoveredStampMs = 0;
  readonly #memberName: string;
  readonly #verdict: Verdict;
  readonly #tree: LogTree;
  /** The index just before the first entry. */
  #offset = 0;
  /** The terms of the entries from `#offset` on. The first may be unknown. */
  #terms: (number | null)[] = [0];
  /** The size of the last entry that was written at each index. */
  readonly #entryBytes: number[] = [];
  /** The batch being written. */
  #pending: LogBatch | null = null;
  #isSaving = false;
  /**
   * Entries through this index were compacted before a later durable write, and must not be
   * recovered.
   */
  #goneIndex = 0;
  #startOfPending = 0;
  /** The index of the latest durable snapshot. */
  #snapshotIndex = 0;
  #manifest: SnapshotManifest | null = null;
  /** The incarnation reported by the last open. */
  #incarnation = 0;
  #identity: Uint8Array | null = null;
  /** The maximum size of a log file. Compaction removes only whole files. */
  #fileBytes: number;

  /** @param fileBytes The size of a log file. A larger batch gets its own. */
  constructor(memberName: string, tree: LogTree, verdict: Verdict, fileBytes: number) {
    this.#memberName = memberName;
    this.#tree = tree;
    this.#verdict = verdict;
    this.#fileBytes = fileBytes;
  }

  /** The index just before the first entry that is kept. */
  get offset(): number {
    return this.#offset;
  }

  /** The index of the last durable entry. */
  get lastIndex(): number {
    return this.#offset + this.#terms.length - 1;
  }

  /** The index of the newest durable snapshot. */
  get snapshotIndex(): number {
    return this.#snapshotIndex;
  }

  /** The term of the durable entry at `index`; null if it is not known, undefined if not there. */
  termAt(index: number): number | null | undefined {
    return this.#terms[index - this.#offset];
  }

  /** The size of the entries after one index, through another. */
  bytesBetween(after: number, through: number): number {
    return this.#entryBytes.slice(after + 1, through + 1).reduce((sum, bytes) => sum + bytes, 0);
  }

  /** The latest durable snapshot, or null. */
  get manifest(): SnapshotManifest | null {
    return this.#manifest;
  }

  /** Checks the state that storage recovered. */
  recovered({ hardState, snapshot, entries, incarnation, identity }: RecoveredLog): void {
    const command = entries.findLast(({ kind }) => kind === EntryKind.Command);
    this.recoveredStampMs = command ? decodeStamp(new ByteReader(command.data)) : 0;
    this.#checkHardState(hardState);
    if (incarnation <= this.#incarnation) this.#lost(`its start count: it reuses ${incarnation}`);
    this.#incarnation = incarnation;
    if (this.#identity !== null && !matchesExpected(identity, this.#identity)) {
      this.#lost("identity");
    }
    this.#checkLeftovers(entries);
    const pendingFrom = this.#pending?.entries[0]?.index ?? Infinity;
    const snapshotIndex = snapshot?.manifest.index ?? 0;
    if (snapshotIndex < this.#snapshotIndex) {
      this.#lost(
        `the snapshot at ${this.#snapshotIndex}; it recovered the one at ${snapshotIndex}`,
      );
    }
    const manifest = snapshot?.manifest ?? null;
    if (snapshotIndex === this.#snapshotIndex && !matchesExpected(manifest, this.#manifest)) {
      this.#lost(`data of the snapshot at ${snapshotIndex}`);
    }
    this.#manifest = manifest;
    const recoveredFirst = entries[0]?.index ?? Infinity;
    for (let index = this.#offset + 1; index <= this.lastIndex; index++) {
      if (index <= snapshotIndex || index >= pendingFrom) continue;
      const term = entries[index - recoveredFirst]?.term;
      if (term !== this.termAt(index)) {
        // A snapshot that conflicts with the log replaces all of it, including later entries.
        if (this.#isSaving && snapshotIndex > this.#snapshotIndex) break;
        this.#lost(`entry ${index} of term ${this.termAt(index)}; it recovered ${term}`);
        break;
      }
    }
    this.#reset(snapshot?.manifest ?? { index: 0, term: 0 }, entries);
    this.hardState = hardState;
    this.#pending = null;
    this.#isSaving = false;
    this.#snapshotIndex = snapshotIndex;
  }

  #reset(snapshot: { index: number; term: number }, entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) {
      this.#offset = snapshot.index;
      this.#terms = [snapshot.term];
      return;
    }
    this.#offset = first.index - 1;
    this.#terms = [
      this.#offset === snapshot.index ? snapshot.term : this.#offset === 0 ? 0 : null,
      ...entries.map(({ term }) => term),
    ];
    for (const entry of entries) {
      this.#tree.add(this.#memberName, entry, this.termAt(entry.index - 1)!);
    }
  }

  #checkHardState(found: HardState): void {
    const { hardState } = this;
    if (matchesExpected(found, hardState) || matchesExpected(found, this.#pending?.hardState)) {
      return;
    }
    const [kept, recovered] = [hardState, found].map(({ term, vote, commit }) =>
      `term ${term}, vote ${vote} and commit ${commit}`
    );
    this.#lost(`${kept}; it recovered ${recovered}`);
  }

  /** Compacted entries may be recovered only if they share a file with retained ones. */
  #checkLeftovers(entries: readonly Entry[]): void {
    const last = entries.at(-1)?.index ?? 0;
    const lastGiven = this.#pending?.entries.at(-1)?.index ?? 0;
    if (last > Math.max(this.lastIndex, lastGiven)) {
      this.#verdict.report(
        "durability",
        `${this.#memberName} recovers entry ${last}, which is gone`,
      );
    }
    const [first] = entries;
    if (first !== undefined && first.index <= this.#goneIndex) {
      this.#verdict.report(
        "durability",
        `${this.#memberName} recovers entry ${first.index}, which was compacted`,
      );
    }
    let leftBytes = 0;
    for (const { index, data } of entries) if (index <= this.#offset) leftBytes += data.length;
    if (leftBytes <= this.#fileBytes) return;
    this.#verdict.report(
      "durability",
      `${this.#memberName} has kept ${leftBytes} bytes of compacted entries`,
    );
  }

  #lost(what: string): void {
    this.#verdict.report("durability", `${this.#memberName} has lost ${what}`);
  }

  /** Storage accepted a write after an earlier one failed. */
  acceptedAfterFailure(): void {
    this.#verdict.report(
      "durability",
      `${this.#memberName} accepts a write after its disk has failed`,
    );
  }

  /** A batch is being written. */
  appending(batch: LogBatch): void {
    this.#pending = batch;
    for (const entry of batch.entries) this.#entryBytes[entry.index] = entryBytes(entry);
    this.#startOfPending = this.#offset;
    let batchBytes = 0;
    for (const { data } of batch.entries) batchBytes += data.length;
    this.#fileBytes = Math.max(this.#fileBytes, batchBytes);
  }

  /** The batch has become durable. */
  appended({ hardState, entries }: LogBatch): void {
    this.#pending = null;
    this.#goneIndex = this.#startOfPending;
    if (hardState !== null) {
      const old = this.hardState;
      if (hardState.term < old.term) {
        this.#verdict.report("terms", `${this.#memberName} goes back to term ${hardState.term}`);
      }
      if (hardState.term === old.term && old.vote !== 0n && hardState.vote !== old.vote) {
        this.#verdict.report("one vote", `${this.#memberName} votes twice in term ${old.term}`);
      }
      this.hardState = hardState;
    }
    const first = entries[0];
    if (first === undefined) return;
    if (first.index > this.lastIndex + 1) {
      this.#verdict.report(
        "durability",
        `${this.#memberName} leaves a gap before entry ${first.index}`,
      );
      return;
    }
    if (first.index <= this.lastIndex) this.#verdict.reach("a log is truncated");
    if (first.index <= this.#offset) this.#offset = first.index - 1, this.#terms = [null];
    this.#terms.length = first.index - this.#offset;
    for (const entry of entries) {
      this.#tree.add(this.#memberName, entry, this.#terms[this.#terms.length - 1]);
      this.#terms.push(entry.term);
    }
  }

  /** The storage identity has become durable. */
  identified(identity: Uint8Array): void {
    this.#identity = identity;
  }

  get isSaving(): boolean {
    return this.#isSaving;
  }

  /** A snapshot is being written. */
  saving(): void {
    this.#isSaving = true;
  }

  /** The snapshot has become durable. */
  saved(snapshot: SnapshotManifest): void {
    this.#isSaving = false;
    this.#manifest = snapshot;
    this.#snapshotIndex = snapshot.index;
    if (this.termAt(snapshot.index) !== snapshot.term) this.#reset(snapshot, []);
  }

  /** Entries through `index` were compacted. */
  compacted(index: number): void {
    const count = Math.min(index, this.lastIndex) - this.#offset;
    if (count <= 0) return;
    this.#terms.splice(0, count);
    this.#offset += count;
  }
}
