import { assert } from "../../base/assert.ts";
import type { Stoppable } from "../../base/clock.ts";
import { REQUEST_BYTES_LIMIT } from "../../base/limits.ts";
import { sleep } from "../../base/sleep.ts";
import * as db from "../../backend/serverless/database.ts";
import { readText, seal, writeText } from "../../backend/serverless/entry.ts";
import { LogFullError } from "../../backend/serverless/errors.ts";
import { type Bucket, type BucketContext, erasedError, mapConcurrently } from "./bucket.ts";
import { Mailbox } from "./mailbox.ts";
import { readRecord } from "./records.ts";
import { RetryingBucket } from "./retrying_bucket.ts";
import { Ring, type RingContext } from "./ring.ts";
import { AppendBackoff } from "./append_backoff.ts";

const SNAPSHOT = "snapshot";
const OBJECTS = "objects/";
/** A snapshot is due after this many entries at the most: 1 MiB at the least weight of an entry. */
const SNAPSHOT_ENTRIES_MAX = 410;
/** The size of a new ring. */
export const SLOT_COUNT = 1_024;
assert(SLOT_COUNT > 2 * SNAPSHOT_ENTRIES_MAX, "One snapshot may fail before the ring is full");
/** A read takes more slots at once the more entries it has found, up to this many. */
const SLOTS_AT_ONCE_MAX = 48;
/** A read returns what it has after this long, or with this many bytes, well before its timeout. */
const READ_MS_MAX = 1_000;
const READ_BYTES_MAX = 16_777_216;

type Log = Pick<db.LogTail, "entries" | "tip">;

/** A store in a bucket: a {@linkcode Ring} for the log, a {@linkcode Mailbox}, and snapshots. */
export class BucketDatabase implements db.SharedDatabase {
  readonly kind = "bucket";
  readonly localPath = null;
  readonly entryBytesMax = REQUEST_BYTES_LIMIT + 65_536;
  readonly hasCostlyReads = true;
  readonly keepsReplacedSnapshots = true;
  /** Twenty instances that race at a second per PUT need up to 12 s. */
  readonly writeTimeoutMs = 30_000;
  onWarning: (error: Error) => void = () => {};
  readonly #server: Pick<Bucket, "clockOffsetMs" | "isTransferring">;
  readonly #context: RingContext;
  readonly #slotCount: number;
  readonly #mailbox: Mailbox;
  readonly #backoff: AppendBackoff;
  #ring: Ring | null = null;
  /** Shared with the store's retries, because creation can outlast the timeout of a call. */
  #creation: Promise<Ring> | null = null;
  /**
   * Where the last read stopped, if that was before the tip. The next one then starts at full
   * width.
   */
  #resumeIndex = 0;
  /** The last entry that a snapshot is known to cover. Only such entries may be replaced. */
  #coveredIndex = 0;
  #isClosed = false;
  #hasWarned = false;

  /** @param slotCount The size of the ring, if this instance creates it. */
  constructor(context: BucketContext, slotCount = SLOT_COUNT) {
    this.#server = context.bucket;
    this.#context = { ...context, bucket: new RetryingBucket(context) };
    this.#slotCount = slotCount;
    this.#mailbox = new Mailbox(this.#context.bucket, context.clock);
    this.#backoff = new AppendBackoff(context.clock);
  }

  get clockOffsetMs(): number | undefined {
    return this.#server.clockOffsetMs;
  }

  get isTransferring(): boolean | undefined {
    return this.#server.isTransferring;
  }

  async read(index: number): Promise<db.LogTail> {
    const ring = await this.#openRing();
    const log = ring === null
      ? { entries: [], tip: db.EMPTY_TIP }
      : await this.#readLog(ring, index);
    if (log.entries.length > 0) this.#backoff.onLogMoved();
    return { ...log, mail: this.#mailbox.mail };
  }

  async #readLog(ring: Ring, from: number): Promise<Log> {
    const { clock } = this.#context;
    const endMs = clock.nowMs() + READ_MS_MAX;
    const entries: db.StoredEntry[] = [];
    let byteLength = 0;
    do {
      const length = from === this.#resumeIndex
        ? SLOTS_AT_ONCE_MAX
        : Math.min(SLOTS_AT_ONCE_MAX, Math.max(1, 3 * (entries.length - 1)));
      for (const slot of await ring.readFrom(from + entries.length, length)) {
        const index = from + entries.length;
        if (slot.index > index) return await this.#readAfterSnapshot(ring, index);
        if (slot.index < index) {
          if (slot.index !== ring.indexReplacedBy(index)) throw erasedError();
          const entryId = await ring.idOf(index - 1);
          if (entryId === null) return await this.#readAfterSnapshot(ring, index - 1);
          this.#resumeIndex = 0;
          return { entries, tip: { index: index - 1, entryId, version: null } };
        }
        entries.push({ index, bytes: slot.bytes });
        byteLength += slot.bytes.length;
      }
    } while (clock.nowMs() < endMs && byteLength < READ_BYTES_MAX);
    this.#resumeIndex = from + entries.length;
    return { entries, tip: null };
  }

