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
import { writeAndClose } from "./spare_file.ts";
import type { WatermarkFile } from "./watermark_file.ts";

/**
 * The size of a log file: large enough that a new one is rarely needed, and no larger, because each
 * start reads all of the last one, zeros included.
 */
const SEGMENT_FILE_BYTES = 16 * 1_048_576;

const OBJECT_SUFFIX = ".obj";
const UNFINISHED_SUFFIX = ".tmp";

/**
 * A directory as a {@linkcode Medium}. The frame log is in `log-` files. Each object has its own
 * file, which is written under a temporary name, synced and renamed.
 */
export class FileMedium implements Medium {
  readonly watermark: WatermarkFile | undefined;
  readonly #fs: FileSystem;
  readonly #log: SegmentedLog;
  #listing: readonly FileInfo[] = [];
  #notes: readonly string[] = [];
  readonly #objects = new ObjectSizes();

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

  async writeObject(name: string, bytes: Uint8Array): Promise<void> {
    const fileName = fileNameOf(name);
    const unfinished = fileName + UNFINISHED_SUFFIX;
    await writeAndClose(await this.#fs.create(unfinished), [encodeFileHeader("object"), bytes]);
    await this.#fs.rename(unfinished, fileName);
    await this.#fs.syncDirectory();
    this.#objects.set(name, FILE_HEADER_BYTES + bytes.length);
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
