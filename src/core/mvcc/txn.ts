import { assert } from "../../base/assert.ts";
import { isFromKey } from "../../base/bytes.ts";
import { TXN_READ_KEYS_MAX, WRITE_UNITS_MAX } from "../../base/limits.ts";
import { ComparePass, compareUnits } from "./compare.ts";
import { IntervalTree } from "./watch/interval_tree.ts";
import { isSingleKey, keyInterval } from "./key_interval.ts";
import type * as etcd from "./results.ts";
import { type MvccReason, NO_LEASE, type OpResult, type TxnResult } from "./results.ts";
import { keysToRead, RangePass } from "./range_pass.ts";
import { DELETE_UNITS, type StepBudget, unlimited } from "../../base/step_budget.ts";
import type { MvccStore } from "./store.ts";
import type { StoreView } from "./store_view.ts";
import type { WriteTxn } from "./write_txn.ts";
import type {
  Compare,
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
} from "../../proto/kv.ts";
import type { Pass } from "./pass.ts";

/** Reports whether a lease exists. Checked before a key is attached to it. */
export type LeaseExists = (lease: bigint) => boolean;

/** Implements the operations of a transaction that are not etcd's. */
export interface TxnExtension {
  /**
   * Returns why an operation cannot run, or null. It is called for each before the first write.
   * @param isDeleted Whether an earlier operation of the transaction deletes a key.
   */
  check(op: RequestOp, isDeleted: (key: Uint8Array) => boolean): MvccReason | null;
  /** Runs an operation that has passed `check`. */
  run(op: RequestOp, txn: WriteTxn): ResponseOp;
}

/**
 * Limits on the work of one command. Safety: they affect results, so all members must use the same
 * values.
 */
export interface TxnLimits {
  /**
   * The most keys that a transaction's ranges read synchronously. Ranges beyond that are deferred.
   */
  readonly readKeysMax: number;
  /**
   * The most budget units that comparisons and deletes may cost. Beyond that the command is
   * rejected.
   */
  readonly writeUnitsMax: number;
}

const TXN_LIMITS: TxnLimits = { readKeysMax: TXN_READ_KEYS_MAX, writeUnitsMax: WRITE_UNITS_MAX };

/** Executes a standalone put. */
export function executePut(
  store: MvccStore,
  request: PutRequest,
  leaseExists: LeaseExists,
): etcd.PutResult | MvccReason {
  const reason = checkPut(store, request, leaseExists);
  if (reason !== null) return reason;
  const txn = store.begin();
  const result = put(store, txn, request);
  txn.end();
  return result;
}

/** Executes a standalone delete. */
export function executeDeleteRange(
  store: MvccStore,
  request: DeleteRangeRequest,
  { writeUnitsMax }: TxnLimits = TXN_LIMITS,
): etcd.DeleteRangeResult | MvccReason {
  if (deleteUnits(store, request) > writeUnitsMax) return "write too large";
  const txn = store.begin();
  const result = deleteRange(store, txn, request);
  txn.end();
  return result;
}

/**
 * Executes a transaction in three phases: evaluate all comparisons, including nested ones, against
 * the state before it; validate every operation on the chosen path; then run the operations in
 * order. Ref: etcd server/etcdserver/txn/txn.go.
 *
 * Safety: a slow command would stall all members at once, including their heartbeats. A transaction
 * that compares or deletes too much is therefore rejected, and an expensive range is returned as a
 * pass, which only the member serving the client runs. Both decisions depend only on live key
 * counts, which are equal on all members.
 */
export function executeTxn(
  store: MvccStore,
  request: TxnRequest,
  leaseExists: LeaseExists,
  { readKeysMax, writeUnitsMax }: TxnLimits = TXN_LIMITS,
  extension?: TxnExtension,
): etcd.TxnResult | MvccReason {
  const budget = { units: writeUnitsMax };
  const path = choosePath(store, request, budget);
  if (budget.units < 0) return "write too large";
  const reason = checkPath(store, path, leaseExists, new IntervalTree(), budget, extension);
  if (reason !== null) return reason;
  const txn = store.begin();
  const result = run(store, txn, path, { units: readKeysMax }, extension);
  result.revision = txn.end().revision;
  return result;
}

