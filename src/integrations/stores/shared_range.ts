/** One watch for all stores that have the same client and range. */
import type { KvorumClient } from "../../client/client.ts";
import { type KeyRange, toInterval } from "../../client/kv/key_range.ts";
import type { LiveStore } from "./live_store.ts";
import { NOT_LOADED, type RangeKeys, RangeView } from "./range_view.ts";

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
  const { store }: RangeView = new RangeView(client, range, () => {
    if (ranges.get(id) === store) ranges.delete(id);
  });
  followed.set(client, ranges.set(id, store));
  return store;
}
