import { ByteReader } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { crc32 } from "../../base/crc32.ts";
import { StorageCorruptedError } from "../errors.ts";
import type { Watermark, WatermarkStore } from "../frame_log/medium.ts";
import { decodeObject, encodeObject } from "../frame_log/object_record.ts";
import type { FileSystem, OpenFile } from "./file_system.ts";

/** The file's name inside the directory of a file log. */
export const WATERMARK = "watermark";
/** A power loss leaves a watermark that is at most this much older than the log. */
const SYNC_DELAY_MS = 200;

/** When a {@linkcode WatermarkFile} is synced. */
interface WatermarkFileOptions {
  /**
   * Syncs before each write, to flush the drive's cache for a medium that does not do so itself.
   */
  readonly flushesDrive?: boolean;
}

/**
 * A watermark in a file of its own: one record, overwritten in place.
 *
 * Why it is synced in the background: a second fsync per batch would double write latency, and an
 * older watermark is still a valid lower bound. The page cache keeps the newest one when the
 * process is killed.
 */
export class WatermarkFile implements WatermarkStore {
  readonly description: string;
  readonly #fs: FileSystem;
  readonly #name: string;
  readonly #flushesDrive: boolean;
  /** Reused, because every batch writes a watermark. */
  readonly #writer = new ByteWriter();
  #exists = false;
  #file: OpenFile | null = null;
  #timer: ReturnType<typeof setTimeout> | null = null;
  /** The newest sync. It never rejects: its error is in `#failure`. */
  #syncing: Promise<void> = Promise.resolve();
  #failure: { readonly error: unknown } | null = null;

  constructor(
    fs: FileSystem,
    name: string = WATERMARK,
    { flushesDrive = false }: WatermarkFileOptions = {},
  ) {
    this.description = `${fs.description}/${name}`;
    this.#fs = fs;
    this.#name = name;
    this.#flushesDrive = flushesDrive;
  }

  async read(): Promise<Watermark | "unreadable" | null> {
    const bytes = await this.#fs.read(this.#name);
    this.#exists = bytes !== null;
    if (bytes === null || bytes.length === 0) return null;
    try {
      const reader = new ByteReader(decodeObject(WATERMARK, bytes, this.description));
      const next = () => Number(reader.uint64());
      return { incarnation: next(), sequence: next(), snapshotIndex: next() };
    } catch (error) {
      if (error instanceof StorageCorruptedError) return "unreadable";
      throw error;
    }
  }

  async write(watermark: Watermark): Promise<void> {
    const file = this.#file;
    if (file === null) return await this.#writeFirst(encode(watermark, new ByteWriter()));
    // Safety: before the write, or the watermark could reach the disk ahead of the log.
    if (this.#flushesDrive) await this.#sync(file);
    if (this.#failure !== null) throw this.#failure.error;
    const writing = file.write(encode(watermark, this.#writer), 0);
    if (writing !== undefined) await writing;
    this.#timer ??= setTimeout(() => {
      this.#timer = null;
      this.#sync(file);
    }, SYNC_DELAY_MS);
  }

  async #writeFirst(bytes: Uint8Array): Promise<void> {
    const file = await (this.#exists ? this.#fs.open(this.#name) : this.#fs.create(this.#name));
    this.#file = file;
    if (this.#flushesDrive) await file.sync();
    await file.write(bytes, 0);
    await file.sync();
    if (!this.#exists) await this.#fs.syncDirectory();
  }

  #sync(file: OpenFile): Promise<void> {
    return this.#syncing = this.#syncing.then(() => file.sync()).catch((error) => {
      this.#failure ??= { error };
    });
  }

  /** Closes the file. The operating system writes back the last change. */
  async close(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    await this.#syncing;
    this.#file?.close();
    this.#file = null;
  }
}

function encode(
  { incarnation, sequence, snapshotIndex }: Watermark,
  writer: ByteWriter,
): Uint8Array {
  const writePayload = () => {
    for (const value of [incarnation, sequence, snapshotIndex]) writer.uint64(BigInt(value));
  };
  return encodeObject(WATERMARK, writePayload, crc32, writer);
}
