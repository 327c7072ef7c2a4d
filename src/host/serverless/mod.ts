/**
 * Kvorum without servers: a store whose log is a shared database, such as Deno KV, PostgreSQL or
 * SQLite. Instances need no connection to each other, and may start, freeze and stop at any time.
 * This module also exports the client and its recipes.
 *
 * `openStore` serves a `SharedLog`, which applies the entries of a `SharedDatabase` to its own
 * state machine: `LogWriter` appends, `LogReader` catches up, and `ReadBarrier` decides when a read
 * must wait.
 *
 * @module
 */
export * from "../../client/mod.ts";
export { restoreStore } from "./backup.ts";
export type { Backups, ListedBackup, ReadBackupOptions } from "../../backend/backups.ts";
export type { BackupSource } from "../../backend/serverless/snapshots/backup_source.ts";
export type {
  Append,
  Appended,
  LogTail,
  LogTip,
  Mail,
  SharedDatabase,
  SnapshotPointer,
  StoredEntry,
} from "../../backend/serverless/database.ts";
export type {
  KvHandle,
  KvKey,
  KvRow,
  KvTransaction,
} from "../../backend/serverless/adapters/deno_kv_database.ts";
export {
  DatabaseRejectedError,
  LogFullError,
  StoreDataError,
} from "../../backend/serverless/errors.ts";
export type { StoreEvent } from "../../backend/serverless/events.ts";
export type { StoreLocation, StoreOptions } from "../../backend/serverless/options.ts";
export type { LocalStore } from "./instance.ts";
export { openLocalStore } from "./local_store.ts";
export { type Salvage, salvageStore } from "./salvage.ts";
export { openStore, type Store } from "./store.ts";