/** Whether a transaction contains only ranges, so that it need not go through the log. */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  const isRange = (op: RequestOp) => op.requestRange !== undefined;
  return request.success.every(isRange) && request.failure.every(isRange);
}

/**
 * Whether a read-only transaction may be served from possibly stale local state. One with only
 * comparisons may not. Ref: etcd v3_server.go, Txn.
 */
export function isSerializableTxn({ success, failure }: TxnRequest): boolean {
  const ranges = [...success, ...failure];
  return ranges.length > 0 && ranges.every(({ requestRange }) => requestRange?.serializable);
}

/** Whether any part of a transaction refers to a key range, and so needs the ordered index. */
export function namesIntervals({ compare, success, failure }: TxnRequest): boolean {
  const isInterval = (named?: { readonly rangeEnd: Uint8Array }) =>
    named !== undefined && !isSingleKey(named.rangeEnd);
  return compare.some(isInterval) ||
    [...success, ...failure].some(({ requestRange, requestDeleteRange, requestTxn }) =>
      isInterval(requestRange) || isInterval(requestDeleteRange) ||
      requestTxn !== undefined && namesIntervals(requestTxn)
    );
}

/**
 * A transaction with all comparisons evaluated: the operations to run, and the paths of nested
 * transactions.
 */
interface Path {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  /** In the order of the nested transactions among `ops`. */
  readonly nested: readonly Path[];
}

function comparesHold(store: MvccStore, compares: readonly Compare[]): boolean {
  const pass = new ComparePass(store, compares, store.revision);
  const holds = pass.step(unlimited());
  // etcd counts each comparison as a range in its metrics.
  store.counts.ranges += pass.comparedCount;
  return holds === true;
}

/**
 * Evaluates the comparisons recursively. If the budget goes negative, the result is meaningless and
 * the caller rejects the transaction.
 */
function choosePath(store: MvccStore, request: TxnRequest, budget: StepBudget): Path {
  budget.units -= compareUnits(store, request.compare);
  const succeeded = budget.units >= 0 && comparesHold(store, request.compare);
  const ops = succeeded ? request.success : request.failure;
  const nested: Path[] = [];
  for (const { requestTxn } of ops) {
    if (requestTxn !== undefined) nested.push(choosePath(store, requestTxn, budget));
  }
  return { succeeded, ops, nested };
}

/**
 * Returns why a path cannot run, or null. `deleted` collects the open-ended deletes seen so far.
 *
 * Why: an open-ended delete followed by a put in its range passes request validation. If that put
 * has `ignoreValue` or `ignoreLease`, its key no longer exists. etcd 3.8 panics; here the whole
 * transaction fails.
 */
function checkPath(
  store: MvccStore,
  path: Path,
  leaseExists: LeaseExists,
  deleted: IntervalTree<true>,
  budget: StepBudget,
  extension: TxnExtension | undefined,
): MvccReason | null {
  let nestedIndex = 0;
  for (const op of path.ops) {
    let reason: MvccReason | null = null;
    if (op.requestRange !== undefined) {
      reason = checkRevision(store, op.requestRange.revision, store.revision);
    } else if (op.requestPut !== undefined) {
      reason = checkPut(store, op.requestPut, leaseExists);
      const { key, ignoreValue, ignoreLease } = op.requestPut;
      if (reason === null && (ignoreValue || ignoreLease) && deleted.covers(key)) {
        reason = "key not found";
      }
    } else if (op.requestDeleteRange !== undefined) {
      const { key, rangeEnd } = op.requestDeleteRange;
      // Invariant: `checkTxnRequest` has rejected a put after any other delete of its key.
      if (isFromKey(rangeEnd)) deleted.set({ start: key, end: null }, true);
      budget.units -= deleteUnits(store, op.requestDeleteRange);
      if (budget.units < 0) reason = "write too large";
    } else if (op.requestTxn !== undefined) {
      reason = checkPath(
        store,
        path.nested[nestedIndex++],
        leaseExists,
        deleted,
        budget,
        extension,
      );
    } else if (extension !== undefined) {
      reason = extension.check(op, (key) => deleted.covers(key));
    }
    if (reason !== null) return reason;
  }
  return null;
}

