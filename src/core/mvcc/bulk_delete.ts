import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { AliveChanges } from "./index/alive_changes.ts";
import { PREFETCH_KEYS_MAX } from "./index/key_table.ts";
import { emptyDraft, type RecordDraft } from "./record_log.ts";
import type { RevisionLog } from "./revision_log.ts";
import type { MvccStore } from "./store.ts";

/**
 * Deletes many keys at one revision, in two phases. `add` does most of the work without changing
 * the store, so it can be spread over many steps or abandoned. `commit` then makes the whole
 * deletion visible at once, and is about ten times faster.
 *
 * Invariant: the store ends up with the same bytes as if one transaction had deleted the keys one
 * by one.
 */
export class BulkDelete {
  readonly #store: MvccStore;
  readonly #log: RevisionLog;
  readonly #logVersion: number;
  readonly #compactRevision: number;
  /** The tombstones, in a fork of the log. */
  readonly #fork: RevisionLog;
  #aliveChanges: AliveChanges | null = null;
  /** By sub-revision: the key's entry and hash. */
  readonly #entries: Uint32Array;
  readonly #hashes: Uint32Array;
  #count = 0;
  /** The size of the keys and values that it deletes. */
  #deletedBytes = 0;
  readonly #draft: RecordDraft;

  /** Starts the deletion of exactly `keyCount` keys. */
  constructor(store: MvccStore, keyCount: number) {
    this.#store = store;
    this.#log = store.memory.log;
    this.#logVersion = store.memory.log.version;
    this.#compactRevision = store.compactRevision;
    this.#fork = store.memory.log.fork();
    this.#entries = new Uint32Array(keyCount);
    this.#hashes = new Uint32Array(keyCount);
    this.#draft = { ...emptyDraft(), main: store.revision + 1, tombstone: true };
  }

  /** Whether the store is unchanged since the deletion began. Otherwise it must be discarded. */
  get isCurrent(): boolean {
    const { memory: { log }, revision, compactRevision } = this.#store;
    return log === this.#log && log.version === this.#logVersion &&
      revision + 1 === this.#draft.main && compactRevision === this.#compactRevision;
  }

  /** Prepares the deletion of a live key. Keys must be added in key order. */
  add(entry: number): void {
    const { memory: { table, tree, log }, compactRevision } = this.#store;
    const segment = table.segment(entry);
    const offset = table.offset(entry);
    const key = segment.key(offset);
    this.#draft.sub = this.#count;
    log.link(this.#draft, segment, offset, compactRevision);
    this.#fork.append(this.#draft, key, EMPTY_BYTES);
    this.#aliveChanges ??= tree.beginChanges();
    this.#aliveChanges.remove(key);
    this.#deletedBytes += segment.keyValueBytes(offset);
    this.#entries[this.#count] = entry;
    this.#hashes[this.#count++] = table.hashOf(segment, offset);
  }

  /** Commits the deletion as the store's next revision. The keys stay attached to their leases. */
  commit(): void {
    assert(this.isCurrent, "The store must not change during a bulk delete");
    assert(this.#count === this.#entries.length, "A bulk delete must have all its keys");
    const { memory: { table, log }, counts } = this.#store;
    const { main } = this.#draft;
    log.join(this.#fork);
    const tombstones = log.readFrom(main);
    for (let sub = 0; tombstones.next(); sub++) {
      const entry = this.#entries[sub];
      if (sub % PREFETCH_KEYS_MAX === 0) table.touchIndex(this.#entries, this.#hashes, sub);
      table.findEntry(entry, this.#hashes[sub]);
      table.foundSegment.becomesGarbage(main);
      tombstones.segment.becomesGarbage(main + 1);
      table.setUncounted(entry, tombstones.segment, tombstones.offset, false);
    }
    table.aliveBytesTotal -= this.#deletedBytes;
    this.#aliveChanges?.commit();
    counts.deletes += this.#count;
    if (this.#count > 1) counts.txns++;
    this.#store.setVisible(main);
    this.#store.endTxn(this.#count);
  }
}
