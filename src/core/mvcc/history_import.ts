import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { KeyValue } from "../../proto/kv.ts";
import { KeyTable } from "./index/key_table.ts";
import { KeyTree } from "./index/key_tree.ts";
import { NO_LEASE } from "./results.ts";
import { emptyDraft, type RecordDraft } from "./record_log.ts";
import { RevisionLog } from "./revision_log.ts";
import type { LeasedKey, RestoredParts } from "./snapshot.ts";
import { NEVER_COMPACTED } from "./store.ts";

/**
 * Builds a store from the records of another one, with their revisions and versions. The result
 * counts as never compacted: if the source was, the caller compacts it at the same revision.
 */
export class HistoryImport {
  readonly #log = new RevisionLog();
  readonly #table: KeyTable;
  readonly #tree: KeyTree;

  constructor(hashSeed: number) {
    this.#table = new KeyTable(this.#log, hashSeed);
    this.#tree = new KeyTree(this.#table);
  }

  /** Adds a record, whose revision must follow all earlier ones. Its bytes are copied. */
  append(main: number, sub: number, tombstone: boolean, record: KeyValue): void {
    const [log, table, tree] = [this.#log, this.#table, this.#tree];
    const { key } = record;
    const draft: RecordDraft = {
      ...emptyDraft(),
      main,
      sub,
      tombstone,
      createRevision: tombstone ? 0 : record.createRevision,
      version: tombstone ? 0 : record.version,
      lease: tombstone ? NO_LEASE : record.lease,
    };
    const known = table.find(key);
    const wasAlive = known >= 0 && table.foundAlive;
    if (known >= 0) {
      const { foundSegment, foundOffset } = table;
      foundSegment.becomesGarbage(main);
      log.link(draft, foundSegment, foundOffset, NEVER_COMPACTED);
    }
    log.append(draft, key, tombstone ? EMPTY_BYTES : record.value);
    if (tombstone) log.segment.becomesGarbage(main + 1);
    const entry = known >= 0 ? known : table.insert(key);
    table.set(entry, log.segment, log.offset, !tombstone);
    if (known < 0) tree.insert(key, entry);
    else if (wasAlive === tombstone) tree.adjustAlive(key, entry, tombstone ? -1 : 1);
  }

  /** Returns the parts to pass to `MvccStore.endRestore`. */
  finish(revision: number): RestoredParts {
    const header = { revision, compactRevision: NEVER_COMPACTED, scrub: null };
    return { header, log: this.#log, table: this.#table, tree: this.#tree };
  }

  /** The live keys that have a lease. */
  *leasedKeys(): Generator<LeasedKey> {
    const table = this.#table;
    for (const reader = this.#log.readFrom(0); reader.next();) {
      const { segment, offset } = reader;
      if (!segment.hasLease(offset)) continue;
      table.findRecord(segment, offset);
      if (table.foundSegment !== segment || table.foundOffset !== offset) continue;
      yield { key: segment.key(offset), lease: segment.lease(offset) };
    }
  }
}
