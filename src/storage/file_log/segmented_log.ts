import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { StorageCorruptedError } from "../errors.ts";
import {
  CHAIN_ORIGIN,
  type ChainPoint,
  type Frame,
  FRAME_HEADER_BYTES,
  frameBytes,
  lastRun,
} from "../frame_log/frame.ts";
import type { FrameLogContents } from "../frame_log/medium.ts";
import { mismatchError } from "../frame_log/object_record.ts";
import { encodeFileHeader, FILE_HEADER_BYTES } from "./file_header.ts";
import type { FileInfo, FileSystem, OpenFile } from "./file_system.ts";
import { intactFrames, scanLogFile, type ScannedFile } from "./log_scan.ts";
import { SpareFile } from "./spare_file.ts";

/** A file of the frame log. */
interface LogFile {
  readonly name: string;
  readonly number: number;
  /** The sequence of the frame before the first one in it. */
  readonly begin: number;
  byteLength: number;
}

/** The bytes of a file's last intact frame, and their offset in it. */
interface FrameBytes {
  readonly bytes: Uint8Array;
  readonly offset: number;
}

const NO_FRAME: FrameBytes = { bytes: EMPTY_BYTES, offset: 0 };

/** The outcome of reading one log file. */
interface FileScan {
  readonly name: string;
  readonly byteLength: number;
  /** Null if nothing in the file can be used. */
  readonly scanned: ScannedFile | null;
  readonly lastFrame: FrameBytes;
  readonly corruption: StorageCorruptedError | null;
}

/** Whether the log is complete without the frames `older`, which a gap separates from `newer`. */
export type IsObsolete = (older: readonly Frame[], newer: readonly Frame[]) => boolean;

/**
 * From this mean frame size on, log files are not zero-filled. A sync that grows a file also writes
 * metadata, which costs less than writing so many bytes twice.
 */
const LARGE_FRAME_BYTES = 65_536;
/** The mean frame size follows about this many of the latest frames. */
const RECENT_FRAMES = 32;

const NAME = /^log-(\d{12})$/;

/**
 * The frame log as a sequence of append-only files. While frames are small, each file is
 * zero-filled in advance, so that an append changes no metadata and costs a single `fdatasync`.
 * While they are large, files grow with each frame.
 *
 * Invariant: a file is started only after all frames of the previous one are durable. Compaction
 * removes files oldest first, each durably before the next.
 */
export class SegmentedLog {
  readonly #fs: FileSystem;
  readonly #segmentBytes: number;
  readonly #spare: SpareFile;
  #files: LogFile[] = [];
  #fileBytes = 0;
  #lastFrame = NO_FRAME;
  #afterCorruption: string[] = [];
  /** Files before a gap that the log no longer needs; `startWriting` removes them. */
  #obsolete: string[] = [];
  #current: OpenFile | null = null;
  #end = 0;
  #tornEnd = 0;
  #meanFrameBytes = 0;

  constructor(fs: FileSystem, segmentBytes: number) {
    this.#fs = fs;
    this.#segmentBytes = segmentBytes;
    this.#spare = new SpareFile(fs, segmentBytes);
  }

  /** Whether there are no log files. Valid after `read`. */
  get isEmpty(): boolean {
    return this.#files.length === 0;
  }

