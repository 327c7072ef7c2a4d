import { assert } from "../../base/assert.ts";
import { HashPass, KeptHashes, type KvHash } from "./hash_kv.ts";
import type { MvccReason } from "./results.ts";
import type { RestoredParts } from "./snapshot.ts";
import { MvccStore } from "./store.ts";

/** A store that computes etcd's HashKV, so that members can compare their histories. */
export class HashedStore extends MvccStore {
  /**
   * Called at each compaction with a pass that hashes the history as it was just before. The pass
   * fails with "compacted" if another compaction happens before it finishes. Only a store in memory
   * may have this callback.
   */
  onCompaction: ((hash: HashPass) => void) | null = null;

  /** The results of those passes. */
  readonly keptHashes: KeptHashes = new KeptHashes();

  /** The hash of the history up to a revision (0 for the newest), as etcd's HashKV defines it. */
  hashKv(revision: number): KvHash | MvccReason {
    const result = new HashPass(this, revision).step(Infinity);
    assert(result !== null, "A pass with an unlimited budget ends in one step");
    return result;
  }

  /** The same hash in steps, between which the store may change. */
  beginHash(revision: number): HashPass {
    return new HashPass(this, revision);
  }

  override endRestore(pass: RestoredParts): void {
    this.keptHashes.clear();
    super.endRestore(pass);
  }

  override compact(revision: number): MvccReason | null {
    const { compactRevision } = this;
    const reason = super.compact(revision);
    // There is no history before revision 1, and a pass would read 0 as "current".
    if (reason !== null || revision === 0 || this.onCompaction === null) return reason;
    const segments = this.memory.log.segments.slice();
    this.onCompaction(new HashPass(this, revision, { segments, compactRevision }));
    return null;
  }
}
