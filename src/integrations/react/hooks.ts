// @ts-types="@types/react"
import { useEffect, useMemo } from "react";
import type {
  ConnectionState,
  Data,
  Fenced,
  Jsonified,
  KeyRange,
  KvorumClient,
  PresenceOptions,
  ServiceEndpoint,
  TypedKeyValue,
} from "../../client/mod.ts";
import { type LiveState, loading, settled } from "../stores/live_store.ts";
import {
  connectionStore,
  type KeyState,
  keyStore,
  type KeyUpdates,
  type KeyWrites,
  type ListState,
  listStore,
  type ListUpdates,
  type ListWrites,
  lockStore,
  type LockStoreOptions,
  presenceStore,
  type ValueType,
  writableKeyStore,
  writableListStore,
} from "../stores/mod.ts";
import { rangeId } from "../stores/shared_range.ts";
import { useStore } from "./use_store.ts";

/**
 * The client to pass to a hook: the same object in every render. While it is null or undefined, the
 * hook reports `isLoading`.
 */
export type OptionalClient = KvorumClient | null | undefined;

const NO_VALUE = /* @__PURE__ */ loading(null);
const NO_ENTRIES = /* @__PURE__ */ loading([]);
const NOT_REQUESTED = /* @__PURE__ */ settled(null);
const KEY_LOADING = { value: null, isLoading: true, error: null, isPending: false };
const NO_KEY = { value: null, isLoading: false, error: null, isPending: false };
const LIST_LOADING = {
  value: [],
  isLoading: true,
  error: null,
  pending: /* @__PURE__ */ new Set<string>(),
};
const CONNECTING = /* @__PURE__ */ loading<ConnectionState>("connecting");

/** The write of a hook that has no client or no key. */
const writeNothing = () => Promise.resolve(false);

/**
 * Returns the decoded value of one key, which is null if the key is missing or invalid.
 *
 * @param key The key, or null to follow none.
 * @param type A codec or schema. Defaults to JSON without validation.
 *
 * @example Show a setting
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useKey } from "@kvorum/kvorum/react";
 *
 * export function Title({ client }: { client: KvorumClient }) {
 *   return useKey<string>(client, "board/title").value ?? "Untitled";
 * }
 * ```
 */
export function useKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: undefined,
): LiveState<Jsonified<T> | null>;
/** Like the first form of `useKey`, with a codec or a Standard Schema. */
export function useKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: ValueType<T>,
): LiveState<T | null>;
export function useKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: ValueType<T>,
): LiveState<T | null> {
  const store = useMemo(
    () => client && key !== null ? keyStore(client, key, type) : null,
    [client, key === null ? null : rangeId(key), type],
  );
  return useStore(store, key === null ? NOT_REQUESTED : NO_VALUE);
}

/**
 * Returns the entries of a range, in key order. Components with the same client and range share a
 * watch. A key that cannot be decoded is left out and sets `error`, and the others stay current.
 *
 * @param type A codec or schema. Define it outside the component, or each render decodes every key.
 * Defaults to JSON without validation.
 *
 * @example List cards
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useList } from "@kvorum/kvorum/react";
 *
 * export function Cards({ client }: { client: KvorumClient }) {
 *   const cards = useList<{ title: string }>(client, { prefix: "cards/" });
 *   return cards.isLoading ? "Loading" : cards.value.map(({ value }) => value.title).join(", ");
 * }
 * ```
 */
export function useList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: undefined,
): LiveState<readonly TypedKeyValue<Jsonified<T>>[]>;
/** Like the first form of `useList`, with a codec or a Standard Schema. */
export function useList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: ValueType<T>,
): LiveState<readonly TypedKeyValue<T>[]>;
export function useList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: ValueType<T>,
): LiveState<readonly TypedKeyValue<T>[]> {
  const id = rangeId(range);
  const store = useMemo(() => client && listStore(client, range, type), [client, id, type]);
  return useStore(store, NO_ENTRIES);
}

/**
 * Like {@linkcode useKey}, with `update`, `set` and `remove`. They change the value at once in
 * every component, and then on the server.
 *
 * @param key The key, or null to follow none.
 * @param type A codec or schema. Defaults to JSON without validation.
 *
 * @example Show and change a setting
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useWritableKey } from "@kvorum/kvorum/react";
 *
 * export function useTitle(client: KvorumClient) {
 *   const { value, set } = useWritableKey<string>(client, "board/title");
 *   return { title: value ?? "Untitled", rename: set };
 * }
 * ```
 */
export function useWritableKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: undefined,
):
  & KeyState<Jsonified<T>>
  & KeyWrites<T | Jsonified<T>>
  & KeyUpdates<Jsonified<T>, T | Jsonified<T>>;
