/**
 * The part of the durable log that storage adapters share. An adapter implements `Medium`, and
 * `FrameLogStore` builds a `LogStore` on it. `replay.ts` recovers the log from its records.
 */
import { messageOf } from "../../base/error_message.ts";
import { assert } from "../../base/assert.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { EMPTY_HARD_STATE, type HardState } from "../../core/raft/hard_state.ts";
import type { Segment, SegmentRef, SnapshotManifest } from "../../core/raft/snapshot.ts";
import { StorageError, StorageFailedError, StorageTakenError } from "../errors.ts";
import type { LogBatch, LogStore, RecoveredLog, StoredSnapshot } from "../log_store.ts";
import { writeBatchRecord } from "./batch_record.ts";
import { beginFrame, CHAIN_ORIGIN, endFrame } from "./frame.ts";
import { LogShape } from "./log_shape.ts";
import type { Medium, Watermark } from "./medium.ts";
import {
  corruptionError,
  encodeManifest,
  encodeMeta,
  encodeSegment,
  isSegmentName,
  MANIFEST,
  META,
  mismatchError,
  segmentName,
} from "./object_record.ts";
import { readStoredLog, readStoredSegment } from "./stored_log.ts";

type State = "new" | "open" | "failed" | "closed";

/** The initial capacity of the batch buffer, which grows as needed. */
const WRITER_BYTES = 64 * 1024;

/**
 * A {@linkcode LogStore} on any {@linkcode Medium}. Each batch is one atomic, checksummed record,
 * and replaying the records yields the log.
 *
 * - A record replaces all earlier entries from its first index on, so truncation needs no write.
 * - Every record holds the hard state, so compaction only deletes records.
 * - A snapshot is a manifest and its segments. Writing the manifest commits it.
 *
 * @example Wrap a medium
 * ```ts
 * import { FrameLogStore, type Medium } from "@kvorum/kvorum/storage";
 *
 * const closed = { description: "nowhere", close: () => Promise.resolve() } as Medium;
 * const error = await new FrameLogStore(closed).open().then(() => null, (reason) => reason);
 * console.log(error); // a medium must also implement lock() and the other methods
 * ```
 */
export class FrameLogStore implements LogStore {
  readonly #medium: Medium;
  readonly #writer = new ByteWriter(WRITER_BYTES);
  #state: State = "new";
  #failure: unknown = null;
  #shape = new LogShape();
  #hardState: HardState = EMPTY_HARD_STATE;
  #incarnation = 0;
  #snapshotIndex = 0;
  /** The newest durable frame of the frame log. */
  #newest = CHAIN_ORIGIN;
  /** The newest frame that the watermark names; ahead of `#newest` while an append completes. */
  #markedSequence = 0;
  #segmentNames = new Set<string>();
  #appending: Promise<void> | null = null;
  #maintaining: Promise<void> | null = null;
  #checking: Promise<void> | null = null;
  #defragmenting: Promise<void> | null = null;
  #closing: Promise<void> | null = null;

  /**
   * Creates a store. Call `open` before anything else.
   *
   * @param medium An unlocked medium, which the store then owns and closes.
   */
  constructor(medium: Medium) {
    this.#medium = medium;
  }

