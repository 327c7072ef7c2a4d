import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { StorageCorruptedError } from "../errors.ts";
import { syncDirectory } from "../file/durable_files.ts";
import type { LockFile } from "../file/lock_file.ts";
import { PRIVATE_FILE_MODE } from "../file/private_files.ts";
import type { WatermarkFile } from "../file_log/watermark_file.ts";
import type { Frame } from "../frame_log/frame.ts";
import type { FrameLogContents, Medium } from "../frame_log/medium.ts";
import { decodeMeta, META } from "../frame_log/object_record.ts";
import { FencedKv, TRUST_MS } from "./fenced_kv.ts";
import { KvFrameLog } from "./kv_frame_log.ts";
import { KvObjects } from "./kv_objects.ts";
import { hasFreePages, rewriteFile } from "./rewrite_file.ts";

/** The default prefix of all keys. */
export const PREFIX: Deno.KvKey = ["kvorum"];

/** The additional state of a database in a local file. */
interface LocalFiles {
  readonly watermark: WatermarkFile;
  /** Corruption in SQLite's write-ahead log; later commits are unreadable. */
  readonly corruption: StorageCorruptedError | null;
  /** A temporary directory to remove on close. */
  readonly scratch: string | null;
}

/** Options for {@linkcode DenoKvMedium}. */
interface DenoKvMediumOptions {
  /** Excludes other processes from a local database file. */
  readonly lockFile?: LockFile | null;
  /** Log messages about permissions that had to be restricted. */
  readonly notes?: readonly string[];
  /** Whether to read without claiming ownership. */
  readonly readsOnly?: boolean;
  readonly local?: LocalFiles | null;
}

/** Deno KV as a {@linkcode Medium}. */
export class DenoKvMedium implements Medium {
  readonly crc32 = (bytes: Uint8Array): number => crc32(bytes);
  readonly #kv: FencedKv;
  readonly #log: KvFrameLog;
  readonly #objects: KvObjects;
  readonly #lockFile: LockFile | null;
  readonly #notes: readonly string[];
  readonly #readsOnly: boolean;
  readonly #local: LocalFiles | null;
  /** When the last successful ownership check started. */
  #wasOwnerMs = -Infinity;

  /**
   * @param kv The database, which the medium then owns and closes.
   * @param prefix The prefix of all keys.
   * @param description The location of the data, for messages.
   */
  constructor(
    kv: Deno.Kv,
    prefix: Deno.KvKey,
    description: string,
    { lockFile = null, notes = [], readsOnly = false, local = null }: DenoKvMediumOptions = {},
  ) {
    this.#kv = new FencedKv(kv, [...prefix, "owner"], description);
    // The key's name is part of the stored format.
    this.#log = new KvFrameLog(this.#kv, [...prefix, "journal"]);
    this.#objects = new KvObjects(this.#kv, [...prefix, "object"]);
    this.#lockFile = lockFile;
    this.#notes = notes;
    this.#readsOnly = readsOnly;
    this.#local = local;
  }

  get watermark(): WatermarkFile | undefined {
    return this.#local?.watermark;
  }

  get description(): string {
    return this.#kv.description;
  }

  async lock(): Promise<void> {
    await this.#lockFile?.lock(this.description);
    await this.#objects.load();
    if (this.#readsOnly) return;
    // Before the claim, so that a release that cannot read the data does not evict an owner that
    // can.
    const meta = await this.#objects.read(META);
    if (meta !== null) decodeMeta(meta, this.description);
    await this.#kv.claim(this.#lockFile);
    // Safety: no earlier owner can write after the claim, so this second read is final.
    await this.#objects.load();
  }

  readObject(name: string): Promise<Uint8Array | null> {
    return this.#objects.read(name);
  }

  objectNames(): Promise<readonly string[]> {
    return Promise.resolve(this.#objects.names());
  }

  async readLog(): Promise<FrameLogContents> {
    const { frames, notes, corruption } = await this.#log.read(this.crc32);
    const path = this.description;
    return {
      frames,
      notes: [...this.#notes, ...notes],
      corruption: this.#local?.corruption ?? corruption ?? null,
      lastFile: `${path} or ${path}-wal`,
    };
  }

  readLastIntactFrames(): Promise<readonly Frame[]> {
    return this.#log.readLastIntactFrames(this.crc32);
  }

  truncateCorruption(): Promise<void> {
    return this.#log.truncateCorruption();
  }

  async startWriting(): Promise<void> {
    await this.#log.removeLeftovers();
    await this.#objects.removeStrays();
  }

  appendFrame(sequence: number, frame: Uint8Array): Promise<void> {
    return this.#log.append(sequence, frame);
  }

  dropFrames(sequence: number): Promise<void> {
    return this.#log.dropBefore(sequence);
  }

  writeObject(name: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.write(name, bytes);
  }

  removeObject(name: string): Promise<void> {
    return this.#objects.remove(name);
  }

  /**
   * A database read per check would slow down reads, so a lock file is trusted for `TRUST_MS`. A
   * process that bypasses the lock waits longer than that (see `FencedKv.claim`).
   */
  checkOwnership(): Promise<void> | null {
    const nowMs = performance.now();
    if (this.#lockFile !== null && nowMs - this.#wasOwnerMs < TRUST_MS) return null;
    return this.#kv.checkClaim().then(() => void (this.#wasOwnerMs = nowMs));
  }

  async defragment(): Promise<void> {
    const path = this.description;
    if (this.#local === null || !await hasFreePages(path)) return;
    await this.#kv.whileClosed(() => rewriteFile(path), async () => {
      // Safety: no write may be acknowledged in a file whose name is not durable.
      await syncDirectory(dirname(path));
      return await Deno.openKv(path);
    });
  }

  byteLength(): number {
    return this.#log.byteLength() + this.#objects.byteLength();
  }

  async close(): Promise<void> {
    await this.watermark?.close();
    this.#kv.close();
    try {
      if (this.#local?.scratch) await Deno.remove(this.#local.scratch, { recursive: true });
      else if (this.#local !== null) await leaveEmptyWal(this.description);
    } finally {
      this.#lockFile?.unlock();
    }
  }
}

/**
 * SQLite deletes its write-ahead log on a clean close. An empty one takes its place, so that
 * copying the directory over an earlier copy overwrites the stale log there, which would corrupt
 * the database.
 */
async function leaveEmptyWal(path: string): Promise<void> {
  try {
    await Deno.writeFile(`${path}-wal`, EMPTY_BYTES, { createNew: true, mode: PRIVATE_FILE_MODE });
  } catch (error) {
    // Another connection still uses the log, or the directory is gone.
    const { AlreadyExists, NotFound } = Deno.errors;
    if (!(error instanceof AlreadyExists || error instanceof NotFound)) throw error;
  }
}
