/**
 * The file log, on any `FileSystem`: a disk, OPFS or memory. `FileMedium` stores objects as files,
 * and the frame log through `SegmentedLog`. docs/internals/formats.md describes the format and its
 * recovery.
 */
import type { Checksum, Frame } from "../frame_log/frame.ts";
import type { FrameLogContents, Medium } from "../frame_log/medium.ts";
import { corruptionError, META } from "../frame_log/object_record.ts";
import { ObjectSizes } from "../frame_log/object_sizes.ts";
import { decodeFileHeader, encodeFileHeader, FILE_HEADER_BYTES } from "./file_header.ts";
import type { FileInfo, FileSystem } from "./file_system.ts";
import { type IsObsolete, SegmentedLog } from "./segmented_log.ts";
import { writeAndClose, writeParts } from "./spare_file.ts";
import type { WatermarkFile } from "./watermark_file.ts";

/**
 * The size of a log file: large enough that a new one is rarely needed, and no larger, because each
 * start reads all of the last one, zeros included.
 */
const SEGMENT_FILE_BYTES = 16 * 1_048_576;

/** Staged objects that are synced at once. Node.js has four threads, and the log needs one. */
const SYNCS_MAX = 3;

const OBJECT_SUFFIX = ".obj";
const UNFINISHED_SUFFIX = ".tmp";

/**
 * A directory as a {@linkcode Medium}. The frame log is in `log-` files. Each object has its own
 * file, which is written under a temporary name, synced and renamed, unless it is staged.
 */
export class FileMedium implements Medium {
  readonly watermark: WatermarkFile | undefined;
  readonly #fs: FileSystem;
  readonly #log: SegmentedLog;
  #listing: readonly FileInfo[] = [];
  #notes: readonly string[] = [];
  readonly #objects = new ObjectSizes();
  /** The newest syncs of staged objects, oldest first. */
  readonly #syncs: Promise<void>[] = [];

  constructor(fs: FileSystem, segmentBytes?: number, watermark?: WatermarkFile) {
    this.watermark = watermark;
    this.#fs = fs;
    // With null each frame would get a file of its own, and with NaN no file would ever be full.
    this.#log = new SegmentedLog(fs, Number(segmentBytes) || SEGMENT_FILE_BYTES);
  }

  get description(): string {
    return this.#fs.description;
  }

  get crc32(): Checksum {
    return this.#fs.crc32;
  }

  async lock(): Promise<void> {
    this.#notes = await this.#fs.lock();
    this.#listing = await this.#fs.list();
    for (const { name, byteLength } of this.#listing) {
      if (name.endsWith(OBJECT_SUFFIX)) this.#objects.set(objectNameOf(name), byteLength);
    }
  }

  objectNames(): Promise<readonly string[]> {
    return Promise.resolve(this.#objects.names);
  }

  async readObject(name: string): Promise<Uint8Array | null> {
    const fileName = fileNameOf(name);
    const bytes = await this.#fs.read(fileName);
    if (bytes === null) return null;
    decodeFileHeader("object", bytes, `${this.#fs.description}/${fileName}`);
    return bytes.subarray(FILE_HEADER_BYTES);
  }

  async readLog(isObsolete?: IsObsolete): Promise<FrameLogContents> {
    const { notes, corruption = null, ...contents } = await this.#log.read(
      this.#listing,
      isObsolete,
    );
    const isMissing = corruption === null && this.#log.isEmpty && this.#objects.has(META);
    return {
      ...contents,
      notes: [...this.#notes, ...notes],
      corruption: isMissing
        ? corruptionError(`${this.description}: the log files are missing`)
        : corruption,
    };
  }

  readLastIntactFrames(): Promise<readonly Frame[]> {
    return this.#log.readLastIntactFrames(this.#listing);
  }

  truncateCorruption(): Promise<void> {
    return this.#log.truncateCorruption();
  }

  async startWriting(): Promise<void> {
    for (const { name } of this.#listing) {
      if (name.endsWith(UNFINISHED_SUFFIX)) await this.#fs.remove(name);
    }
    await this.#log.startWriting();
    // Safety: the names of the manifest and log files just read must be durable before they are
    // relied on.
    await this.#fs.syncDirectory();
  }

  appendFrame(sequence: number, frame: Uint8Array): Promise<void> {
    return this.#log.append(sequence, frame);
  }

  dropFrames(sequence: number): Promise<void> {
    return this.#log.dropBefore(sequence);
  }

  /** It needs no temporary name, because a start removes the segments that no manifest names. */
  async stageObject(name: string, bytes: Uint8Array): Promise<void> {
    if (this.#syncs.length === SYNCS_MAX) await this.#syncs.shift();
    const file = await this.#fs.create(fileNameOf(name));
    const writing = writeParts(file, [encodeFileHeader("object"), bytes]);
    const syncing = writing.then(() => file.sync()).finally(() => file.close());
    // deno-lint-ignore kvorum/no-silent-catch -- a later write awaits it
    syncing.catch(() => {});
    this.#syncs.push(syncing);
    await writing;
    this.#objects.set(name, FILE_HEADER_BYTES + bytes.length);
  }

  async writeObject(name: string, bytes: Uint8Array): Promise<void> {
    await this.#finishStaging();
    const fileName = fileNameOf(name);
    const unfinished = fileName + UNFINISHED_SUFFIX;
    await writeAndClose(await this.#fs.create(unfinished), [encodeFileHeader("object"), bytes]);
    await this.#fs.rename(unfinished, fileName);
    await this.#fs.syncDirectory();
    this.#objects.set(name, FILE_HEADER_BYTES + bytes.length);
  }

  /** Safety: staged objects and their names must be durable before an object refers to them. */
  async #finishStaging(): Promise<void> {
    if (this.#syncs.length === 0) return;
    while (this.#syncs.length > 0) await this.#syncs.shift();
    await this.#fs.syncDirectory();
  }

  async removeObject(name: string): Promise<void> {
    if (!this.#objects.has(name)) return;
    await this.#fs.remove(fileNameOf(name));
    this.#objects.delete(name);
  }

  checkOwnership(): Promise<void> | null {
    return this.#fs.checkOwnership();
  }

  byteLength(): number {
    return this.#log.byteLength() + this.#objects.sum;
  }

  async close(): Promise<void> {
    // A failure is harmless, because no manifest names these objects.
    await Promise.allSettled(this.#syncs);
    await this.#log.close();
    await this.watermark?.close();
    await this.#fs.close();
  }
}

/** An object's file name. It is escaped, so that it cannot leave the directory. */
function fileNameOf(objectName: string): string {
  return encodeURIComponent(objectName) + OBJECT_SUFFIX;
}

function objectNameOf(fileName: string): string {
  return decodeURIComponent(fileName.slice(0, -OBJECT_SUFFIX.length));
}