  /**
   * Reads all frames up to the first corruption.
   *
   * A directory that was copied twice without deleting, as by `rsync -a`, still has files from the
   * first pass that compaction has removed from the original. They are skipped if `isObsolete`
   * agrees.
   */
  async read(listing: readonly FileInfo[], isObsolete?: IsObsolete): Promise<FrameLogContents> {
    const names = logFileNames(listing);
    const scans: FileScan[] = [];
    for (const name of names) scans.push(await this.#scan(name, name === names.at(-1)));
    const notes: string[] = [];
    const gap = scans.findLastIndex((scan, i) => i > 0 && !continues(scan, scans[i - 1]));
    if (gap > 0 && isObsolete?.(framesOf(scans.slice(0, gap)), framesOf(scans.slice(gap)))) {
      this.#obsolete = scans.splice(0, gap).map(({ name }) => name);
      notes.push(
        `Removed log files that the snapshot makes obsolete: ${this.#obsolete.join(", ")}`,
      );
    }
    const corruption = this.#adopt(scans);
    if (corruption === null && this.#tornEnd > this.#end) {
      notes.push(
        `Discarded ${this.#tornEnd - this.#end} bytes of a torn write at ` +
          `offset ${this.#end} of ${names.at(-1)}`,
      );
    }
    this.#afterCorruption = scans.slice(this.#files.length).map(({ name }) => name);
    const frames = framesOf(scans.slice(0, this.#files.length));
    return { frames, notes, corruption, lastFile: `${this.#fs.description}/${names.at(-1)}` };
  }

  async #scan(name: string, isLast: boolean): Promise<FileScan> {
    const place = `${this.#fs.description}/${name}`;
    try {
      const bytes = await this.#fs.read(name);
      if (bytes === null) throw mismatchError(`${place}: it is missing`);
      const scanned = scanLogFile(bytes, isLast, place, this.#fs.crc32);
      const { frames, end, corruption } = scanned;
      const last = frames.at(-1);
      const offset = end - (last === undefined ? 0 : frameBytes(last.payload.length));
      const lastFrame = { bytes: bytes.slice(offset, end), offset };
      return { name, byteLength: bytes.length, scanned, lastFrame, corruption };
    } catch (error) {
      if (!(error instanceof StorageCorruptedError)) throw error;
      return { name, byteLength: 0, scanned: null, lastFrame: NO_FRAME, corruption: error };
    }
  }

  /** Makes the scanned files the frame log, up to the first corruption, which it returns. */
  #adopt(scans: readonly FileScan[]): StorageCorruptedError | null {
    for (const [i, scan] of scans.entries()) {
      const { name, byteLength, scanned, lastFrame, corruption } = scan;
      if (scanned === null) return corruption;
      if (i > 0 && !continues(scan, scans[i - 1])) {
        return mismatchError(
          `${this.#fs.description}/${name}: records are missing between ${
            scans[i - 1].name
          } and it`,
        );
      }
      const number = Number(name.slice("log-".length));
      this.#files.push({ name, number, begin: scanned.begin.sequence, byteLength });
      this.#fileBytes += byteLength;
      this.#lastFrame = lastFrame;
      this.#end = scanned.end;
      this.#tornEnd = scanned.tornEnd;
      if (corruption !== null) return corruption;
    }
    return null;
  }

  /** Reads the last run of consecutive intact frames, wherever it starts. */
  readLastIntactFrames(listing: readonly FileInfo[]): Promise<Frame[]> {
    return lastRun(this.#intactFrames(listing));
  }

  async *#intactFrames(listing: readonly FileInfo[]): AsyncGenerator<Frame> {
    for (const name of logFileNames(listing)) {
      yield* intactFrames(await this.#fs.read(name) ?? EMPTY_BYTES, this.#fs.crc32);
    }
  }

  /**
   * Removes the files after the corrupted one, newest first, so that an interruption leaves the
   * corruption detectable. `startWriting` clears the rest of the corrupted file.
   */
  async truncateCorruption(): Promise<void> {
    for (const name of this.#afterCorruption.reverse()) {
      await this.#fs.remove(name);
      await this.#fs.syncDirectory();
    }
    this.#afterCorruption = [];
  }

  /**
   * Opens the last file for appending, or creates the first one.
   *
   * Safety: the last frame may exist only in the page cache, if its writer died before the sync or
   * the sync failed. It is relied on from now on, so it is rewritten and synced. A sync alone is
   * not enough: after a failure the system marks the pages clean.
   */
  async startWriting(): Promise<void> {
    for (const name of this.#obsolete.splice(0)) await this.#fs.remove(name);
    const last = this.#files.at(-1);
    if (last === undefined) {
      await this.#begin(1, CHAIN_ORIGIN);
      return;
    }
    this.#current = await this.#fs.open(last.name);
    const { bytes, offset } = this.#lastFrame;
    this.#lastFrame = NO_FRAME;
    await this.#current.write(bytes, offset);
    await this.#current.sync();
    await this.#clearTorn(this.#current);
  }

  /**
   * Zeroes a torn write, so that its bytes are never mistaken for part of a later one. The header
   * is cleared last: an interruption then leaves a header without its payload, or a partial header,
   * both of which still look torn.
   */
  async #clearTorn(file: OpenFile): Promise<void> {
    const headerEnd = Math.min(this.#end + FRAME_HEADER_BYTES, this.#tornEnd);
    for (const [from, to] of [[headerEnd, this.#tornEnd], [this.#end, headerEnd]]) {
      if (from >= to) continue;
      await file.write(new Uint8Array(to - from), from);
      await file.sync();
    }
  }

  /** Makes a frame durable. */
  async append(sequence: number, frame: Uint8Array): Promise<void> {
    const isEmpty = this.#end === FILE_HEADER_BYTES;
    const isFull = this.#end + frame.length > this.#segmentBytes;
    this.#meanFrameBytes += (frame.length - this.#meanFrameBytes) / RECENT_FRAMES;
    if (!isEmpty && (isFull || this.#isGrowing && this.#spare.isReady)) {
      const previous = new DataView(frame.buffer, frame.byteOffset).getUint32(12, true);
      const next = this.#files[this.#files.length - 1].number + 1;
      await this.#begin(next, { sequence: sequence - 1, checksum: previous });
    }
    const file = this.#current;
    assert(file !== null, "SegmentedLog.append() was called before startWriting()");
    const writing = file.write(frame, this.#end);
    // An unconditional await would cost each small write a microtask.
    if (writing !== undefined) await writing;
    await file.sync();
    this.#end += frame.length;
    const current = this.#files[this.#files.length - 1];
    const grownBytes = Math.max(0, this.#end - current.byteLength);
    current.byteLength += grownBytes;
    this.#fileBytes += grownBytes;
    const isHalfFull = this.#end > this.#segmentBytes / 2;
    if (this.#needsZeros && (isHalfFull || this.#isGrowing)) this.#spare.prepare();
  }

  /** Whether the current file has no zeros left to write into. */
  get #isGrowing(): boolean {
    return this.#end >= this.#files[this.#files.length - 1].byteLength;
  }

  get #needsZeros(): boolean {
    return this.#meanFrameBytes < LARGE_FRAME_BYTES;
  }

  /** Starts a new file whose first frame follows `point`. */
  async #begin(number: number, point: ChainPoint): Promise<void> {
    const name = `log-${String(number).padStart(12, "0")}`;
    const header = encodeFileHeader("log", point);
    const byteLength = await this.#spare.become(name, header, this.#needsZeros);
    this.#current?.close();
    this.#current = await this.#fs.open(name);
    this.#files.push({ name, number, begin: point.sequence, byteLength });
    this.#fileBytes += byteLength;
    this.#end = FILE_HEADER_BYTES;
  }

  /** Removes the files whose frames are all numbered below `sequence`. */
  async dropBefore(sequence: number): Promise<void> {
    while (this.#files.length > 1 && this.#files[1].begin < sequence) {
      await this.#fs.remove(this.#files[0].name);
      await this.#fs.syncDirectory();
      this.#fileBytes -= this.#files[0].byteLength;
      this.#files.shift();
    }
  }

  /** How many bytes the files occupy. */
  byteLength(): number {
    return this.#fileBytes;
  }

  /** Closes the open files. */
  async close(): Promise<void> {
    this.#current?.close();
    this.#current = null;
    await this.#spare.close();
  }
}

function logFileNames(listing: readonly FileInfo[]): string[] {
  return listing.map(({ name }) => name).filter((name) => NAME.test(name)).sort();
}

function framesOf(scans: readonly FileScan[]): Frame[] {
  return scans.flatMap(({ scanned }) => scanned?.frames ?? []);
}

/** Whether `previous` is intact and `next` starts where it ends. */
function continues(next: FileScan, previous: FileScan): boolean {
  if (previous.scanned === null || previous.corruption !== null) return false;
  const end = previous.scanned.frames.at(-1) ?? previous.scanned.begin;
  const begin = next.scanned?.begin;
  return begin?.sequence === end.sequence && begin.checksum === end.checksum;
}
