/** Reads a journal. The work of a query is bounded by the journal's budget. */
import { compareBytes, EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import {
  ChangeCause,
  type ChangesRequest,
  type JournalChange,
  type PastRequest,
} from "../../../proto/journal.ts";
import type { KeyRange } from "../../mvcc/key_interval.ts";
import type { MvccStore } from "../../mvcc/store.ts";
import { covers } from "../footprint.ts";
import { type EntryHead, EntryKind, readChange, type StoredChange, UNKNOWN_TIME } from "./entry.ts";
import type { Journal, OpenEntry } from "./journal.ts";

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
  for (const entry of journal.newestFirst()) {
    const { head } = entry;
    const stored = storedChangesIn(entry, request);
    const isTooLarge = head.kind === EntryKind.TooLarge;
    if (!isTooLarge && stored.length === 0) continue;
    const isListed = head.revision <= through;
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
          ...changeOf(head, change),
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
): { revision: number; isComplete: boolean; changes: JournalChange[] } {
  const revision = request.revision || revisionAt(journal, currentRevision, request);
  const unknown = { revision, isComplete: false, changes: [] };
  if (revision < journal.reach.since) return unknown;
  const firstChanges = new Map<string, JournalChange>();
  for (const entry of journal.newestFirst()) {
    const { head, body } = entry;
    if (head.revision <= revision) break;
    // The store before the restore may have used that revision for a state that is lost.
    if (head.kind === EntryKind.Skip && body.varint() < revision) return unknown;
    for (const change of storedChangesIn(entry, request)) {
      firstChanges.set(latin1(change.key), changeOf(head, change));
    }
  }
  const changes = [...firstChanges.values()].sort((a, b) => compareBytes(a.key, b.key));
  return { revision, isComplete: true, changes };
}

/**
 * The revision just before the first change of a range after a time. It is 0 if that change may
 * have been evicted, or if a change without a time may lie on either side.
 */
function revisionAt(journal: Journal, currentRevision: number, request: PastRequest): number {
  let revision = currentRevision;
  let isInDoubt = false;
  for (const entry of journal.newestFirst()) {
    const { head } = entry;
    const changesRange = () =>
      head.kind === EntryKind.TooLarge || storedChangesIn(entry, request).length > 0;
    if (head.atMs !== UNKNOWN_TIME && head.atMs <= request.atMs) return isInDoubt ? 0 : revision;
    // This entry is later than the time, and so is every one after it.
    if (head.atMs !== UNKNOWN_TIME) isInDoubt = false;
    if (!changesRange()) continue;
    revision = head.revision - 1;
    isInDoubt = head.atMs === UNKNOWN_TIME;
  }
  const { sinceMs } = journal.start;
  return isInDoubt || sinceMs === UNKNOWN_TIME || sinceMs > request.atMs ? 0 : revision;
}

/** An entry's changes of the keys in a range. It consumes the body, if that holds keys. */
function storedChangesIn({ head, body }: OpenEntry, range: KeyRange): StoredChange[] {
  const changes: StoredChange[] = [];
  const hasKeys = head.kind === EntryKind.Write || head.kind === EntryKind.Expiry;
  while (hasKeys && body.remaining > 0) {
    const change = readChange(body, head.revision);
    if (covers(range, change.key)) changes.push(change);
  }
  return changes;
}

function changeOf(head: EntryHead, { key, before, after }: StoredChange): JournalChange {
  const { kind, revision, atMs, by } = head;
  const deletion = kind === EntryKind.Expiry ? ChangeCause.EXPIRY : ChangeCause.DELETE;
  const cause = after === null ? deletion : ChangeCause.PUT;
  return { revision, atMs, by: decodeUtf8(by), cause, key, keyCount: 0, ...before && { before } };
}

function tooLargeChange({ head, body }: OpenEntry): JournalChange {
  const change = changeOf(head, { key: EMPTY_BYTES, before: null, after: null });
  return { ...change, cause: ChangeCause.TOO_LARGE, keyCount: body.varint() };
}
