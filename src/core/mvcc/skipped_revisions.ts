/**
 * The revisions that a restore skips, because the old cluster may have used them after the backup.
 *
 * The store does not record them. They are the only long run of revisions without a record, so a
 * member recognizes them in its history. The last one is the restored store's first revision, which
 * clients may read.
 *
 * Safety: older members serve reads at these revisions. So check a command before it is proposed,
 * and never while it is applied, or members would diverge.
 */
import type { RequestOp, TxnRequest } from "../../proto/kv.ts";
import type { StoreView } from "./store_view.ts";

/** A restore skips this many revisions if the clock is behind the backup's revision. */
const CLOCKLESS_SKIP = 1_000_000_000;
/** A shorter run without records comes from writes that changed no key. */
const SKIPPED_RUN_MIN = 1_000_000;
/** The start of 2026, from which a restore counts microseconds. */
const EPOCH_MS = 1_767_225_600_000;
/** Revisions are safe integers, and enough of them must be left for later writes. */
export const BUMP_REVISION_MAX: number = 2 ** 52;

/**
 * How many revisions a restore skips by default, so that no fencing token is issued twice.
 *
 * @param revision The revision of the backup.
 * @param wallMs The time of the restore, which lets a second restore of one file continue above the
 * first.
 */
export function countToSkip(revision: number, wallMs: number): number {
  const microseconds = Math.min(Math.floor((wallMs - EPOCH_MS) * 1_000), BUMP_REVISION_MAX);
  if (microseconds <= revision) return CLOCKLESS_SKIP;
  // Safety: a larger minimum would put the store ahead of the clock, and so of the next restore.
  return Math.max(SKIPPED_RUN_MIN, microseconds - revision);
}

/**
 * The time of the restore that continued at `revision`, if {@linkcode countToSkip} took that
 * revision from the clock. Otherwise null: a fixed skip has a round count, and rarely a round end.
 * @param backupRevision The revision before the skip, or null if it is no longer known.
 */
export function timeOfRestore(revision: number, backupRevision: number | null): number | null {
  const isFixed = backupRevision !== null && (revision - backupRevision) % SKIPPED_RUN_MIN === 0;
  const isTime = !isFixed && revision > SKIPPED_RUN_MIN && revision % 1_000 === 0;
  return isTime ? EPOCH_MS + revision / 1_000 : null;
}

/** If a restore has skipped `revision`, returns the one at which it continued. Otherwise null. */
export function revisionAfterSkip(store: StoreView, revision: number): number | null {
  const oldest = Math.max(1, store.compactRevision);
  if (store.isPartial || store.revision - oldest < SKIPPED_RUN_MIN) return null;
  if (revision <= oldest || revision >= store.revision) return null;
  const end = nextChange(store, revision);
  if (revision >= end - 1) return null;
  const start = end - SKIPPED_RUN_MIN;
  const isLong = start >= revision || start > oldest && nextChange(store, start) === end;
  return isLong ? end - 1 : null;
}

/** Whether any range of a transaction names a revision that a restore has skipped. */
export function readsSkippedRevision(store: StoreView, { success, failure }: TxnRequest): boolean {
  const isSkipped = ({ requestRange, requestTxn }: RequestOp) =>
    requestRange !== undefined && revisionAfterSkip(store, requestRange.revision) !== null ||
    requestTxn !== undefined && readsSkippedRevision(store, requestTxn);
  return success.some(isSkipped) || failure.some(isSkipped);
}

/** The first revision from `revision` on that has a record, or else the store's next revision. */
function nextChange(store: StoreView, revision: number): number {
  const reader = store.log.readFrom(revision);
  return reader.next() ? reader.segment.main(reader.offset) : store.revision + 1;
}
