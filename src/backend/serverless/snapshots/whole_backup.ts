import { type ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import type { Clock } from "../../../base/clock.ts";
import { toHex } from "../../../base/hex.ts";
import { type Pacer, pacerOf } from "../../../base/pacer.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { ByteQueue } from "../../../core/state_machine/byte_queue.ts";
import { Machine } from "../../../core/state_machine/machine.ts";
import {
  FIELD_BYTES,
  readFileStart,
  readSegmentListing,
} from "../../../core/state_machine/snapshot_file.ts";
import { type BackupSource, chunksOf, unreadableBackup, verified } from "./backup_source.ts";

/** A backup in memory. */
export interface WholeBackup {
  readonly machine: Machine;
  /** The SHA-256 at the end of the file, in hexadecimal. */
  readonly digest: string;
}

/**
 * Reads a backup into memory, and lets other tasks run meanwhile.
 * @throws {StoreDataError} if it is corrupt or needs a newer release
 */
export async function readWholeBackup(backup: BackupSource, clock: Clock): Promise<WholeBackup> {
  const pace = pacerOf(clock);
  const file = new BackupReader(verified(chunksOf(backup)), pace);
  const { headerBytes } = await file.read(FIELD_BYTES, readFileStart);
  const header = await file.copy(headerBytes);
  const sizes: number[] = [];
  for (let left = await file.read(FIELD_BYTES, (reader) => reader.varint()); left > 0; left--) {
    sizes.push((await file.read(FIELD_BYTES, readSegmentListing)).byteLength);
  }
  const segments: { readonly bytes: Uint8Array }[] = [];
  for (const byteLength of sizes) segments.push({ bytes: await file.copy(byteLength) });
  const digest = await file.read(Infinity, readDigest);
  try {
    const machine = new Machine();
    for (const steps = machine.readInSteps(header, segments);; await pace()) {
      const step = steps.next();
      if (step.done !== true) continue;
      step.value();
      return { machine, digest };
    }
  } catch (cause) {
    throw unreadableBackup(cause);
  }
}

/** Skips the padding at the end of a file. */
function readDigest(reader: ByteReader): string {
  if (reader.remaining < SHA256_BYTES) throw new MalformedBytesError("the file is truncated");
  return toHex(reader.raw(reader.remaining).subarray(-SHA256_BYTES));
}

/** Reads a file part by part. One buffer for all of it would be copied whole as it grows. */
class BackupReader {
  readonly #chunks: AsyncIterator<Uint8Array, void>;
  readonly #pace: Pacer;
  readonly #queue = new ByteQueue();

  constructor(chunks: AsyncIterator<Uint8Array, void>, pace: Pacer) {
    this.#chunks = chunks;
    this.#pace = pace;
  }

  /** Calls `parse` once `byteCount` bytes have arrived, or the file has ended. */
  async read<T>(byteCount: number, parse: (reader: ByteReader) => T): Promise<T> {
    while (this.#queue.length < byteCount) {
      const chunk = await this.#next();
      if (chunk === null) break;
      this.#queue.push(chunk);
    }
    try {
      return this.#queue.read(parse)[0];
    } catch (cause) {
      // A wrong digest, which the end of the file reveals, explains the failure best.
      while (await this.#next() !== null);
      throw unreadableBackup(cause);
    }
  }

  /** Returns the next bytes, which the caller owns. */
  copy(byteCount: number): Promise<Uint8Array> {
    return this.read(byteCount, (reader) => reader.raw(byteCount).slice());
  }

  async #next(): Promise<Uint8Array | null> {
    await this.#pace();
    const { done, value } = await this.#chunks.next();
    return done === true ? null : value;
  }
}
