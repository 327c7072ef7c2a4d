/** Detects keys that a transaction writes twice. */
import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, equalBytes, isFromKey, latin1 } from "../../base/bytes.ts";
import type { DeleteRangeRequest, RequestOp } from "../../proto/kv.ts";
import { IntervalTree } from "./watch/interval_tree.ts";
import { isSingleKey, keyInterval } from "./key_interval.ts";

/** All writes of a list of operations, in any branch of its nested transactions. */
interface Writes {
  /** The keys put, indexed by their Latin-1 text. */
  readonly puts: Map<string, Uint8Array>;
  readonly deletes: IntervalTree<true>;
}

/**
 * Whether a list of operations puts a key twice, or both puts and deletes it, including in nested
 * transactions. The two branches of a nested transaction may put the same key, since only one runs.
 * Ref: etcd v3rpc/key.go, checkIntervals.
 *
 * Two quirks match etcd. A range end is compared literally, so a delete to the last key (a
 * zero-byte end) overlaps nothing. And a nested put is not checked against the deletes of later
 * nested transactions.
 */
export function hasOverlaps(ops: readonly RequestOp[]): boolean {
  return mayOverlap(ops) && collect(ops) === null;
}

/**
 * A fast pre-check: whether any two writes overlap, even in mutually exclusive branches. Usually
 * none do, and this is several times faster than `collect`.
 */
function mayOverlap(ops: readonly RequestOp[]): boolean {
  const puts: Uint8Array[] = [];
  const deletes: DeleteRangeRequest[] = [];
  flatten(ops, puts, deletes);
  puts.sort(compareBytes);
  return puts.some((key, i) => i > 0 && equalBytes(key, puts[i - 1])) ||
    deletes.some(({ key, rangeEnd }) => {
      const next = puts[partitionPoint(puts.length, (i) => compareBytes(puts[i], key) < 0)];
      if (next === undefined) return false;
      return isSingleKey(rangeEnd) ? equalBytes(next, key) : compareBytes(next, rangeEnd) < 0;
    });
}

function flatten(
  ops: readonly RequestOp[],
  puts: Uint8Array[],
  deletes: DeleteRangeRequest[],
): void {
  for (const { requestPut, requestDeleteRange, requestTxn } of ops) {
    if (requestPut !== undefined) puts.push(requestPut.key);
    if (requestDeleteRange !== undefined) deletes.push(requestDeleteRange);
    if (requestTxn === undefined) continue;
    flatten(requestTxn.success, puts, deletes);
    flatten(requestTxn.failure, puts, deletes);
  }
}

/** Collects the writes of `ops`. Returns null if any overlap. */
function collect(ops: readonly RequestOp[]): Writes | null {
  const writes: Writes = { puts: new Map(), deletes: new IntervalTree() };
  for (const { requestDeleteRange } of ops) {
    if (requestDeleteRange === undefined) continue;
    const { key, rangeEnd } = requestDeleteRange;
    const interval = keyInterval(key, rangeEnd);
    if (interval !== null && !isFromKey(rangeEnd)) writes.deletes.set(interval, true);
  }
  for (const { requestTxn } of ops) {
    if (requestTxn === undefined) continue;
    const success = collect(requestTxn.success);
    const failure = collect(requestTxn.failure);
    if (success === null || failure === null) return null;
    if (overlaps(success.puts, writes) || overlaps(failure.puts, writes)) return null;
    for (const branch of [success, failure]) {
      for (const [name, key] of branch.puts) writes.puts.set(name, key);
      branch.deletes.forEach((interval) => writes.deletes.set(interval, true));
    }
  }
  for (const { requestPut } of ops) {
    if (requestPut === undefined) continue;
    const { key } = requestPut;
    const name = latin1(key);
    if (writes.puts.has(name) || writes.deletes.covers(key)) return null;
    writes.puts.set(name, key);
  }
  return writes;
}

function overlaps(puts: ReadonlyMap<string, Uint8Array>, writes: Writes): boolean {
  for (const [name, key] of puts) {
    if (writes.puts.has(name) || writes.deletes.covers(key)) return true;
  }
  return false;
}
