import type { Checksum } from "../frame_log/frame.ts";

/** A file that has been opened for writing. */
export interface OpenFile {
  /**
   * Writes all bytes at `offset`, growing the file if needed, or throws. Small writes are
   * synchronous; a write that could block returns a promise.
   */
  write(bytes: Uint8Array, offset: number): void | Promise<void>;
  /** Makes everything written so far survive a power loss, the file's size included. */
  sync(): Promise<void>;
  /** Closes the file. */
  close(): void;
}

/** An entry of a directory listing. */
export interface FileInfo {
  readonly name: string;
  readonly byteLength: number;
}

/**
 * The operations that the file log needs on one directory. It is narrow so that a fault-injecting
 * disk and a browser's OPFS can implement it.
 *
 * After a power loss, a file has the bytes written before its last `sync` and any subset of later
 * ones. The directory has the names as of the last `syncDirectory` and any subset of later changes.
 */
export interface FileSystem {
  /** The location, for messages. */
  readonly description: string;
  /** The fastest CRC-32 available. */
  readonly crc32: Checksum;
  /** The best size of the writes that fill a log file with zeros: a power of two, up to 1 MiB. */
  readonly fillBytes?: number;
  /**
   * Creates the directory if needed and locks it, or throws `StorageLockedError`. Returns log
   * messages about what it had to fix.
   */
  lock(): Promise<readonly string[]>;
  /** All files, in no particular order. */
  list(): Promise<readonly FileInfo[]>;
  /** Reads a whole file. Returns null if it does not exist. */
  read(name: string): Promise<Uint8Array | null>;
  /** Creates an empty file, replacing any existing one. */
  create(name: string): Promise<OpenFile>;
  /** Opens a file that exists. */
  open(name: string): Promise<OpenFile>;
  /** Renames a closed file atomically, replacing any existing target. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file. */
  remove(name: string): Promise<void>;
  /** Makes the names survive a power loss. */
  syncDirectory(): Promise<void>;
  /** As `Medium.checkOwnership`. */
  checkOwnership(): Promise<void> | null;
  /** Releases the lock. */
  close(): Promise<void>;
}
