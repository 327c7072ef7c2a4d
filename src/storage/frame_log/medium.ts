import type { StorageCorruptedError } from "../errors.ts";
import type { Checksum, Frame } from "./frame.ts";

/** The frame log as a medium read it. */
export interface FrameLogContents {
  /** All complete frames, in sequence. */
  readonly frames: readonly Frame[];
  /** Log messages about recovery, such as a discarded torn write. */
  readonly notes: readonly string[];
  /** The corruption at which reading stopped, or null if the frame log is intact. */
  readonly corruption?: StorageCorruptedError | null;
  /** The file that holds the end of the frame log, for error messages. */
  readonly lastFile?: string;
}

/** How far a log had advanced when it last acknowledged a write. */
export interface Watermark {
  /** The incarnation of the store that wrote it. */
  readonly incarnation: number;
  /** The sequence of the newest durable frame. */
  readonly sequence: number;
  /** The index of the newest durable snapshot, or 0. */
  readonly snapshotIndex: number;
}

/**
 * Keeps a {@linkcode Watermark} outside the data that it describes. A log that has lost its end
 * looks like an intact older log; only the watermark tells them apart.
 */
export interface WatermarkStore {
  /** The location, for messages. */
  readonly description: string;
  /** Returns the watermark, null if there is none, or `"unreadable"` if it is corrupted. */
  read(): Promise<Watermark | "unreadable" | null>;
  /** Replaces the watermark. If a crash leaves an older one, the writes in between go unchecked. */
  write(watermark: Watermark): Promise<void>;
}

/**
 * The backend of a {@linkcode FrameLogStore}: a log of numbered frames and a set of named
 * objects, both opaque to it.
 *
 * The store calls `lock`, then reads, then calls `startWriting`, then writes. A medium must not
 * change data before `startWriting`, so that rejected storage stays intact. At most one
 * `appendFrame` and one other write run at a time. Every write is atomic, and resolves only once it
 * survives a power loss.
 */
export interface Medium {
  /** The location of the data, for messages. */
  readonly description: string;
  /** The CRC-32 implementation used for payloads. */
  readonly crc32: Checksum;
  /** Detects lost writes. Provide one if the backend can drop committed data without an error. */
  readonly watermark?: WatermarkStore | undefined;
  /** Takes an exclusive lock, or throws `StorageLockedError`. */
  lock(): Promise<void>;
  /** Returns an object's bytes, or null if it does not exist. */
  readObject(name: string): Promise<Uint8Array | null>;
  /** Lists the names of all objects. */
  objectNames(): Promise<readonly string[]>;
  /**
   * Reads the frame log up to the first corruption. A medium that finds a gap may return only the
   * frames after it, if `isObsolete` confirms that the log does not need the older ones.
   */
  readLog(
    isObsolete?: (older: readonly Frame[], newer: readonly Frame[]) => boolean,
  ): Promise<FrameLogContents>;
  /**
   * Reads the last run of consecutive intact frames, so that data after a corruption can be saved.
   */
  readLastIntactFrames?(): Promise<readonly Frame[]>;
  /**
   * Removes the corruption that `readLog` found and all later frames. Precedes `startWriting`.
   */
  truncateCorruption?(): Promise<void>;
  /** Cleans up after interrupted writes. New frames follow those just read. */
  startWriting(): Promise<void>;
  /** Appends a frame. Its bytes are valid until the promise settles. */
  appendFrame(sequence: number, frame: Uint8Array): Promise<void>;
  /** Removes frames numbered below `sequence`, oldest first. It may keep some. */
  dropFrames(sequence: number): Promise<void>;
  /** Creates or replaces an object. */
  writeObject(name: string, bytes: Uint8Array): Promise<void>;
  /**
   * Creates an object that nothing refers to yet. It must be whole and durable only before the
   * next `writeObject` takes effect. The bytes are valid until the promise settles.
   * @internal
   */
  stageObject?(name: string, bytes: Uint8Array): Promise<void>;
  /** Removes an object if it exists. The removal need not survive a power loss. */
  removeObject(name: string): Promise<void>;
  /**
   * Checks that this medium still owns the data. Returns null if a lock guarantees it, otherwise a
   * promise that rejects with `StorageTakenError` if another owner has taken over.
   */
  checkOwnership(): Promise<void> | null;
  /** Returns freed space to the file system. It may run beside other calls, and may delay them. */
  defragment?(): Promise<void>;
  /** Returns the approximate size of the data in bytes. */
  byteLength(): number;
  /** Releases the lock and all resources. Called once, also after a failure. */
  close(): Promise<void>;
}
