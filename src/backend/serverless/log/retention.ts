import { LEASE_BYTES, RECORD_HEADER_BYTES } from "../../../core/mvcc/record.ts";
import { revisionAfterSkip } from "../../../core/mvcc/skipped_revisions.ts";
import type { StoreView } from "../../../core/mvcc/store_view.ts";
import type { Engine } from "../engine.ts";

/** The revisions that a store keeps by default, however little data it has. */
const RETAINED_REVISIONS = 10_000;
/** By default, history also takes no more than this fraction of the quota. */
const HISTORY_FRACTION = 1 / 8;

/** How much history a store keeps. */
export interface Retention {
  /** The revisions to keep, or undefined for the default. */
  readonly retainedRevisions?: number | undefined;
  readonly quotaBytes: number;
}

/**
 * The revision to compact at, or null. It depends only on the store, because no instance lives long
 * enough to keep a schedule.
 */
export function compactionDue(engine: Engine, retention: Retention): number | null {
  const { store } = engine.machine;
  const { retainedRevisions = RETAINED_REVISIONS, quotaBytes } = retention;
  const compacted = Math.max(1, store.compactRevision);
  const slack = Math.max(1, retainedRevisions / 2, engine.compactionRevisionsMin);
  const isDefault = retention.retainedRevisions === undefined;
  if (isDefault && store.revision > compacted && engine.isShortOfSpace) return store.revision;
  let revision = store.revision - retainedRevisions;
  if (isDefault && revision - compacted >= slack) {
    revision = Math.min(revision, startOfOnePass(store, compacted));
  }
  // The revisions that a restore has skipped are no history, so they do not displace the backup's.
  if (revision - compacted >= slack && revisionAfterSkip(store, revision) === null) return revision;
  if (!isDefault) return null;
  const historyBytesMax = quotaBytes * HISTORY_FRACTION;
  if (store.log.revisionWithin(2 * historyBytesMax, compacted) <= compacted) return null;
  return store.log.revisionWithin(historyBytesMax, compacted);
}

/**
 * The newest revision that leaves as much history as the store has live data, so that a loop which
 * writes each key once can still read the revision at which it began.
 *
 * Why half of all records, and not the live bytes: a loop that deletes or shortens values reduces
 * those while it runs.
 */
function startOfOnePass({ log, table }: StoreView, compacted: number): number {
  const liveBytes = table.aliveBytesTotal + table.aliveCount * (RECORD_HEADER_BYTES + LEASE_BYTES);
  const halfBytes = log.bytesInUse / 2;
  return halfBytes <= liveBytes ? compacted : log.revisionKeeping(halfBytes, compacted);
}