/**
 * The cost of a delete in budget units. It depends only on the store's contents, so it is equal on
 * all members.
 */
export function deleteUnits(
  store: StoreView,
  { key, rangeEnd }: Pick<DeleteRangeRequest, "key" | "rangeEnd">,
): number {
  const interval = isSingleKey(rangeEnd) ? null : keyInterval(key, rangeEnd);
  return interval === null ? 0 : store.tree.countAlive(interval) * DELETE_UNITS;
}

/**
 * Returns why a transaction's range cannot read `revision`, or null. It is checked up front,
 * because writes cannot be rolled back.
 */
function checkRevision(
  store: StoreView,
  revision: number,
  newest: number,
): MvccReason | null {
  if (revision === 0) return null;
  if (revision > newest) return "future revision";
  return revision < store.compactRevision ? "compacted" : null;
}

function checkPut(
  store: MvccStore,
  request: PutRequest,
  leaseExists: LeaseExists,
): MvccReason | null {
  if (request.lease !== NO_LEASE && !leaseExists(request.lease)) return "lease not found";
  if (!request.ignoreValue && !request.ignoreLease) return null;
  return store.get(request.key) === null ? "key not found" : null;
}

function run(
  store: MvccStore,
  txn: WriteTxn,
  path: Path,
  budget: StepBudget,
  extension: TxnExtension | undefined,
): etcd.TxnResult {
  let nestedIndex = 0;
  const responses = path.ops.map((op): etcd.OpResult => {
    if (op.requestRange !== undefined) return range(store, txn, op.requestRange, budget);
    if (op.requestPut !== undefined) return { put: put(store, txn, op.requestPut) };
    if (op.requestDeleteRange !== undefined) {
      return { deleteRange: deleteRange(store, txn, op.requestDeleteRange) };
    }
    if (op.requestTxn !== undefined) {
      return { txn: run(store, txn, path.nested[nestedIndex++], budget, extension) };
    }
    return extension === undefined ? {} : { extended: extension.run(op, txn) };
  });
  return { revision: 0, succeeded: path.succeeded, responses };
}

/** Executes a range, or defers it as a pass over the current moment if it exceeds the budget. */
function range(
  store: MvccStore,
  txn: WriteTxn,
  request: RangeRequest,
  budget: StepBudget,
): etcd.OpResult {
  try {
    const units = keysToRead(store, request);
    if (units > budget.units) {
      store.counts.ranges++;
      return { rangePass: new RangePass(store, request, txn.moment) };
    }
    budget.units -= units;
    const range = store.range(request);
    assert(typeof range !== "string", "A transaction's range must be validated before it runs");
    return { range };
  } catch (error) {
    // Safety: the command is committed, so a read that only feeds its response must not fail it.
    if (!store.parts.isReadFailure(error)) throw error;
    return { rangePass: failedRange(error) };
  }
}

function failedRange(error: unknown): etcd.DeferredRange {
  const pass: etcd.DeferredRange = {
    isShort: true,
    isCompacted: false,
    keyCount: 0,
    byteCount: 0,
    shortenTo: () => pass,
    step() {
      throw error;
    },
  };
  return pass;
}

function put(store: MvccStore, txn: WriteTxn, request: PutRequest): etcd.PutResult {
  let previous: KeyValue | null = null;
  if (request.prevKv || request.ignoreValue || request.ignoreLease) {
    // etcd counts this read as a range in its metrics.
    store.counts.ranges++;
    previous = store.get(request.key);
  }
  let { value, lease } = request;
  if (request.ignoreValue || request.ignoreLease) {
    assert(previous !== null, "A put with ignoreValue or ignoreLease needs an existing key");
    if (request.ignoreValue) value = previous.value;
    if (request.ignoreLease) lease = previous.lease;
  }
  txn.put(request.key, value, lease);
  return { revision: txn.revision, prevKv: request.prevKv ? previous : null };
}

