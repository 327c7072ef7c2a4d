/**
 * A binary min-heap of items by due time. It has no update operation: the caller checks a popped
 * item's current deadline and pushes it again if that is later. Lease renewals, by far the most
 * frequent operation, therefore never touch the heap.
 */
export class DeadlineHeap<Item> {
  readonly #dueMs: number[] = [];
  readonly #items: Item[] = [];

  /** The number of queued items. */
  get size(): number {
    return this.#items.length;
  }

  /** The time at which the earliest item was queued to be due, or `Infinity`. */
  get soonestMs(): number {
    return this.#dueMs[0] ?? Infinity;
  }

  /** Queues `item` for `dueMs`. */
  push(dueMs: number, item: Item): void {
    let at = this.#items.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#dueMs[parent] <= dueMs) break;
      this.#move(parent, at);
      at = parent;
    }
    this.#put(at, dueMs, item);
  }

  /** Removes and returns the earliest item that is due at `nowMs`, or undefined if none is. */
  popDue(nowMs: number): Item | undefined {
    if (this.#items.length === 0 || this.#dueMs[0] > nowMs) return undefined;
    const top = this.#items[0];
    const dueMs = this.#dueMs.pop() as number;
    const item = this.#items.pop() as Item;
    if (this.#items.length > 0) this.#sink(dueMs, item);
    return top;
  }

  /** Removes the items for which `keep` returns false. */
  retain(keep: (item: Item) => boolean): void {
    const dueMs = this.#dueMs.splice(0);
    const items = this.#items.splice(0);
    items.forEach((item, at) => keep(item) && this.push(dueMs[at], item));
  }

  /** Places `item` at the vacated root and sifts it down. */
  #sink(dueMs: number, item: Item): void {
    const count = this.#items.length;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= count) break;
      if (child + 1 < count && this.#dueMs[child + 1] < this.#dueMs[child]) child++;
      if (this.#dueMs[child] >= dueMs) break;
      this.#move(child, at);
      at = child;
    }
    this.#put(at, dueMs, item);
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#dueMs[from], this.#items[from]);
  }

  #put(at: number, dueMs: number, item: Item): void {
    this.#dueMs[at] = dueMs;
    this.#items[at] = item;
  }
}
