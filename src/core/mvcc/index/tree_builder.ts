import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { KeyRun } from "./key_run.ts";
import type { SortedRun } from "./key_sort.ts";
import { commonPrefix, Inner, Leaf, NODE_CAPACITY, shortestSeparator } from "./key_tree_nodes.ts";

/** Nodes are built three-quarters full, so that later inserts do not split them immediately. */
const FILLED = (NODE_CAPACITY * 3) / 4;

/** A built node with its lower fence and its number of live keys. */
interface Built<Node> {
  readonly node: Node;
  readonly low: Uint8Array;
  readonly alive: number;
}

/** Builds a key tree bottom-up from sorted runs. */
export class TreeBuilder {
  readonly #leaves: Built<Leaf>[] = [];
  #low: Uint8Array = EMPTY_BYTES;

  /** Adds the next run. */
  add({ run, indexes, border }: SortedRun): void {
    for (let start = 0, end = 0; start < indexes.length; start = end) {
      end = Math.min(indexes.length, start + FILLED);
      const next = end < indexes.length ? run.key(indexes[end]) : border;
      const high = next === null ? null : shortestSeparator(run.key(indexes[end - 1]), next);
      this.#addLeaf(run, indexes.subarray(start, end), high);
    }
  }

  #addLeaf(run: KeyRun, indexes: Uint32Array, high: Uint8Array | null): void {
    const leaf = new Leaf();
    leaf.prefix = commonPrefix(this.#low, high);
    let alive = 0;
    for (const index of indexes) {
      leaf.add(run.entry(index), run.head(index, leaf.prefix));
      alive += run.alive(index);
    }
    const before = this.#leaves.at(-1);
    if (before !== undefined) before.node.next = leaf;
    this.#leaves.push({ node: leaf, low: this.#low, alive });
    if (high !== null) this.#low = high;
  }

  /** Builds the inner nodes and returns the root. */
  end(): Inner | Leaf {
    if (this.#leaves.length === 0) return new Leaf();
    let level: readonly Built<Inner | Leaf>[] = this.#leaves;
    while (level.length > 1) {
      const above: Built<Inner>[] = [];
      for (let start = 0; start < level.length; start += FILLED) {
        const children = level.slice(start, start + FILLED);
        const node = new Inner(children[0].low, level[start + FILLED]?.low ?? null);
        for (const { node: child, low, alive } of children) {
          node.insertAt(node.count, node.count === 0 ? EMPTY_BYTES : low, child, alive);
        }
        above.push({ node, low: children[0].low, alive: node.aliveTotal() });
      }
      level = above;
    }
    return level[0].node;
  }
}
