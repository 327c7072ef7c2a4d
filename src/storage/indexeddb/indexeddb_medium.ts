import { del, get, promisifyRequest, set, type UseStore } from "idb-keyval";
import { assert } from "../../base/assert.ts";
import { crc32 } from "../../base/crc32.ts";
import { frameBytes } from "../frame_log/frame.ts";
import type { FrameLogContents, Medium } from "../frame_log/medium.ts";
import { corruptionError } from "../frame_log/object_record.ts";
import { readFrames } from "../frame_log/read_frames.ts";
import { ObjectSizes } from "../frame_log/object_sizes.ts";
import { UnconfirmedError } from "../web/early_commit.ts";
import { WebLock } from "../web/web_lock.ts";
import { CachedWatermark } from "./cached_watermark.ts";
import { StrictStore } from "./strict_store.ts";

/** Frames read per transaction. */
const READ_FRAMES = 256;

interface FrameRef {
  readonly sequence: number;
  readonly byteLength: number;
}

/**
 * IndexedDB as a {@linkcode Medium}. One object store holds each frame under its sequence and each
 * object under its name; numbers sort before strings. A batch is a single key, because a
 * transaction with many keys is many times slower.
 */
export class IndexedDbMedium implements Medium {
  readonly description: string;
  readonly crc32 = (bytes: Uint8Array): number => crc32(bytes);
  readonly watermark: CachedWatermark;
  #notes: readonly string[] = [];
  readonly #databaseName: string;
  readonly #lock: WebLock;
  #open: StrictStore | null = null;
  #frames: FrameRef[] = [];
  #frameBytes = 0;
  readonly #objects = new ObjectSizes();

  constructor(databaseName: string) {
    this.description = `IndexedDB "${databaseName}"`;
    this.#databaseName = databaseName;
    this.watermark = new CachedWatermark(databaseName);
    this.#lock = new WebLock(`kvorum-indexeddb-${databaseName}`);
  }

  /**
   * Runs a transaction while this medium has the lock. Every transaction here is idempotent, so one
   * with an unknown outcome is repeated once.
   */
  readonly #use: UseStore = (mode, callback) => {
    const attempt = async () => {
      assert(this.#open !== null, "IndexedDbMedium is used before lock()");
      await this.checkOwnership();
      return await this.#open.use(mode, callback);
    };
    return attempt().catch((error) => {
      if (error.cause instanceof UnconfirmedError) return attempt();
      throw error;
    });
  };

  async lock(): Promise<void> {
    await this.#lock.lock(this.description);
    this.#open = await StrictStore.open(this.#databaseName, this.description);
    this.#notes = await this.watermark.open(this.#open.isNew);
    const names = await this.#use(
      "readonly",
      (store) => promisifyRequest(store.getAllKeys(IDBKeyRange.lowerBound(""))),
    );
    for (const name of names) this.#objects.set(String(name), 0);
  }

  async readObject(name: string): Promise<Uint8Array | null> {
    const bytes: unknown = await get(name, this.#use);
    if (bytes === undefined) return null;
    if (!(bytes instanceof Uint8Array)) throw corruptionError(`${this.description}: "${name}"`);
    this.#objects.set(name, bytes.length);
    return bytes;
  }

  objectNames(): Promise<readonly string[]> {
    return Promise.resolve(this.#objects.names);
  }

  async readLog(): Promise<FrameLogContents> {
    const contents = await readFrames(this.#storedFrames(), this);
    for (const { sequence, payload } of contents.frames) {
      this.#remember(sequence, frameBytes(payload.length));
    }
    return { ...contents, notes: this.#notes };
  }

  async *#storedFrames(): AsyncGenerator<unknown> {
    const from = (sequence: IDBValidKey) => IDBKeyRange.bound(sequence, Number.MAX_SAFE_INTEGER);
    const sequences = await this.#use(
      "readonly",
      (store) => promisifyRequest(store.getAllKeys(from(0))),
    );
    for (let at = 0; at < sequences.length; at += READ_FRAMES) {
      yield* await this.#use(
        "readonly",
        (store) => promisifyRequest(store.getAll(from(sequences[at]), READ_FRAMES)),
      );
    }
  }

  truncateCorruption(): Promise<void> {
    const from = (this.#frames.at(-1)?.sequence ?? -1) + 1;
    return this.#use("readwrite", (store) => {
      store.delete(IDBKeyRange.bound(from, Number.MAX_SAFE_INTEGER));
    });
  }

  startWriting(): Promise<void> {
    return Promise.resolve();
  }

  async appendFrame(sequence: number, frame: Uint8Array): Promise<void> {
    // Copied, because the browser would store a view's whole buffer.
    await set(sequence, frame.slice(), this.#use);
    this.#remember(sequence, frame.length);
  }

  #remember(sequence: number, byteLength: number): void {
    this.#frames.push({ sequence, byteLength });
    this.#frameBytes += byteLength;
  }

  async dropFrames(sequence: number): Promise<void> {
    let count = 0;
    while (count < this.#frames.length && this.#frames[count].sequence < sequence) count++;
    if (count === 0) return;
    await this.#use("readwrite", (store) => {
      store.delete(IDBKeyRange.bound(0, sequence, false, true));
    });
    for (const frame of this.#frames.splice(0, count)) this.#frameBytes -= frame.byteLength;
  }

  async writeObject(name: string, bytes: Uint8Array): Promise<void> {
    await set(name, bytes.slice(), this.#use);
    this.#objects.set(name, bytes.length);
  }

  async removeObject(name: string): Promise<void> {
    await del(name, this.#use);
    this.#objects.delete(name);
  }

  checkOwnership(): Promise<void> | null {
    return this.#lock.check(this.description);
  }

  byteLength(): number {
    return this.#frameBytes + this.#objects.sum;
  }

  async close(): Promise<void> {
    await this.watermark.close();
    this.#open?.close();
    this.#lock.unlock();
  }
}
