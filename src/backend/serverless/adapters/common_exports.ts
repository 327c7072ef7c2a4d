/** The types that the entry point of an adapter exports, so that its signatures are complete. */
export type { Stoppable } from "../../../base/clock.ts";
export type {
  Append,
  Appended,
  LogTail,
  LogTip,
  Mail,
  SharedDatabase,
  SnapshotPointer,
  StoredEntry,
} from "../database.ts";
