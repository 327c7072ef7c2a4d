/** Finds the views of a key's namespaces, so that a write costs nothing in other namespaces. */
import { toHex } from "../../../base/hex.ts";
import { getOrInsert } from "../../../base/maps.ts";

/** Observers, each with the prefix of the keys that concern it. */
export class ObserversByPrefix<T> {
  /** By the length of the prefix, and then by its bytes. Invariant: no map or set is empty. */
  readonly #byLength = new Map<number, Map<string, Set<T>>>();

  get isEmpty(): boolean {
    return this.#byLength.size === 0;
  }

  add(prefix: Uint8Array, observer: T): void {
    const name = toHex(prefix);
    const byName = getOrInsert(this.#byLength, prefix.length, () => new Map());
    getOrInsert(byName, name, () => new Set()).add(observer);
  }

  delete(prefix: Uint8Array, observer: T): void {
    const name = toHex(prefix);
    const byName = this.#byLength.get(prefix.length);
    const observers = byName?.get(name);
    observers?.delete(observer);
    if (observers?.size === 0) byName?.delete(name);
    if (byName?.size === 0) this.#byLength.delete(prefix.length);
  }

  /** Yields those whose prefix starts the key. It skips one that is deleted meanwhile. */
  *of(key: Uint8Array): Generator<T> {
    for (const [length, byName] of this.#byLength) {
      if (length <= key.length) yield* byName.get(toHex(key.subarray(0, length))) ?? [];
    }
  }

  *all(): Generator<T> {
    for (const byName of this.#byLength.values()) {
      for (const observers of byName.values()) yield* observers;
    }
  }
}
