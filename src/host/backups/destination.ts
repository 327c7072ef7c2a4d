/** What backups need of a directory or a bucket. */
import type { BackupFacts, BackupFile } from "./backup_file.ts";
import type { FileContent } from "./file_content.ts";
import type { StoreSize } from "./store_size.ts";

/** The file that shows whether a destination is writable. It exists only for a moment. */
export const PROBE_NAME = "kvorum.probe";

/** A place for backups, which other processes and clusters may share. */
export interface Destination extends Disposable {
  /** The path or URL of a file, as the commands accept it. */
  locationOf(name: string): string;
  /** Rejects unless this process can write a file. A missing directory is created. */
  checkWritable(): Promise<DestinationTraits>;
  /** Whether it is a directory that no backup has created yet, which cannot be listed. */
  isMissing?(): Promise<boolean>;
  /** The verified backups of all clusters, oldest first. */
  list(): Promise<BackupFile[]>;
  /**
   * Stores a backup. `list` includes it only once `verify` has accepted the stored bytes, even if
   * this process dies.
   */
  write(
    facts: BackupFacts,
    content: AsyncIterable<Uint8Array>,
    verify: (stored: FileContent) => Promise<void>,
  ): Promise<WrittenBackup>;
  read(name: string): Promise<FileContent>;
  /** Deletes a listed backup, if it exists. Returns false if a bucket's lock keeps it. */
  delete(name: string): Promise<boolean>;
  /** Deletes the unverified files that were begun before a backup, and returns their names. */
  deleteDraftsBefore(backup: BackupFile): Promise<string[]>;
}

/** What the operator should know of a destination that works. */
export interface DestinationTraits {
  readonly refusesDeletes?: boolean;
  /** Whether it is known to be on the file system of the store's data. */
  readonly sharesDataDisk?: boolean;
}

/** The result of a write. */
export interface WrittenBackup {
  readonly file: BackupFile;
  /** The files of dead writers that were deleted to make space. */
  readonly deleted: readonly string[];
}

/** The store that a host backs up, for which a directory must leave room. */
export interface GuardedStore {
  /** The path of its data: null if it has none on this machine, or undefined if unknown. */
  readonly dataPath: string | null | undefined;
  size(): StoreSize;
}

/**
 * Opens a destination, without reading or writing it.
 * @param signal Cancels transfers.
 */
export type OpenDestination = (
  signal: AbortSignal,
  store?: GuardedStore,
) => Destination | Promise<Destination>;
