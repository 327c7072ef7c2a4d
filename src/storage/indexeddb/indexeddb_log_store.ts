import { FrameLogStore } from "../frame_log/frame_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { IndexedDbMedium } from "./indexeddb_medium.ts";

/**
 * Returns a store in an IndexedDB database, written with strict durability. One tab or worker can
 * open it at a time. If the browser has lost writes, `open` throws `StorageCorruptedError`; to
 * start empty, call `indexedDB.deleteDatabase(databaseName)`.
 *
 * @example Keep data across reloads
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { indexedDbLogStore } from "@kvorum/kvorum/storage/indexeddb";
 *
 * export async function countVisit(): Promise<number> {
 *   await using member = await InProcessMember.open({ storage: indexedDbLogStore("visits") });
 *   await using client = member.connect();
 *   const visits = Number((await client.get("visits"))?.text() ?? 0) + 1;
 *   await client.put("visits", `${visits}`);
 *   return visits;
 * }
 * ```
 */
export function indexedDbLogStore(databaseName: string): LogStore {
  return new FrameLogStore(new IndexedDbMedium(databaseName));
}
