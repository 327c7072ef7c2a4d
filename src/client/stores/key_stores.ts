import { equalBytes } from "../../base/bytes.ts";
import type { KvorumClient } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import type { KeyRange } from "../kv/key_range.ts";
import type { Codec } from "../wrappers/typed.ts";
import type { TypedKeyValue } from "../wrappers/typed_entry.ts";
import { decoderOf, TypedList, type ValueType } from "../wrappers/typed_list.ts";
import { isSameState, type LiveState, type LiveStore } from "./live_store.ts";
import { type RangeKeys, sharedRange } from "./shared_range.ts";

/**
 * Returns a store of a range's entries, in key order. Stores with the same client and range share a
 * watch. A key that cannot be decoded is left out and sets `error`, and the others stay current.
 *
 * @param type Defaults to JSON without validation.
 * @throws {TypeError} if the range or the type is invalid
 *
 * @example Follow a list
 * ```ts
 * import { listStore } from "@kvorum/kvorum/stores";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const cards = listStore<{ title: string }>(cluster.client, { prefix: "cards/" });
 * const unsubscribe = cards.subscribe(() => console.log(cards.getSnapshot().value.length));
 * await cluster.client.put("cards/1", JSON.stringify({ title: "Plan" }));
 * unsubscribe();
 * ```
 */
export function listStore<T = unknown>(
  client: KvorumClient,
  range: KeyRange,
  type?: ValueType<T>,
): LiveStore<readonly TypedKeyValue<T>[]> {
  return decodedStore(sharedRange(client, range), type, (entries) => entries);
}

/**
 * Returns a store of one key's decoded value, which is null if the key is missing or invalid.
 *
 * @param type Defaults to JSON without validation.
 * @throws {TypeError} if the key or the type is invalid
 *
 * @example Follow a setting
 * ```ts
 * import { keyStore } from "@kvorum/kvorum/stores";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const limit = keyStore<number>(cluster.client, "settings/limit");
 * const unsubscribe = limit.subscribe(() => console.log(limit.getSnapshot().value));
 * await cluster.client.put("settings/limit", "8");
 * unsubscribe();
 * ```
 */
export function keyStore<T = unknown>(
  client: KvorumClient,
  key: Data,
  type?: ValueType<T>,
): LiveStore<T | null> {
  const source = sharedRange(client, toBytes(key));
  return decodedStore(source, rememberingLast(decoderOf(type)), ([entry]) => entry?.value ?? null);
}

/** Decodes equal bytes to the same object, so that writing a value again causes no render. */
function rememberingLast<T>(decoder: Pick<Codec<T>, "decode">): Pick<Codec<T>, "decode"> {
  let last: { readonly bytes: Uint8Array; readonly value: T } | null = null;
  return {
    decode(bytes) {
      if (last === null || !equalBytes(last.bytes, bytes)) {
        last = { bytes, value: decoder.decode(bytes) };
      }
      return last.value;
    },
  };
}

function decodedStore<T, V>(
  source: LiveStore<RangeKeys>,
  type: ValueType<T> | undefined,
  select: (entries: readonly TypedKeyValue<T>[]) => V,
): LiveStore<V> {
  const list = new TypedList(type);
  let decodedFrom: LiveState<RangeKeys> | null = null;
  let state: LiveState<V> | null = null;
  const getSnapshot = (): LiveState<V> => {
    const raw = source.getSnapshot();
    if (state !== null && raw === decodedFrom) return state;
    decodedFrom = raw;
    const { entries, error } = list.update(raw.value.keys);
    const next = { value: select(entries), isLoading: raw.isLoading, error: raw.error ?? error };
    if (state === null || !isSameState(state, next)) state = next;
    return state;
  };
  return {
    getSnapshot,
    subscribe(listener) {
      let seen = getSnapshot();
      return source.subscribe(() => {
        if (seen === getSnapshot()) return;
        seen = getSnapshot();
        listener();
      });
    },
  };
}