  /** Continues a read that needed an entry which the ring no longer holds. */
  async #readAfterSnapshot(ring: Ring, missingIndex: number): Promise<Log> {
    await this.readSnapshot();
    if (this.#coveredIndex < missingIndex) throw erasedError();
    return await this.#readLog(ring, this.#coveredIndex + 1);
  }

  async append(append: db.Append): Promise<db.Appended | null> {
    const { clock } = this.#context;
    if (this.#backoff.mustWait) {
      // The store reads the log and calls again.
      await sleep(clock, this.#backoff.quietMs / 2);
      return null;
    }
    const ring = await this.#createRing();
    if (this.#backoff.mayHaveMail) this.#inBackground(this.#mailbox.refresh());
    const startedMs = clock.nowMs();
    const hasWon = await this.#write(ring, append);
    this.#backoff.onRaced(hasWon, startedMs);
    if (!hasWon) return null;
    this.#inBackground(this.#mailbox.remove(append.takenMail));
    return { tip: { index: append.after.index + 1, entryId: append.entryId, version: null } };
  }

  async #write(ring: Ring, { after, entryId, bytes }: db.Append): Promise<boolean> {
    if (await ring.idOf(after.index) !== after.entryId) return false;
    const index = after.index + 1;
    const replaced = ring.indexReplacedBy(index);
    const old = await ring.readCached(index, replaced);
    if (old.index !== replaced) return false;
    if (replaced > this.#coveredIndex) await this.readSnapshot();
    if (replaced > this.#coveredIndex) throw new LogFullError(ring.slotCount);
    // The next append then takes one round trip too.
    this.#inBackground(ring.readCached(index + 1, ring.indexReplacedBy(index + 1)));
    return await ring.replace(old, index, entryId, bytes);
  }

  async post(mail: db.Mail): Promise<void> {
    // An object is durable as soon as it can be read.
    if (mail.isBarrier) return;
    this.#backoff.onPosted();
    await this.#mailbox.post(mail);
  }

  /** Old entries stay until the ring replaces them. */
  trim(_index: number): Promise<void> {
    return this.#mailbox.removeAbandoned(this.#context.clock.wallMs() + (this.clockOffsetMs ?? 0));
  }

  /** A bucket sends no notifications. */
  subscribe(): Stoppable {
    return { stop(): void {} };
  }

  async readSnapshot(): Promise<db.SnapshotPointer | null> {
    const [{ pointer }] = await Promise.all([this.#readPointer(), this.#openRing()]);
    // The ring is complete before the first snapshot, but the two reads may have run in any order.
    if (pointer !== null && await this.#openRing() === null) throw erasedError();
    this.#coveredIndex = Math.max(this.#coveredIndex, pointer?.index ?? 0);
    return pointer;
  }

  async publishSnapshot({ generation, index, manifest }: db.SnapshotPointer): Promise<boolean> {
    await this.#createRing();
    const { pointer, etag } = await this.#readPointer();
    if ((pointer?.generation ?? 0) !== generation - 1) return false;
    const bytes = seal((writer) => {
      writer.varint(generation);
      writer.varint(index);
      writeText(writer, manifest);
    });
    return await this.#context.bucket.put(SNAPSHOT, bytes, etag) !== null;
  }

  async #readPointer(): Promise<{ pointer: db.SnapshotPointer | null; etag: string | null }> {
    const object = await this.#context.bucket.get(SNAPSHOT);
    const pointer = object && readRecord(SNAPSHOT, object.bytes, (reader) => ({
      generation: reader.varint(),
      index: reader.varint(),
      manifest: readText(reader),
    }));
    return { pointer, etag: object?.etag ?? null };
  }

  async putObject(name: string, bytes: Uint8Array): Promise<void> {
    await this.#context.bucket.put(OBJECTS + name, bytes);
  }

  getObjects(names: readonly string[]): Promise<(Uint8Array | null)[]> {
    const { bucket } = this.#context;
    return mapConcurrently(
      names,
      async (name) => (await bucket.get(OBJECTS + name))?.bytes ?? null,
    );
  }

  async listObjects(): Promise<string[]> {
    return (await this.#context.bucket.list(OBJECTS)).map(({ name }) => name);
  }

  async deleteObjects(names: readonly string[]): Promise<void> {
    await mapConcurrently(names, (name) => this.#context.bucket.delete(OBJECTS + name));
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#context.bucket.close();
    return Promise.resolve();
  }

  async #openRing(): Promise<Ring | null> {
    const ring = this.#ring ?? await Ring.open(this.#context);
    return this.#ring ??= ring;
  }

  async #createRing(): Promise<Ring> {
    if (this.#ring !== null) return this.#ring;
    this.#creation ??= Ring.create(this.#context, this.#slotCount)
      .finally(() => this.#creation = null);
    const ring = await this.#creation;
    return this.#ring ??= ring;
  }

  /** No write depends on such work. It warns once, because the store reports an outage itself. */
  #inBackground(work: Promise<unknown>): void {
    work.catch((cause) => {
      if (this.#isClosed || this.#hasWarned) return;
      this.#hasWarned = true;
      this.onWarning(new Error(`A background request to the bucket failed: ${cause}`, { cause }));
    });
  }
}
