import type { LeaseId } from "../../base/ids.ts";
import { folderOf, isExclusiveKey } from "../../base/queue_key.ts";

/** The estimated memory per indexed key, if it shares neither its lease nor its `Folder`. */
const ENTRY_BYTES = 640;

/** An _entry_: the key of a lock's holder or waiter, as Latin-1 text. */
export interface IndexedEntry {
  readonly keyText: string;
  /** The key's creation revision. It is 0 until the first search of the key's folder. */
  createRevision: number;
}

/** The entries whose keys differ only after their last slash. */
interface Folder {
  /** The entries, sorted by creation revision. */
  readonly sorted: IndexedEntry[];
  /** New entries. The lease table does not know their revisions, so the next search sorts them. */
  readonly added: Set<IndexedEntry>;
}

/** Which entries of a folder a search returns. */
export interface QueueSearch {
  /** The lowest and highest creation revision to return, both inclusive. */
  readonly from: number;
  readonly through: number;
  readonly countMax: number;
  /** Whether a search that exceeds its limit returns the newest entries, rather than the oldest. */
  readonly prefersNewest: boolean;
  createRevisionOf(keyText: string): number;
}

/**
 * An index of the leased keys that hold or await locks, or claim jobs (`base/queue_key.ts`).
 * It finds the entries next to a waiter without scanning the lock's prefix. It is rebuilt from the
 * leases, and never stored.
 */
export class QueueIndex {
  readonly #byLease = new Map<LeaseId, Map<string, IndexedEntry>>();
  readonly #folders = new Map<string, Folder>();
  #entryCount = 0;

  /** The estimated memory that the index uses. */
  get heapBytes(): number {
    return this.#entryCount * ENTRY_BYTES;
  }

  /** The leases that have an entry. */
  leases(): Iterable<LeaseId> {
    return this.#byLease.keys();
  }

  /** Indexes a key that was attached to a lease. Returns false if the key is not a queue entry. */
  add(lease: LeaseId, keyText: string): boolean {
    if (!isExclusiveKey(keyText, lease)) return false;
    const entry = { keyText, createRevision: 0 };
    this.#byLease.set(lease, (this.#byLease.get(lease) ?? new Map()).set(keyText, entry));
    const name = folderOf(keyText);
    const folder = this.#folders.get(name) ?? { sorted: [], added: new Set() };
    this.#folders.set(name, folder);
    folder.added.add(entry);
    this.#entryCount++;
    return true;
  }

  /** Removes a key that was detached from a lease, if it is a queue entry. */
  remove(lease: LeaseId, keyText: string): void {
    const entries = this.#byLease.get(lease);
    const entry = entries?.get(keyText);
    if (entries === undefined || entry === undefined) return;
    entries.delete(keyText);
    if (entries.size === 0) this.#byLease.delete(lease);
    const name = folderOf(keyText);
    const { sorted, added } = this.#folders.get(name)!;
    if (!added.delete(entry)) {
      sorted.splice(sorted.indexOf(entry, countBefore(sorted, entry.createRevision)), 1);
    }
    if (sorted.length + added.size === 0) this.#folders.delete(name);
    this.#entryCount--;
  }

  /** Removes all entries of a lease. */
  removeLease(lease: LeaseId): void {
    for (const keyText of this.#byLease.get(lease)?.keys() ?? []) this.remove(lease, keyText);
  }

  /** Removes all entries. */
  clear(): void {
    this.#byLease.clear();
    this.#folders.clear();
    this.#entryCount = 0;
  }

  /** Finds entries of one folder, and returns them oldest first. */
  search(name: string, search: QueueSearch): IndexedEntry[] {
    const folder = this.#folders.get(name);
    if (folder === undefined) return [];
    const { sorted, added } = folder;
    for (const entry of added) entry.createRevision = search.createRevisionOf(entry.keyText);
    for (const entry of [...added].sort((a, b) => a.createRevision - b.createRevision)) {
      sorted.splice(countBefore(sorted, entry.createRevision + 1), 0, entry);
    }
    added.clear();
    const start = countBefore(sorted, search.from);
    const end = countBefore(sorted, search.through + 1);
    return search.prefersNewest
      ? sorted.slice(Math.max(start, end - search.countMax), end)
      : sorted.slice(start, Math.min(end, start + search.countMax));
  }
}

/** The number of entries that were created before a revision. */
function countBefore(sorted: readonly IndexedEntry[], revision: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle].createRevision < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
