import type { Segment, SnapshotManifest } from "../core/raft/snapshot.ts";
import type { StoredSnapshot } from "./log_store.ts";

/** The contents of a {@linkcode SnapshotCache} at one moment. */
export interface CachedSnapshot {
  /**
   * The stored snapshot, or null. Reading a segment fails if another writer has removed it since.
   */
  readonly snapshot: StoredSnapshot | null;
  /** Changes with every write. */
  readonly version: string;
  /** Not null if the storage holds the data of a cluster member, which must not be overwritten. */
  readonly identity?: Uint8Array | null;
}

/**
 * Storage for a read replica's copy that several processes may use at once. Reading takes no lock,
 * and a failed call can be retried.
 */
export interface SnapshotCache {
  /** Reads the current manifest. */
  read(): Promise<CachedSnapshot>;
  /**
   * Replaces the snapshot that the last `read` returned. Segments that are already stored are not
   * written again and may be missing from `segments`.
   *
   * @returns the new version, or null if another writer came first
   */
  replace(manifest: SnapshotManifest, segments: readonly Segment[]): Promise<string | null>;
  /** Releases the storage. */
  close(): Promise<void>;
}
