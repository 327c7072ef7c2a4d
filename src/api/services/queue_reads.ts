/**
 * Serves `RangeRequest.queue`, with which a lock reads the keys of its holders and waiters (the
 * _entries_ of its queue), and skips other keys under the same prefix.
 */
import type { Backend } from "../../backend/backend.ts";
import { equalBytes, latin1, latin1Bytes, prefixEnd } from "../../base/bytes.ts";
import { folderOf, isExclusiveKey, queueFolders } from "../../base/queue_key.ts";
import type { RecordFilter } from "../../core/mvcc/range_pass.ts";
import { NO_LEASE, type RangeResult } from "../../core/mvcc/results.ts";
import type { Machine } from "../../core/state_machine/machine.ts";
import { type RangeRequest, type RangeResponse, SortOrder, SortTarget } from "../../proto/kv.ts";

/**
 * Reading the index blocks the event loop, so a request for more entries than this uses a scan that
 * yields to other work.
 */
const INDEXED_ENTRIES_MAX = 2_048;

/** The longest duration that `QueueState` can carry. */
const DURATION_MS_MAX = 2 ** 32 - 1;

/** The folders that hold the requested entries. */
function foldersOf({ key, queue }: RangeRequest): string[] {
  const prefix = latin1(key);
  return queueFolders(prefix).filter((it) => !queue?.skipsReaders || it !== `${prefix}read/`);
}

/** Returns the filter with which a scan keeps only the entries of the requested queue. */
export function queueFilter(request: RangeRequest): RecordFilter {
  const folders = foldersOf(request);
  return (segment, offset) => {
    const lease = segment.lease(offset);
    if (lease === NO_LEASE) return false;
    const keyText = latin1(segment.key(offset));
    return isExclusiveKey(keyText, lease) && folders.includes(folderOf(keyText));
  };
}

/** Reads a queue's entries from the queue index. Returns null if the request needs a scan. */
export function readIndexedQueue(
  { store, leases: { queues } }: Machine,
  request: RangeRequest,
): RangeResult | null {
  if (queues === undefined || !fitsIndex(request)) return null;
  const { key, rangeEnd, limit, sortOrder, minCreateRevision, maxCreateRevision } = request;
  const get = (keyText: string) => store.get(latin1Bytes(keyText))!;
  const search = {
    from: minCreateRevision,
    through: maxCreateRevision || Infinity,
    countMax: limit + 1,
    prefersNewest: sortOrder === SortOrder.DESCEND,
    createRevisionOf: (keyText: string) => get(keyText).createRevision,
  };
  const direction = search.prefersNewest ? -1 : 1;
  const entries = foldersOf(request).flatMap((folder) => queues.search(folder, search))
    .sort((a, b) => direction * (a.createRevision - b.createRevision));
  return {
    revision: store.revision,
    kvs: entries.slice(0, limit).map(({ keyText }) => get(keyText)),
    more: entries.length > limit,
    count: store.tree.countAlive({ start: key, end: rangeEnd }),
  };
}

/**
 * Whether the index can serve a request. Safety: the index returns keys of the whole prefix, so the
 * request, whose range was authorized, must cover the whole prefix.
 */
function fitsIndex(request: RangeRequest): boolean {
  const { key, rangeEnd, limit, sortTarget, sortOrder } = request;
  const isWholePrefix = latin1(key).endsWith("/") && equalBytes(rangeEnd, prefixEnd(key));
  const isByAge = sortTarget === SortTarget.CREATE && sortOrder !== SortOrder.NONE;
  const isPlain = request.revision === 0 && !request.keysOnly && !request.countOnly &&
    request.minModRevision === 0 && request.maxModRevision === 0;
  return isWholePrefix && isByAge && isPlain && limit > 0 && limit <= INDEXED_ENTRIES_MAX;
}

/** Adds `RangeResponse.queue` if the lease of a lock's holder or waiter is past its deadline. */
export function withQueueState(
  { onDemand, machine }: Backend,
  request: RangeRequest,
  response: RangeResponse,
): RangeResponse {
  if (!onDemand) return response;
  const returned = response.kvs.map(({ lease }) => lease);
  // Why: the entries of many killed waiters, which are not overdue yet, may fill the response.
  const oldest = { ...request, sortOrder: SortOrder.ASCEND };
  const front = response.more ? readIndexedQueue(machine, oldest)?.kvs ?? [] : [];
  const leases = new Set([...returned, ...front.map(({ lease }) => lease)]);
  const expiry = onDemand.overdueExpiry([...leases]);
  if (expiry === null) return response;
  const queue = {
    overdueMs: Math.min(onDemand.overdueMs(returned), DURATION_MS_MAX),
    expiresInMs: Math.min(expiry.inMs, DURATION_MS_MAX),
    expiresByDateInMs: expiry.byDateInMs <= DURATION_MS_MAX ? expiry.byDateInMs : 0,
    overdueCount: expiry.count,
    isLongOverdue: expiry.isLongOverdue,
  };
  return { ...response, queue };
}
