/** Adapts the log stores that users wrote for release 0.1.0. */
import type { LogStore, RecoveredLog } from "./log_store.ts";

/**
 * A store written against release 0.1.0: it reports `epoch`, and has no `checkOwnership`.
 *
 * @deprecated Implement {@linkcode LogStore}.
 */
export interface OlderLogStore extends Omit<LogStore, "open" | "checkOwnership"> {
  /** Locks the storage and returns the recovered log. */
  open(): Promise<Omit<RecoveredLog, "incarnation"> & { readonly epoch?: number }>;
}

/** Returns a store of either shape as a {@linkcode LogStore}. */
export function asLogStore(store: LogStore | OlderLogStore): LogStore {
  if ("checkOwnership" in store) return store;
  return {
    async open() {
      const recovered = await store.open();
      if (recovered.epoch !== undefined) return { ...recovered, incarnation: recovered.epoch };
      await store.close();
      throw new TypeError("Invalid storage: implement checkOwnership(), as LogStore requires");
    },
    append: (batch) => store.append(batch),
    saveIdentity: (identity) => store.saveIdentity(identity),
    saveSnapshot: (manifest, segments) => store.saveSnapshot(manifest, segments),
    compact: (throughIndex) => store.compact(throughIndex),
    // That release required every store to hold an exclusive lock.
    checkOwnership: () => null,
    byteLength: () => store.byteLength(),
    close: () => store.close(),
  };
}
