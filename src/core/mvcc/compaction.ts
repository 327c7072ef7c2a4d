/** The _scrub_: incrementally removes the records that a compaction has made unreachable. */
import { SEGMENT_RECORDS_MAX } from "../../base/limits.ts";
import type { KeyLookup } from "./containers.ts";
import { type KeyTable, PREFETCH_KEYS_MAX } from "./index/key_table.ts";
import type { KeyTree } from "./index/key_tree.ts";
import type { RecordLog } from "./record_log.ts";
import type { RevisionLog } from "./revision_log.ts";
import { RECORD_BYTES_MIN, type Segment } from "./segment.ts";

/** The progress of a scrub. It is part of snapshots. */
export interface ScrubState {
  /** The scrub covers segments that start before this revision. */
  endMain: number;
  /** The number of segments, from the start of the log, that are already scrubbed. */
  done: number;
}

/**
 * Whether compaction keeps a record. It keeps every record at or after the compact revision and,
 * for each key that exists at that revision, its value there. A tombstone exactly at the compact
 * revision stays, so that a watch from that revision sees the delete.
 *
 *     history of a key       put 2, put 4, delete 6, put 8
 *     compacted at 3         put 2, put 4, delete 6, put 8
 *     compacted at 4                put 4, delete 6, put 8
 *     compacted at 6                       delete 6, put 8
 *     compacted at 7                                 put 8
 */
function isKept(
  log: RevisionLog,
  table: KeyTable,
  segment: Segment,
  offset: number,
  compactRevision: number,
): boolean {
  if (segment.main(offset) >= compactRevision) return true;
  if (segment.isTombstone(offset)) return false;
  const entry = table.findRecord(segment, offset);
  return isNewestAt(log, table, entry, segment, offset, compactRevision);
}

/**
 * Whether a record is its key's newest at or before `revision`. `entry` is the key's table entry.
 */
export function isNewestAt(
  log: RecordLog,
  table: KeyLookup,
  entry: number,
  segment: Segment,
  offset: number,
  revision: number,
): boolean {
  return log.seek(table.segment(entry), table.offset(entry), revision) &&
    log.segment.main(log.offset) === segment.main(offset) &&
    log.segment.sub(log.offset) === segment.sub(offset);
}

/**
 * Scrubs about `budgetBytes` of segments, and at least one. Returns whether the scrub is complete.
 *
 * The result depends only on the log's contents. Each segment is kept, dropped or rewritten, and a
 * rewritten or small one is merged into its predecessor if both fit in one segment.
 */
export function scrubStep(
  log: RevisionLog,
  table: KeyTable,
  tree: KeyTree,
  compactRevision: number,
  state: ScrubState,
  budgetBytes: number,
): boolean {
  let looked = 0;
  do {
    if (isScrubbed(log, state)) return true;
    looked += weightOf(log.segments[state.done]);
    scrubSegment(log, table, tree, compactRevision, state);
  } while (looked < budgetBytes);
  return isScrubbed(log, state);
}

/** What a segment counts against the budget of a step. */
export function weightOf(segment: Segment): number {
  return Math.max(segment.length, segment.count * RECORD_BYTES_MIN);
}

/** Whether the scrub merges a segment into its predecessor even if it keeps all its records. */
export function isSmall(log: RevisionLog, segment: Segment): boolean {
  return segment.length < log.segmentBytes / 4;
}

/** Whether a scrub has passed all of its segments. */
export function isScrubbed({ segments }: RevisionLog, { done, endMain }: ScrubState): boolean {
  return !segments[done].sealed || segments[done].firstMain >= endMain;
}