  async open(incarnationMin = 1): Promise<RecoveredLog> {
    assert(this.#state === "new", "LogStore.open() must be called first, and only once");
    try {
      await this.#medium.lock();
      const recovered = await this.#recover(incarnationMin);
      this.#state = "open";
      return recovered;
    } catch (error) {
      this.#state = "closed";
      await this.#medium.close();
      throw error;
    }
  }

  async #recover(incarnationMin: number): Promise<RecoveredLog> {
    const medium = this.#medium;
    const { meta, manifest, log, ...contents } = await readStoredLog(medium);
    if (contents.corruption !== null) throw contents.corruption;
    const strays = await this.#findSegments(manifest);

    await medium.startWriting();
    // Before any write, because they may be what has filled the disk.
    for (const name of strays) await medium.removeObject(name);
    const incarnation = Math.max((meta?.incarnation ?? 0) + 1, incarnationMin);
    const identity = meta?.identity ?? null;
    await medium.writeObject(META, encodeMeta({ incarnation, identity }));

    this.#newest = contents.frames.at(-1) ?? CHAIN_ORIGIN;
    this.#incarnation = incarnation;
    this.#shape = log.shape;
    this.#hardState = log.hardState;
    this.#snapshotIndex = manifest?.index ?? 0;
    await medium.watermark?.write(this.#watermark());
    const notes = [...contents.notes, ...log.notes];
    if (strays.length > 0) {
      notes.push(`Removed ${strays.length} segments of an incomplete snapshot`);
    }
    return {
      incarnation,
      identity,
      hardState: log.hardState,
      snapshot: manifest === null ? null : this.#storedSnapshot(manifest),
      entries: log.entries,
      notes,
    };
  }

  /** Checks that all of the snapshot's segments exist. Returns the names of unreferenced ones. */
  async #findSegments(manifest: SnapshotManifest | null): Promise<string[]> {
    const names = (await this.#medium.objectNames()).filter(isSegmentName);
    const stored = new Set(names);
    for (const { id } of manifest?.segments ?? []) {
      const name = segmentName(id);
      if (!stored.has(name)) {
        throw mismatchError(`${this.#medium.description}: "${name}" is missing`);
      }
      this.#segmentNames.add(name);
    }
    return names.filter((name) => !this.#segmentNames.has(name));
  }

  #storedSnapshot(manifest: SnapshotManifest): StoredSnapshot {
    const refs = new Map(manifest.segments.map((segment) => [segment.id, segment]));
    return {
      manifest,
      readSegment: (id) => {
        const ref = refs.get(id);
        if (ref === undefined) {
          return Promise.reject(new TypeError(`Cannot read segment "${id}": not in the manifest`));
        }
        return this.#readSegment(ref);
      },
    };
  }

  async #readSegment(ref: SegmentRef): Promise<Uint8Array> {
    this.#assertUsable();
    const bytes = await readStoredSegment(this.#medium, ref);
    if (bytes !== null) return bytes;
    const name = segmentName(ref.id);
    if (!this.#segmentNames.has(name)) {
      throw new StorageError(`Cannot read "${name}": a newer snapshot has replaced it`);
    }
    throw corruptionError(`${this.#medium.description}: "${name}" is missing`);
  }

  async append(batch: LogBatch): Promise<void> {
    this.#assertUsable();
    assert(this.#appending === null, "LogStore.append() was called while another is in progress");
    const { hardState, entries } = batch;
    if (hardState === null && entries.length === 0) return;
    const { start, next } = this.#shape;
    const first = entries.length === 0 ? next : entries[0].index;
    assert(this.#shape.mayAppendAt(first), `Cannot append at index ${first}`);
    const sequence = this.#newest.sequence + 1;
    const writer = this.#writer;
    beginFrame(writer);
    writeBatchRecord(writer, { start, hardState: hardState ?? this.#hardState, first, entries });
    const checksum = endFrame(writer, sequence, this.#newest.checksum, this.#medium.crc32);
    this.#appending = this.#write(() => this.#appendFrame(sequence, writer.view()));
    try {
      await this.#appending;
    } finally {
      this.#appending = null;
    }
    // Safety: only now may the previous frame be removed; until here it held the latest durable
    // hard state.
    this.#newest = { sequence, checksum };
    if (hardState !== null) this.#hardState = hardState;
    this.#shape.append(sequence, start, first, entries);
  }

  #appendFrame(sequence: number, frame: Uint8Array): Promise<void> {
    const { watermark } = this.#medium;
    const appending = this.#medium.appendFrame(sequence, frame);
    if (watermark === undefined) return appending;
    return appending.then(() => {
      this.#markedSequence = sequence;
      return watermark.write(this.#watermark());
    });
  }

  /** Writes an object that a peer or client may rely on, and then the watermark. */
  #publishObject(name: string, bytes: Uint8Array, snapshotIndex: number): Promise<void> {
    const { watermark } = this.#medium;
    const writing = this.#medium.writeObject(name, bytes);
    if (watermark === undefined) return writing;
    return writing.then(() => {
      this.#snapshotIndex = snapshotIndex;
      return watermark.write(this.#watermark());
    });
  }

  /** Safety: it names only what is durable, or a power loss would look like corruption. */
  #watermark(): Watermark {
    return {
      incarnation: this.#incarnation,
      sequence: Math.max(this.#newest.sequence, this.#markedSequence),
      snapshotIndex: this.#snapshotIndex,
    };
  }

  saveIdentity(identity: Uint8Array): Promise<void> {
    const meta = encodeMeta({ incarnation: this.#incarnation, identity });
    return this.#maintain(() =>
      this.#write(() => this.#publishObject(META, meta, this.#snapshotIndex))
    );
  }

  saveSnapshot(
    manifest: SnapshotManifest,
    segments: Iterable<Segment> | AsyncIterable<Segment>,
  ): Promise<void> {
    return this.#maintain(async () => {
      assert(
        manifest.index >= this.#snapshotIndex,
        "LogStore.saveSnapshot() was given an older snapshot",
      );
      const wanted = new Set(manifest.segments.map((segment) => segmentName(segment.id)));
      await this.#writeSegments(wanted, segments);
      await this.#write(() =>
        this.#publishObject(MANIFEST, encodeManifest(manifest), manifest.index)
      );
      this.#snapshotIndex = manifest.index;
      this.#shape.dropIfContradicts(manifest.index, manifest.term);
      for (const name of this.#segmentNames) {
        if (wanted.has(name)) continue;
        await this.#write(() => this.#medium.removeObject(name));
        this.#segmentNames.delete(name);
      }
      await this.#dropUnneededFrames();
    });
  }

  /** Writes all `wanted` segments. They are durable before the manifest names them. */
  async #writeSegments(
    wanted: Set<string>,
    segments: Iterable<Segment> | AsyncIterable<Segment>,
  ): Promise<void> {
    const medium = this.#medium;
    // Only a medium that stages objects is done with the bytes after each call.
    const writer = medium.stageObject && new ByteWriter();
    for await (const segment of segments) {
      const name = segmentName(segment.id);
      if (!wanted.has(name) || this.#segmentNames.has(name)) continue;
      const bytes = encodeSegment(name, segment.bytes, medium.crc32, writer);
      await this.#write(() => medium.stageObject?.(name, bytes) ?? medium.writeObject(name, bytes));
      this.#segmentNames.add(name);
    }
    for (const name of wanted) {
      if (this.#segmentNames.has(name)) continue;
      throw new TypeError(`Cannot save a snapshot: "${name}" is neither given nor stored`);
    }
  }

  compact(throughIndex: number): Promise<void> {
    return this.#maintain(() => {
      assert(
        throughIndex <= this.#snapshotIndex,
        "LogStore.compact() must not go past the newest snapshot",
      );
      this.#shape.forgetBefore(throughIndex + 1);
      return this.#dropUnneededFrames();
    });
  }

  /** Safety: the newest frame always stays, because it has the hard state. */
  #dropUnneededFrames(): Promise<void> {
    const oldest = this.#shape.oldestFrame() ?? this.#newest.sequence;
    return this.#write(() => this.#medium.dropFrames(oldest));
  }

  /** Runs a write other than an append. Only one may run at a time. */
  async #maintain(work: () => Promise<void>): Promise<void> {
    this.#assertUsable();
    assert(
      this.#maintaining === null,
      "LogStore cannot run two snapshots or compactions at once",
    );
    this.#maintaining = work();
    try {
      await this.#maintaining;
    } finally {
      this.#maintaining = null;
    }
  }

  /** Makes one write to the medium. A failure is permanent for this store. */
  async #write(call: () => Promise<void>): Promise<void> {
    this.#assertUsable();
    try {
      await call();
    } catch (error) {
      if (this.#state !== "failed") {
        this.#state = "failed";
        this.#failure = error;
      }
      throw this.#failedError();
    }
  }

