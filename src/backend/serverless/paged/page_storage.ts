/**
 * A serverless store that keeps its data in pages, and so can exceed memory. It has one instance.
 *
 * The log is that of any serverless store, and a checkpoint is published as a snapshot without
 * segments. `SqlPages` stores the pages beside the log, `PagedLoader` opens, restores or converts a
 * store, and `PagedEngine` runs it.
 *
 * @module
 */
import type { PageMedium, PagingOptions } from "../../../core/mvcc/paged/pager.ts";
import type { SizeLimit } from "../engine.ts";

/** The default quota of a paged store. */
export const PAGED_QUOTA_BYTES: number = 2 ** 30;
/** A smaller cache cannot hold the paths through the trees that one write touches. */
const CACHE_BYTES_MIN = 65_536;

/** Which stores keep their data in pages. A store that does so already always continues to. */
export interface PagingPolicy extends Pick<PagingOptions, "cacheBytes" | "pageBytes"> {
  /** Whether a new store is paged. */
  readonly isDefault: boolean;
  /** Whether opening converts a store that is held in memory. */
  readonly converts: boolean;
  /** Raises `DataLimits.readBytesMax`, on a host with more memory than a Worker. */
  readonly readBytesMax?: number | undefined;
  /** The size at which a store that is held in memory stops, so that its host can convert it. */
  readonly memoryLimit?: SizeLimit | undefined;
}

/** The pages of one store. */
export interface PageStorage extends PageMedium {
  readonly policy: PagingPolicy;
  /**
   * Called if the pages were deleted or replaced while the store was open, so that the store stops.
   */
  onLost: ((error: Error) => void) | null;
  /**
   * Called if a log entry or a checkpoint does not fit, so that the store deletes its unused pages.
   */
  onFull: (() => void) | null;
  /**
   * Deletes all pages, and prepares for new ones. Safety: no published checkpoint may refer to
   * them.
   */
  reset(): void;
  /** Deletes all pages, if there are any. Safety: no published checkpoint may refer to them. */
  discard(): void;
  /**
   * Sets space aside, which later writes use once the storage is full. Returns false if the storage
   * does not have that much. A small amount is assumed to fit.
   */
  reserve(byteCount: number): boolean;
}

/** @throws {TypeError} if the option `cacheBytes` is invalid */
export function checkCacheBytes(cacheBytes: number | undefined): void {
  if (cacheBytes === undefined || Number.isInteger(cacheBytes) && cacheBytes >= CACHE_BYTES_MIN) {
    return;
  }
  throw new TypeError(
    `Invalid option cacheBytes: must be an integer of at least ${CACHE_BYTES_MIN}`,
  );
}
