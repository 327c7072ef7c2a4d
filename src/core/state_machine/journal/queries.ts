/** Reads a journal. The work of a query is bounded by the journal's budget. */
import { compareBytes, EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import {
  ChangeCause,
  type ChangesRequest,
  type JournalChange,
  type PastKey,
  type PastRequest,
} from "../../../proto/journal.ts";
import { type KeyInterval, keyInterval } from "../../mvcc/key_interval.ts";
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
): { changes: JournalChange[]; more: boolean } {
  const through = request.revision || Infinity;
  const limit = request.limit || Infinity;
  const changes: JournalChange[] = [];
  let byteLength = 0;
  /** The value that each key had after the current entry, if a later one has changed it. */
  const values = new Map<string, Uint8Array | undefined>();
  let isStoreCurrent = true;
  const interval = keyInterval(request.key, request.rangeEnd);
  for (const entry = journal.newestFirst(); entry.next();) {
    const stored = entry.changesIn(interval);
    const isTooLarge = entry.kind === EntryKind.TooLarge;
    if (!isTooLarge && stored.length === 0) continue;
    const isListed = entry.revision <= through;
    if (isListed && (changes.length >= limit || byteLength >= PAGE_BYTES)) {
      return { changes, more: true };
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
  return { changes, more: false };
}

/** The state of a range at a past revision or time, as far as the journal knows it. */
export function pastOf(
  journal: Journal,
  currentRevision: number,
  request: PastRequest,
): { revision: number; isComplete: boolean; changes: PastKey[] } {
  const revision = request.revision || revisionAt(journal, currentRevision, request);
  const unknown = { revision, isComplete: false, changes: [] };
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
  return { revision, isComplete: true, changes };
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
