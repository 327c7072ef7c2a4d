import type { StepBudget } from "../../base/step_budget.ts";
import type { KeyValue } from "../../proto/kv.ts";
import { KeyTable } from "./index/key_table.ts";
import { KeyTree } from "./index/key_tree.ts";
import { MergeSort } from "./merge_sort.ts";
import { emptyDraft, type RecordDraft } from "./record_log.ts";
import { RevisionLog } from "./revision_log.ts";
import type { RestoredHeader } from "./snapshot.ts";

/** Budget units for importing one key. */
const KEY_UNITS = 4;

/**
 * Builds a store, in steps, from another store's keys at one revision. The keys keep their
 * revisions, versions and leases. The result has no history before that revision.
 */
export class ImportPass {
  readonly header: RestoredHeader;
  /** The records. */
  readonly log: RevisionLog;
  /** The hash index from key to newest record. */
  readonly table: KeyTable;
  /** The ordered index of keys. */
  readonly tree: KeyTree;
  readonly #sort: MergeSort<KeyValue>;
  #doneCount = 0;
  readonly #draft: RecordDraft = emptyDraft();

  /** @param kvs All keys, without duplicates. The pass takes ownership of the array. */
  constructor(kvs: KeyValue[], revision: number, hashSeed: number) {
    this.header = { revision, compactRevision: revision, scrub: null };
    this.log = new RevisionLog();
    this.table = new KeyTable(this.log, hashSeed);
    this.tree = new KeyTree(this.table);
    this.#sort = new MergeSort(kvs, (a, b) => a.modRevision - b.modRevision);
  }

  /** Imports more keys. Returns whether the import is complete. */
  step(budget: StepBudget): boolean {
    const kvs = this.#sort.step(budget);
    if (kvs === null) return false;
    while (this.#doneCount < kvs.length) {
      if (budget.units <= 0) return false;
      budget.units -= KEY_UNITS;
      this.#take(kvs[this.#doneCount++]);
    }
    return true;
  }

  #take({ key, value, createRevision, modRevision, version, lease }: KeyValue): void {
    const { log, table, tree } = this;
    const draft = this.#draft;
    draft.sub = modRevision === draft.main ? draft.sub + 1 : 0;
    draft.main = modRevision;
    draft.createRevision = createRevision;
    draft.version = version;
    draft.lease = lease;
    log.append(draft, key, value);
    const entry = table.insert(key);
    table.set(entry, log.segment, log.offset, true);
    tree.insert(key, entry);
  }
}
