/** The value of every host's option `backup`. `host/backups/` implements it. */

/** A verified backup in a destination. */
export interface ListedBackup {
  /** The name of its file or object. */
  readonly name: string;
  /** When it was taken, by the clock of the process that took it. */
  readonly time: Date;
  /** The cluster's ID in hexadecimal, as `kvorum status` shows it. */
  readonly cluster: string;
  /** The store's revision. */
  readonly revision: number;
  /**
   * Identifies its lineage. A store that has lost its data starts a new lineage of backups,
   * even if it keeps its cluster ID. Null if the backup's name has no lineage.
   */
  readonly history: string | null;
  /**
   * `automatic` for a host's own backup, and `manual` for one of `kvorum snapshot backup`. Null if
   * the backup's name has no writer.
   */
  readonly writer: "automatic" | "manual" | null;
  /** Whether reading it needs a private key. */
  readonly isEncrypted: boolean;
}

/** Options of {@linkcode Backups.read}. */
export interface ReadBackupOptions {
  /**
   * The `name` of a listed backup.
   *
   * @default {the newest, if no other can be meant}
   */
  readonly name?: string | undefined;
  /**
   * Private keys of age (`AGE-SECRET-KEY-…`), or the text of files that `age-keygen` wrote. An
   * encrypted backup needs the key of one of its recipients.
   *
   * @default {none}
   */
  readonly identities?: string | readonly string[] | undefined;
}

/**
 * A destination of backups, with their interval and encryption. Get one from `bucketBackups` or
 * `directoryBackups`, and pass it to a host as the option `backup`. It holds no connection, and
 * the members or instances of one store can share it.
 */
export interface Backups {
  /**
   * Lists the verified backups of all stores in the destination, oldest first. A missing directory
   * has none.
   *
   * @throws {KvorumError} with code `UNAVAILABLE` if the destination cannot be read
   */
  list(): Promise<ListedBackup[]>;
  /**
   * Chooses a backup as `kvorum snapshot restore` does. Pass the result to `restoreMember`,
   * `restoreStore` or `restoreObject`, which download and verify it.
   *
   * @throws {KvorumError} with code `NOT_FOUND` if there is no such backup, or `UNAVAILABLE` if the
   * destination cannot be read. The code is `FAILED_PRECONDITION` if the backup is encrypted and
   * `identities` is missing, or if several backups can be meant; the message then lists their
   * names.
   */
  read(options?: ReadBackupOptions): Promise<ListedBackup & AsyncIterable<Uint8Array>>;
}
