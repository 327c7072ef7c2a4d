/** Enforces `Backend.dataLimits`, the limits on the data that one request holds in memory. */
import type { Backend } from "../../backend/backend.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { type KeyInterval, keyInterval } from "../../core/mvcc/key_interval.ts";
import { sizeOfKeys } from "../../core/mvcc/range_pass.ts";
import type { MvccStore } from "../../core/mvcc/store.ts";
import type { RangeRequest, RequestOp } from "../../proto/kv.ts";

const READ_REMEDY = "read the range in key order with a limit, as entries() does";
const DELETE_REMEDY = "delete the range in parts, as deleteAll() does";

/** A request exceeds the limit. Clients recognize "too much data", and retry with smaller pages. */
export class TooMuchDataError extends RpcError {
  /** @param remedy How to page the request. */
  constructor(action: "reads" | "deletes", bytesMax: number, remedy: string) {
    const message = `kvorum: the request ${action} too much data: the limit is ${bytesMax} bytes`;
    super(GrpcCode.RESOURCE_EXHAUSTED, `${message}; ${remedy}`);
  }
}

/** The error for a range that exceeds the limit. */
export function rangeTooLarge(bytesMax: number): TooMuchDataError {
  return new TooMuchDataError("reads", bytesMax, READ_REMEDY);
}

/**
 * Checks a write before it is proposed, because it cannot be rejected afterwards. Deleted values
 * count even if the response omits them: the delete reads them, and a watcher may receive them.
 *
 * @throws {TooMuchDataError} if any branch of the operations would exceed the limit now
 */
export function checkWriteBytes({ machine: { store }, dataLimits }: Backend, op: RequestOp): void {
  const bytesMax = dataLimits.writeBytesMax;
  if (bytesMax === Infinity || store.bytesTotal <= bytesMax && op.requestTxn === undefined) return;
  // A backup of a cluster can hold one value that exceeds the limit.
  if (op.requestDeleteRange?.rangeEnd.length === 0) return;
  const { read, deleted } = bytesOf(store, [op]);
  // By this suffix a client knows that an earlier attempt of the write may have been applied.
  const reject = (action: "reads" | "deletes", remedy: string) =>
    new TooMuchDataError(action, bytesMax, `${remedy}: request rejected`);
  if (read > bytesMax) throw reject("reads", READ_REMEDY);
  if (deleted > bytesMax) throw reject("deletes", DELETE_REMEDY);
}

function bytesOf(store: MvccStore, ops: readonly RequestOp[]): { read: number; deleted: number } {
  let [read, deleted] = [0, 0];
  for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of ops) {
    if (requestRange !== undefined && returnsAll(requestRange)) {
      read += bytesIn(store, keyInterval(requestRange.key, requestRange.rangeEnd));
    } else if (requestPut?.prevKv) {
      read += bytesIn(store, keyInterval(requestPut.key, new Uint8Array()));
    } else if (requestDeleteRange !== undefined) {
      deleted += bytesIn(store, keyInterval(requestDeleteRange.key, requestDeleteRange.rangeEnd));
    } else if (requestTxn !== undefined) {
      const branches = [requestTxn.success, requestTxn.failure].map((it) => bytesOf(store, it));
      read += Math.max(...branches.map((branch) => branch.read));
      deleted += Math.max(...branches.map((branch) => branch.deleted));
    }
  }
  return { read, deleted };
}

/** The size of any other range is known only as it is read, after the write. */
function returnsAll(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const isFiltered = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision;
  const isPartial = request.limit > 0 || request.keysOnly || request.countOnly;
  return request.revision <= 0 && !isPartial && !isFiltered;
}

function bytesIn({ tree }: MvccStore, interval: KeyInterval | null): number {
  if (interval === null) return 0;
  return sizeOfKeys(tree.countAlive(interval), tree.aliveBytes(interval) ?? 0);
}
