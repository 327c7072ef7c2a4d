/** What `src/entries/serverless.ts` exports beside the client. */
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