/** Like the first form of `useWritableKey`, with a codec or a Standard Schema. */
export function useWritableKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: ValueType<T>,
): KeyState<T> & KeyWrites<T> & KeyUpdates<T>;
export function useWritableKey<T = unknown>(
  client: OptionalClient,
  key: Data | null,
  type?: ValueType<T>,
): KeyState<T> & KeyWrites<T> & KeyUpdates<T> {
  const store = useMemo(
    () => client && key !== null ? writableKeyStore(client, key, type) : null,
    [client, key === null ? null : rangeId(key), type],
  );
  const state = useStore<KeyState<T>>(store, key === null ? NO_KEY : KEY_LOADING);
  const { update = writeNothing, set = writeNothing, remove = writeNothing } = store ?? {};
  return useMemo(() => ({ ...state, update, set, remove }), [state, store]);
}

/**
 * Like {@linkcode useList}, with `update`, `put` and `remove`. They change an entry at once in
 * every component, and then on the server.
 *
 * @param type A codec or schema. Define it outside the component, or each render decodes every key.
 * Defaults to JSON without validation.
 *
 * @example Add a card
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useWritableList } from "@kvorum/kvorum/react";
 *
 * export function useAddCard(client: KvorumClient) {
 *   const cards = useWritableList<{ title: string }>(client, { prefix: "cards/" });
 *   return (title: string) => cards.put(`cards/${crypto.randomUUID()}`, { title });
 * }
 * ```
 */
export function useWritableList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: undefined,
):
  & ListState<Jsonified<T>>
  & ListWrites<T | Jsonified<T>>
  & ListUpdates<Jsonified<T>, T | Jsonified<T>>;
/** Like the first form of `useWritableList`, with a codec or a Standard Schema. */
export function useWritableList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: ValueType<T>,
): ListState<T> & ListWrites<T> & ListUpdates<T>;
export function useWritableList<T = unknown>(
  client: OptionalClient,
  range: KeyRange,
  type?: ValueType<T>,
): ListState<T> & ListWrites<T> & ListUpdates<T> {
  const id = rangeId(range);
  const store = useMemo(() => client && writableListStore(client, range, type), [client, id, type]);
  const state = useStore<ListState<T>>(store, LIST_LOADING);
  const { update = writeNothing, put = writeNothing, remove = writeNothing } = store ?? {};
  return useMemo(() => ({ ...state, update, put, remove }), [state, store]);
}

/**
 * Joins a group, and returns all its participants, this one included. Each participant's data is in
 * its `metadata`. When `data` changes, the hook publishes the new value.
 *
 * @example Show who is in a room
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { usePresence } from "@kvorum/kvorum/react";
 *
 * export function Room({ client, name }: { client: KvorumClient; name: string }) {
 *   const room = usePresence(client, "room/7", { name });
 *   return room.value.map(({ metadata }) => metadata.name).join(", ");
 * }
 * ```
 */
export function usePresence<T>(
  client: OptionalClient,
  group: string,
  data: T,
  options: Pick<PresenceOptions, "ttlSeconds"> = {},
): LiveState<readonly ServiceEndpoint<T>[]> {
  const store = useMemo(
    () => client && presenceStore(client, group, data, options),
    [client, group, options.ttlSeconds],
  );
  useEffect(() => store?.update(data), [store, data]);
  return useStore(store, NO_ENTRIES);
}

/**
 * Waits for a lock, and holds it until the component unmounts or `name` changes. The value has the
 * fencing token, and is null unless the lock is held. A lost lock sets `error` to a
 * `SessionLostError`; to acquire it again, mount the component again.
 *
 * @param name The lock's name, or null to hold none.
 * @param options Those of `lock`, such as `mode: "shared"`. A change releases the lock, and waits
 * for it again.
 *
 * @example Let one user edit at a time
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useLock } from "@kvorum/kvorum/react";
 *
 * export function Editor({ client }: { client: KvorumClient }) {
 *   const { value: held, error } = useLock(client, "locks/card-1");
 *   return held ? `Editing with token ${held.token}` : error ? "The lock is lost" : "Waiting";
 * }
 * ```
 */
export function useLock(
  client: OptionalClient,
  name: string | null,
  options: LockStoreOptions = {},
): LiveState<Fenced | null> {
  const store = useMemo(
    () => client && name !== null ? lockStore(client, name, options) : null,
    [client, name, options.ttlSeconds, options.deadlineMs, options.mode, options.label],
  );
  return useStore(store, name === null ? NOT_REQUESTED : NO_VALUE);
}

/**
 * Returns the state of the connection to the cluster. For a browser replica, that is the worker's
 * connection, and a sign-out in any tab makes it `closed`. While it is `lost`, `error` has the
 * cause.
 *
 * @example Show an offline indicator
 * ```ts
 * import type { KvorumClient } from "@kvorum/kvorum";
 * import { useConnection } from "@kvorum/kvorum/react";
 *
 * export function Indicator({ client }: { client: KvorumClient }) {
 *   return useConnection(client).value === "connected" ? "Live" : "Offline";
 * }
 * ```
 */
export function useConnection(client: OptionalClient): LiveState<ConnectionState> {
  return useStore(useMemo(() => client && connectionStore(client), [client]), CONNECTING);
}
