/** One watch for all stores that have the same client and range. */
import type { KvorumClient } from "../client.ts";
import { type KeyRange, toInterval } from "../kv/key_range.ts";
import { type KeysByName, Live } from "../recipes/live/live.ts";
import { followView } from "./follow_view.ts";
import { type LiveStore, loading, TaskStore } from "./live_store.ts";

/** A view mutates its map. A new wrapper per change signals the change without copying the map. */
export interface RangeKeys {
  readonly keys: KeysByName;
}

const NOT_LOADED = /* @__PURE__ */ loading<RangeKeys>({ keys: new Map() });
/** The ranges that have subscribers, by {@linkcode rangeId}. */
const followed = /* @__PURE__ */ new WeakMap<KvorumClient, Map<string, LiveStore<RangeKeys>>>();

/**
 * Returns a text that is equal for ranges with the same bounds.
 * @throws {TypeError} if the range is invalid
 */
export function rangeId(range: KeyRange): string {
  const { key, rangeEnd } = toInterval(range);
  return `${key.join()} ${rangeEnd.join()}`;
}

/**
 * Returns a store of a range's keys. Server-side rendering creates stores that never get a
 * subscriber, so the range is registered only by `subscribe`.
 */
export function sharedRange(client: KvorumClient, range: KeyRange): LiveStore<RangeKeys> {
  const id = rangeId(range);
  return {
    getSnapshot: () => followed.get(client)?.get(id)?.getSnapshot() ?? NOT_LOADED,
    subscribe: (listener) =>
      (followed.get(client)?.get(id) ?? follow(client, range, id)).subscribe(listener),
  };
}

function follow(client: KvorumClient, range: KeyRange, id: string): LiveStore<RangeKeys> {
  const ranges = followed.get(client) ?? new Map<string, LiveStore<RangeKeys>>();
  const empty = NOT_LOADED.value;
  const store = new TaskStore(client.clock, empty, (set, signal) => {
    const open = () => Live.follow(client, range, (keys) => ({ keys }), { signal });
    return followView(client, { empty, open, set }, signal);
  }, () => {
    if (ranges.get(id) === store) ranges.delete(id);
  });
  followed.set(client, ranges.set(id, store));
  return store;
}