  #assertUsable(): void {
    if (this.#state === "failed") throw this.#failedError();
    if (this.#state === "closed") throw new StorageError(`${this.#medium.description} is closed`);
    assert(this.#state === "open", "LogStore is used before it was opened");
  }

  #failedError(): StorageFailedError {
    const cause = this.#failure;
    if (cause instanceof StorageTakenError) return cause;
    const reason = messageOf(cause);
    return new StorageFailedError(
      `Storage ${this.#medium.description} failed: ${reason}. The member has stopped, and did ` +
        "not acknowledge the failed write. Fix the cause and restart it",
      { cause },
    );
  }

  checkOwnership(): Promise<void> | null {
    this.#assertUsable();
    const check = this.#medium.checkOwnership();
    return check === null ? null : this.#checking = this.#write(() => check);
  }

  async defragment(): Promise<void> {
    this.#assertUsable();
    this.#defragmenting ??= this.#medium.defragment?.().finally(() => this.#defragmenting = null) ??
      null;
    await this.#defragmenting;
  }

  byteLength(): number {
    return this.#medium.byteLength();
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    const isHeld = this.#state !== "closed";
    this.#state = "closed";
    await Promise.allSettled([
      this.#appending,
      this.#maintaining,
      this.#checking,
      this.#defragmenting,
    ]);
    if (isHeld) await this.#medium.close();
  }
}
