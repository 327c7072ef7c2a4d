/**
 * The permissions that each key-value request requires. The state machine checks requests that go
 * through the log, and the API those served locally. Ref: etcd server/etcdserver/apply/auth.go.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../../proto/kv.ts";
import type { NextRequest, QueueName } from "../../../proto/jobs.ts";
import { type ExtendedTxnRequest, outlineOfTxn } from "../../../proto/keys.ts";
import { outlineOfNext, QueueKeys } from "../jobs/queue_keys.ts";
import { movingRangesOf } from "../numbering.ts";
import type { UserRights } from "./user_rights.ts";

/** A range requires read access to its interval. */
export function mayRange(user: UserRights, { key, rangeEnd }: RangeRequest): boolean {
  return user.mayRead(key, rangeEnd);
}

/**
 * A put requires write access to the key and to all keys on its lease. `prevKv` also requires read
 * access.
 */
export function mayPut(user: UserRights, { key, lease, prevKv }: PutRequest): boolean {
  return user.mayWrite(key, EMPTY_BYTES) && user.mayWriteKeysOf(lease) &&
    (!prevKv || user.mayRead(key, EMPTY_BYTES));
}

/** A delete requires write access to its interval. `prevKv` also requires read access. */
export function mayDeleteRange(
  user: UserRights,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
): boolean {
  return user.mayWrite(key, rangeEnd) && (!prevKv || user.mayRead(key, rangeEnd));
}

/**
 * A transaction requires read access to all compared keys, and permission for every operation in
 * both branches, recursively.
 */
export function mayTxn(user: UserRights, { compare, success, failure }: TxnRequest): boolean {
  if (user.isRoot) return true;
  const may = (op: RequestOp) => mayOperate(user, op);
  return compare.every(({ key, rangeEnd }) => user.mayRead(key, rangeEnd)) &&
    success.every(may) && failure.every(may);
}

/**
 * An increment requires read and write access to its key; an expiring put or a touch, write access.
 */
export function mayExtendedTxn(user: UserRights, request: ExtendedTxnRequest): boolean {
  return user.isRoot || mayTxn(user, outlineOfTxn(request));
}

/** A numbering also requires read and write access to the ranges within which its keys may move. */
export function mayCountingTxn(user: UserRights, request: ExtendedTxnRequest): boolean {
  if (user.isRoot) return true;
  return mayExtendedTxn(user, request) && movingRangesOf(request)
    .every(({ key, rangeEnd }) => user.mayRead(key, rangeEnd) && user.mayWrite(key, rangeEnd));
}

/**
 * A `Next` requires read and write access to all keys of its queue, and permission for its
 * transaction.
 */
export function mayNext(user: UserRights, request: NextRequest): boolean {
  return user.isRoot || mayTxn(user, outlineOfNext(request));
}

/** A `Wait` requires read access to all keys of its queue. */
export function mayWait(user: UserRights, queue: QueueName): boolean {
  return new QueueKeys(queue).ranges.every(({ key, rangeEnd }) => user.mayRead(key, rangeEnd));
}

/** Whether a user may run one operation of a transaction. */
export function mayOperate(user: UserRights, op: RequestOp): boolean {
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = op;
  return (requestRange === undefined || mayRange(user, requestRange)) &&
    (requestPut === undefined || mayPut(user, requestPut)) &&
    (requestDeleteRange === undefined || mayDeleteRange(user, requestDeleteRange)) &&
    (requestTxn === undefined || mayTxn(user, requestTxn));
}
