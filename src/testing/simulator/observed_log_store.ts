import type { LogStore } from "../../storage/log_store.ts";
import type { StorageObserver } from "./observer.ts";

/**
 * Wraps a member's storage, and tells an observer of each result before the member sees it.
 *
 * Why: a node uses it even without an observer. Each `await` here affects the order in which
 * promises settle, so the same seed would otherwise give a different run.
 */
export function observedLogStore(store: LogStore, observer?: StorageObserver): LogStore {
  return {
    async open(incarnationMin) {
      const recovered = await store.open(incarnationMin);
      observer?.recovered(recovered);
      return recovered;
    },
    async append(batch) {
      observer?.appending(batch);
      try {
        await store.append(batch);
      } catch (error) {
        observer?.appendFailed(error);
        throw error;
      }
      observer?.appended(batch);
    },
    async saveIdentity(identity) {
      await store.saveIdentity(identity);
      observer?.identified(identity);
    },
    async saveSnapshot(manifest, segments) {
      observer?.saving();
      await store.saveSnapshot(manifest, segments);
      observer?.saved(manifest);
    },
    async compact(throughIndex) {
      observer?.compacting();
      await store.compact(throughIndex);
      observer?.compacted(throughIndex);
    },
    checkOwnership: () => store.checkOwnership(),
    byteLength: () => store.byteLength(),
    close: () => store.close(),
  };
}