function deleteRange(
  store: MvccStore,
  txn: WriteTxn,
  request: DeleteRangeRequest,
): etcd.DeleteRangeResult {
  const prevKvs: KeyValue[] = [];
  // etcd counts this read as a range in its metrics.
  if (request.prevKv) store.counts.ranges++;
  const deleted = txn.deleteRange(request.key, request.rangeEnd, request.prevKv ? prevKvs : null);
  return { revision: txn.revision, deleted, prevKvs };
}

/** Executes a read-only transaction in steps, entirely at one revision. */
export class ReadTxnPass implements Pass<TxnResult | MvccReason> {
  readonly #store: StoreView;
  readonly #request: TxnRequest;
  readonly #revision: number;
  readonly #compares: ComparePass;
  /** The ranges of the chosen branch; null until the comparisons are done. */
  #ranges: RangePass[] | null = null;
  #succeeded = false;
  readonly #responses: OpResult[] = [];
  /** The number of keys in the completed ranges. */
  #keyCount = 0;

  constructor(store: StoreView, request: TxnRequest) {
    this.#store = store;
    this.#request = request;
    this.#revision = store.revision;
    this.#compares = new ComparePass(store, request.compare, store.revision);
  }

  /** Whether every comparison and range is for a single key, and they need few pages. */
  get isShort(): boolean {
    const { compare, success, failure } = this.#request;
    const isOfOne = ({ rangeEnd }: { readonly rangeEnd: Uint8Array }) => isSingleKey(rangeEnd);
    const reads = ({ requestRange }: RequestOp) =>
      requestRange === undefined || isOfOne(requestRange);
    const isFew = compare.length + Math.max(success.length, failure.length) <=
      this.#store.parts.bounds.shortTxnKeysMax;
    return isFew && compare.every(isOfOne) && success.every(reads) && failure.every(reads);
  }

  /** The number of keys held for the result. */
  get keyCount(): number {
    return this.#keyCount + (this.#ranges?.[this.#responses.length]?.keyCount ?? 0);
  }

  /** The encoded size of the keys and values held for the result. */
  get byteCount(): number {
    return this.#ranges?.reduce((sum, { byteCount }) => sum + byteCount, 0) ?? 0;
  }

  /** The budget units that the ranges have spent on counting keys from history. */
  get historyUnits(): number {
    return this.#ranges?.reduce((sum, { historyUnits }) => sum + historyUnits, 0) ?? 0;
  }

  /** Whether the store has been compacted past the revision. */
  get isCompacted(): boolean {
    if (this.#ranges === null) return this.#compares.isCompacted;
    return this.#ranges.some((range) => range.isCompacted);
  }

  /** Runs one step. Returns the result, or null if more steps are needed. */
  step(budget: StepBudget): TxnResult | MvccReason | null {
    if (this.#ranges === null) {
      const succeeded = this.#compares.step(budget);
      if (succeeded === null) return null;
      this.#succeeded = succeeded;
      const reason = this.#choose(succeeded);
      if (reason !== null) return reason;
    }
    const ranges = this.#ranges as readonly RangePass[];
    while (this.#responses.length < ranges.length) {
      const range = ranges[this.#responses.length].step(budget);
      if (range === null) return null;
      this.#keyCount += range.kvs.length;
      this.#responses.push({ range });
    }
    return { revision: this.#revision, succeeded: this.#succeeded, responses: this.#responses };
  }

  #choose(succeeded: boolean): MvccReason | null {
    const moment = { revision: this.#revision, subBefore: Infinity };
    const ranges: RangePass[] = [];
    for (const { requestRange } of this.#request[succeeded ? "success" : "failure"]) {
      assert(requestRange !== undefined, "A read-only transaction contains only ranges");
      const reason = checkRevision(this.#store, requestRange.revision, this.#revision);
      if (reason !== null) return reason;
      ranges.push(new RangePass(this.#store, requestRange, moment));
    }
    this.#ranges = ranges;
    const { counts } = this.#store;
    const rangeCount = this.#compares.comparedCount + ranges.length;
    counts.ranges += rangeCount;
    if (rangeCount > 1) counts.txns++;
    return null;
  }
}
