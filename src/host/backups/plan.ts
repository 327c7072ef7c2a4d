/** All that a host knows of backups. A program without the option `backup` loads only this file. */
import type { Metric } from "../../api/metrics/metric.ts";
import type { BackupReporter } from "../../api/services/maintenance_service.ts";
import type { Backend } from "../../backend/backend.ts";
import type { Backups, ListedBackup } from "../../backend/backups.ts";
import type { AddedBackup, Spooled } from "./add_backup.ts";
import type { StoreSize } from "./store_size.ts";

/** What a host backs up, and where it reports. */
export interface BackupHost {
  readonly backend: Backend;
  /** The path of its data: null if it has none on this machine, or undefined if unknown. */
  readonly dataPath?: string | null | undefined;
  /** Copies a backup to the data's disk, so that a slow destination keeps no memory in use. */
  readonly spool?:
    | ((content: AsyncIterable<Uint8Array>, size: () => StoreSize) => Promise<Spooled>)
    | undefined;
  /** Called as a snapshot begins. */
  readonly onBackup?: () => void;
  /** @param location The backup's absolute path or URL. */
  readonly onSaved?: (added: AddedBackup, location: string) => void;
  /** Receives the cause of each failure, without passwords. */
  onFailure(cause: string): void;
}

/** What a host knows of its backups. A host that hibernates keeps this in its storage. */
export interface BackupState {
  /** The time of its newest automatic backup in the last listing, or null if none is known. */
  newestMs: number | null;
  /** Why the last attempt failed, or "". */
  error: string;
  /** What the operator should know of a destination that works. */
  notes: readonly string[];
}

/** The backups of one host. */
export interface HostBackups extends AsyncDisposable {
  readonly monitor: BackupReporter & BackupState & { metrics(): Metric[] };
  /**
   * Begins to take backups in the background.
   * @param opened Resolves with true once clients are served, and so after root's password is set.
   */
  start(opened: Promise<boolean>): void;
  /** Implements the method of this name. Call it only while clients are served. */
  backUpIfDue(): Promise<ListedBackup | null>;
  /**
   * Takes the backup that is due before the host closes, if `start` was called. It waits for a
   * limited time, and reports a failure instead of rejecting.
   */
  finish(): Promise<void>;
  /** Begins to stop, without waiting. */
  stop(): void;
}

/** The value of the option `backup`, as hosts use it. */
export interface BackupPlan extends Backups {
  /** The destination's absolute path or URL, without passwords. */
  readonly location: string;
  readonly intervalMs: number;
  /** Loads the encryption. Rejects with a `TypeError` if a recipient is invalid. */
  prepare(): Promise<void>;
  attach(host: BackupHost): HostBackups;
  /**
   * Call it before a host creates a store. If the destination has backups, the host has probably
   * lost its data, and this returns the error to fail with. Check first that the store is still
   * missing, because another instance or member may have created it and taken those backups.
   *
   * @throws {KvorumError} with code `UNAVAILABLE` if the destination cannot be listed
   */
  objectToNewStore(): Promise<Error | null>;
}

/**
 * Checks the option `backup`, and returns null if it is absent.
 * @throws {TypeError} if it is invalid
 */
export function planOf(backup: Backups | undefined): BackupPlan | null {
  if (backup === undefined) return null;
  if (typeof (backup as Partial<BackupPlan> | null)?.attach === "function") {
    return backup as BackupPlan;
  }
  throw new TypeError(
    "Invalid option backup: must be the result of bucketBackups(url) or directoryBackups(path)",
  );
}

/** The error of `backUpIfDue` on a host without backups. */
export function noBackupsError(): TypeError {
  return new TypeError("Cannot back up: the option backup is not set");
}

/** A failure as a program's handler of errors receives it. */
export function backupError({ location }: BackupPlan, cause: string): Error {
  return new Error(`Cannot back up to ${location}, and will retry: ${cause}`);
}
