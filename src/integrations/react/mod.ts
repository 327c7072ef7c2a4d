/**
 * Hooks for React 18 or later, and for Preact's compatibility layer. Each returns
 * `{ value, isLoading, error }`, works while its component is mounted, and is loading during
 * server-side rendering. They wrap the stores of `@kvorum/kvorum/stores`.
 *
 * A hook accepts any client, or null while the page has none.
 *
 * @module
 */
export type {
  KeyState,
  KeyUpdates,
  KeyWrites,
  ListState,
  ListUpdates,
  ListWrites,
  LiveState,
  LockStoreOptions,
  StoreWriteOptions,
  ValueType,
} from "../stores/mod.ts";
export {
  type OptionalClient,
  useConnection,
  useKey,
  useList,
  useLock,
  usePresence,
  useWritableKey,
  useWritableList,
} from "./hooks.ts";
export { useBrowserReplica } from "./use_browser_replica.ts";
export { useClient, type UseClientOptions } from "./use_client.ts";