function scrubSegment(
  log: RevisionLog,
  table: KeyTable,
  tree: KeyTree,
  compactRevision: number,
  state: ScrubState,
): void {
  const segment = log.segments[state.done];
  const kept = segment.garbageFrom <= compactRevision
    ? keptOffsets(log, table, segment, compactRevision)
    : null;
  const keptCount = kept === null ? segment.count : kept.length;
  const keptBytes = kept === null
    ? segment.length
    : kept.reduce((sum, offset) => sum + segment.recordBytes(offset), 0);
  const before = state.done > 0 ? log.segments[state.done - 1] : null;
  const whole = keptBytes === segment.length;
  const joins = keptBytes > 0 && before !== null && (!whole || isSmall(log, segment)) &&
    before.length + keptBytes <= log.segmentBytes &&
    before.count + keptCount <= SEGMENT_RECORDS_MAX;
  if (whole && !joins) {
    if (kept !== null) segment.garbageFrom = compactRevision + 1;
    state.done++;
    return;
  }
  const sources: [Segment, readonly number[]][] = [[segment, kept ?? allOffsets(segment)]];
  if (joins) sources.unshift([before, allOffsets(before)]);
  const replacement = keptBytes === 0 ? null : copyRecords(log, table, sources, keptBytes);
  dropEntries(table, tree, segment, compactRevision);
  const first = joins ? state.done - 1 : state.done;
  if (replacement !== null) {
    replacement.garbageFrom = Math.max(
      compactRevision + 1,
      Math.min(...sources.map(([source]) => source.garbageFrom)),
    );
  }
  log.replace(first, sources.length, replacement);
  state.done = replacement === null ? first : first + 1;
}

function keptOffsets(
  log: RevisionLog,
  table: KeyTable,
  segment: Segment,
  compactRevision: number,
): number[] {
  const kept: number[] = [];
  forEachRecord(table, segment, allOffsets(segment), (offset) => {
    if (isKept(log, table, segment, offset, compactRevision)) kept.push(offset);
  });
  return kept;
}

/** Visits records in batches, prefetching the table entries of their keys. */
function forEachRecord(
  table: KeyTable,
  segment: Segment,
  offsets: readonly number[],
  visit: (offset: number) => void,
): void {
  for (let from = 0; from < offsets.length; from += PREFETCH_KEYS_MAX) {
    const some = offsets.slice(from, from + PREFETCH_KEYS_MAX);
    for (const offset of some) table.expectRecord(segment, offset);
    table.touchExpected();
    some.forEach(visit);
  }
}

function allOffsets(segment: Segment): number[] {
  return Array.from({ length: segment.count }, (_, ordinal) => segment.offsetAt(ordinal));
}

/**
 * Copies records into a new sealed segment, and updates the table for keys whose newest record
 * moves.
 */
function copyRecords(
  log: RevisionLog,
  table: KeyTable,
  sources: readonly [Segment, readonly number[]][],
  keptBytes: number,
): Segment {
  let capacity = keptBytes;
  if (sources.length > 1) capacity += sources[0][0].length;
  const target = log.newSegment(capacity);
  for (const [source, offsets] of sources) {
    forEachRecord(table, source, offsets, (offset) => {
      const byteCount = source.recordBytes(offset);
      const to = target.allocate(byteCount, source.main(offset), capacity);
      target.bytes.set(source.part(offset, byteCount), to);
      const entry = table.findRecord(source, offset);
      if (table.foundSegment === source && table.foundOffset === offset) {
        table.set(entry, target, to, !source.isTombstone(offset));
      }
    });
  }
  target.seal();
  return target;
}

/** Removes from the index the keys whose newest record is a compacted tombstone in this segment. */
function dropEntries(
  table: KeyTable,
  tree: KeyTree,
  segment: Segment,
  compactRevision: number,
): void {
  for (const offset of allOffsets(segment)) {
    if (!segment.isTombstone(offset) || segment.main(offset) >= compactRevision) continue;
    const entry = table.findRecord(segment, offset);
    if (entry < 0 || table.foundSegment !== segment || table.foundOffset !== offset) continue;
    const key = segment.key(offset);
    tree.remove(key);
    table.remove(key, entry);
  }
}
