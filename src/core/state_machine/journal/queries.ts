/** Reads a journal. The work of a query is bounded by the journal's budget. */
import { compareBytes, EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import {
  ChangeCause,
  type ChangesRequest,
  type JournalChange,
  type JournalRestore,
  type PastRequest,
  type PastResponse,
} from "../../../proto/journal.ts";
import { type KeyInterval, keyInterval } from "../../mvcc/key_interval.ts";
import { timeOfRestore } from "../../mvcc/skipped_revisions.ts";
import type { MvccStore } from "../../mvcc/store.ts";
import { EntryKind, type StoredChange, UNKNOWN_TIME } from "./entry.ts";
import type { EntryCursor } from "./entry_cursor.ts";
import type { Journal } from "./journal.ts";

/** A page ends with the revision that reaches this size. */
const PAGE_BYTES = 1_048_576;
/** About what a change takes in a response, besides its key and values. */
const CHANGE_OVERHEAD_BYTES = 64;

/** A page of a range's changes, newest first. It never splits a revision. */
export function changesIn(
  journal: Journal,
  store: MvccStore,
  request: ChangesRequest,
): { changes: JournalChange[]; restores: JournalRestore[]; more: boolean } {
  const through = request.revision || Infinity;
  const limit = request.limit || Infinity;
  const changes: JournalChange[] = [];
  const restores: JournalRestore[] = [];
  let byteLength = 0;
  /** The value that each key had after the current entry, if a later one has changed it. */
  const values = new Map<string, Uint8Array | undefined>();
  let isStoreCurrent = true;
  const interval = keyInterval(request.key, request.rangeEnd);
  for (const entry = journal.newestFirst(); entry.next();) {
    const stored = entry.changesIn(interval);
    const isTooLarge = entry.kind === EntryKind.TooLarge;
    const isListed = entry.revision <= through;
    if (entry.kind === EntryKind.Skip && isListed) restores.push(restoreOf(entry));
    if (!isTooLarge && stored.length === 0) continue;
    if (isListed && (changes.length >= limit || byteLength >= PAGE_BYTES)) {
      // The next page starts below the oldest change, and has the restores from there on.
      const oldest = changes.at(-1)!.revision;
      return { changes, restores: restores.filter((it) => it.revision > oldest), more: true };
    }
    if (isTooLarge) {
      values.clear();
      isStoreCurrent = false;
      if (isListed) changes.push(tooLargeChange(entry));
    }
    for (const change of stored) {
      const { key, before, after } = change;
      const name = latin1(key);
      if (isListed) {
        const isLatest = after !== null && isStoreCurrent && !values.has(name);
        const value = isLatest ? store.get(key)?.value : values.get(name);
        changes.push({
          ...changeOf(entry, change),
          ...after && value && { after: { ...after, value } },
        });
        byteLength += CHANGE_OVERHEAD_BYTES + key.length + (before?.value.length ?? 0) +
          (value?.length ?? 0);
      }
      values.set(name, before?.value);
    }
  }
  return { changes, restores, more: false };
}

/** The state of a range at a past revision or time, as far as the journal knows it. */
export function pastOf(
  journal: Journal,
  currentRevision: number,
  request: PastRequest,
): Pick<PastResponse, "revision" | "isComplete" | "isLost" | "changes"> {
  const isLost = request.revision === 0 && isLostTime(journal, request.atMs);
  const revision = isLost ? 0 : request.revision || revisionAt(journal, currentRevision, request);
  const unknown = { revision, isComplete: false, isLost, changes: [] };
  if (revision < journal.reach.since) return unknown;
  const firstChanges = new Map<string, StoredChange>();
  const interval = keyInterval(request.key, request.rangeEnd);
  for (const entry = journal.newestFirst(); entry.next();) {
    if (entry.revision <= revision) break;
    // The store before the restore may have used that revision for a state that is lost.
    if (entry.kind === EntryKind.Skip && entry.number() < revision) return unknown;
    for (const change of entry.changesIn(interval)) firstChanges.set(latin1(change.key), change);
  }
  const changes = [...firstChanges.values()].sort((a, b) => compareBytes(a.key, b.key))
    .map(({ key, before }) => ({ key, ...before && { before } }));
  return { revision, isComplete: true, isLost, changes };
}

/**
 * Whether a time lies between the last entry before a restore and that restore. The old store may
 * have had changes then that the backup lacks. A restore of unknown time counts until the next
 * entry.
 */
function isLostTime(journal: Journal, atMs: number): boolean {
  /** The times of the restores since the entry that is read next. */
  let restoresMs: number[] = [];
  // A time before the entry that precedes the restore is wrong, and so counts as unknown.
  const isLostAfter = (entryMs: number) =>
    entryMs <= atMs && restoresMs.some((ms) => ms === UNKNOWN_TIME || ms < entryMs || ms > atMs);
  for (const entry = journal.newestFirst(); entry.next();) {
    if (entry.kind === EntryKind.Skip) restoresMs.push(restoreOf(entry).atMs);
    if (entry.atMs === UNKNOWN_TIME) continue;
    if (entry.atMs <= atMs) return isLostAfter(entry.atMs);
    restoresMs = [];
  }
  // An evicted restore leaves its revision in the journal's start, with the time of an older entry.
  const { since, sinceMs } = journal.start;
  const evictedMs = timeOfRestore(since, null);
  if (evictedMs !== null && evictedMs > sinceMs) restoresMs.push(evictedMs);
  return isLostAfter(sinceMs);
}

function restoreOf(entry: EntryCursor): JournalRestore {
  const [revision, backupRevision] = [entry.revision, entry.number()];
  const atMs = timeOfRestore(revision, backupRevision) ?? UNKNOWN_TIME;
  return { revision, backupRevision, atMs };
}

/**
 * The revision just before the first change of a range after a time. It is 0 if that change may
 * have been evicted, or if a change without a time may lie on either side. It is also 0 if wrong
 * clocks have put a later time before an earlier one.
 */
function revisionAt(journal: Journal, currentRevision: number, request: PastRequest): number {
  let revision = currentRevision;
  let isInDoubt = false;
  const interval = keyInterval(request.key, request.rangeEnd);
  for (const entry = journal.newestFirst(); entry.next();) {
    if (entry.atMs !== UNKNOWN_TIME && entry.atMs <= request.atMs) {
      return isInDoubt || hasOlderChangeAfter(entry, interval, request.atMs) ? 0 : revision;
    }
    // This entry is later than the time, and so is every one after it.
    if (entry.atMs !== UNKNOWN_TIME) isInDoubt = false;
    if (entry.kind !== EntryKind.TooLarge && entry.changesIn(interval).length === 0) continue;
    revision = entry.revision - 1;
    isInDoubt = entry.atMs === UNKNOWN_TIME;
  }
  const { sinceMs } = journal.start;
  return isInDoubt || sinceMs === UNKNOWN_TIME || sinceMs > request.atMs ? 0 : revision;
}

/** Moves the cursor through the older entries. */
function hasOlderChangeAfter(
  entry: EntryCursor,
  interval: KeyInterval | null,
  atMs: number,
): boolean {
  while (entry.next()) {
    if (entry.atMs === UNKNOWN_TIME || entry.atMs <= atMs) continue;
    if (entry.kind === EntryKind.TooLarge || entry.changesIn(interval).length > 0) return true;
  }
  return false;
}

function changeOf(entry: EntryCursor, { key, before, after }: StoredChange): JournalChange {
  const { kind, revision, atMs } = entry;
  const deletion = kind === EntryKind.Expiry ? ChangeCause.EXPIRY : ChangeCause.DELETE;
  const cause = after === null ? deletion : ChangeCause.PUT;
  return { revision, atMs, by: entry.author(), cause, key, keyCount: 0, ...before && { before } };
}

function tooLargeChange(entry: EntryCursor): JournalChange {
  const change = changeOf(entry, { key: EMPTY_BYTES, before: null, after: null });
  return { ...change, cause: ChangeCause.TOO_LARGE, keyCount: entry.number() };
}
