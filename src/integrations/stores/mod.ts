/**
 * Keys, lists, presence, locks and the connection's state as stores for a user interface. A store
 * is active only while it has subscribers. `@kvorum/kvorum/react` wraps each one in a hook, and Vue
 * or Svelte need a few lines.
 *
 * @module
 */
import "../../base/dispose.ts";

export type { ValueType } from "../../client/wrappers/typed_list.ts";
export { connectionStore } from "./connection_store.ts";
export {
  type KeyState,
  type KeyStore,
  keyStore,
  type KeyUpdates,
  type KeyWrites,
  type ListState,
  type ListStore,
  listStore,
  type ListUpdates,
  type ListWrites,
  writableKeyStore,
  writableListStore,
} from "./key_stores.ts";
export type { LiveState, LiveStore } from "./live_store.ts";
export { lockStore, type LockStoreOptions } from "./lock_store.ts";
export type { StoreWriteOptions } from "./writes/namespace_writes.ts";
export { type PresenceStore, presenceStore } from "./presence_store.ts";
