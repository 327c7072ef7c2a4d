/** Operations on maps that serve as caches. */

/**
 * Returns the value of `key`, which `create` makes if there is none. This is `getOrInsertComputed`,
 * which the oldest supported runtimes lack.
 */
export function getOrInsert<K, V>(
  map: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: K,
  create: (key: K) => NoInfer<V>,
): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, value = create(key));
  return value;
}

/** Deletes the entry that was added first, if there are more than `sizeMax`. */
export function dropOldest<K>(entries: Map<K, unknown> | Set<K>, sizeMax: number): void {
  if (entries.size > sizeMax) entries.delete(entries.keys().next().value!);
}
