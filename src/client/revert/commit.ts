/**
 * Writes a revert in one transaction, which applies only if the range is as its plan has read it.
 *
 * One comparison over the range detects every put. A deleted key passes it, so the transaction also
 * checks that each key on which it relies still exists. If those checks do not fit into the
 * request, it checks the count of the keys instead, which needs feature level 7.
 */
import { JOURNAL_LEVEL } from "../../base/level.ts";
import { create } from "../../proto/codec.ts";
import { type ExtendedOp, KEYS } from "../../proto/keys.ts";
import {
  Compare,
  CompareResult,
  CompareTarget,
  DeleteRangeRequest,
  KV,
  PutRequest,
  RangeRequest,
  type RequestOp,
  type TxnResponse,
} from "../../proto/kv.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { failedWith, KvorumError, OutcomeUnknownError } from "../errors.ts";
import type { Interval } from "../kv/key_range.ts";
import { isStoreFull } from "../recipes/server_errors.ts";
import { REVERT_STEPS_MAX, type RevertPlan, tooLargeError } from "./plan.ts";

/** A transaction and its nested ones share 128 operations by default, so each level takes half. */
const NESTED_STEPS = 64;

/**
 * @returns the revision of the write, or null if the range has changed and nothing was written
 */
export async function commitPlan(
  client: KvorumClient,
  interval: Interval,
  plan: RevertPlan,
  wait: WaitOptions,
): Promise<number | null> {
  const writes = writesOf(plan);
  const isUnwritten = { result: CompareResult.LESS, modRevision: plan.revision + 1 };
  const compare = [create(Compare, { ...interval, ...isUnwritten, target: CompareTarget.MOD })];
  // If others have deleted all keys meanwhile, the result would name a revision of theirs.
  if (plan.put.length === 0) compare.push(exists(plan.deleted[0].key));
  const toRevision = ({ succeeded, header }: TxnResponse) => succeeded ? header!.revision : null;

  const send = async (checksKeys: boolean): Promise<number | null> => {
    const requestCount = { ...interval, count: plan.keyCount };
    const checks = checksKeys ? plan.relied.map(exists) : [{ requestCount }];
    const request = { compare, success: nested([...checks, ...writes]), failure: [] };
    try {
      return await client.call(checksKeys ? KV.Txn : KEYS.Txn, () => request, toRevision, wait);
    } catch (error) {
      if (!(error instanceof KvorumError) || error instanceof OutcomeUnknownError) throw error;
      // The failed check of a key, or of the count.
      if (error.code === "OUT_OF_RANGE") return null;
      // Only the server knows its limit, and the names of the unchanged keys may have exceeded it.
      const mayShrink = checksKeys && plan.relied.length > 0;
      if (mayShrink && failedWith(error, "request too large")) return await send(false);
      throw explained(error, checksKeys);
    }
  };
  return await send(writes.length + plan.relied.length <= REVERT_STEPS_MAX);
}

/** Adds the way out to the error of a rejected transaction. */
function explained(error: KvorumError, checksKeys: boolean): KvorumError {
  if (failedWith(error, "request too large")) return tooLargeError(error.message, error);
  if (isStoreFull(error)) {
    const message = `${error.message}, so nothing was reverted. Raise the quota, clear any alarm ` +
      'with "kvorum alarm disarm", and revert again. Do not compact or delete keys of the range ' +
      "first, which can discard the target";
    return new KvorumError(error.code, message, { cause: error });
  }
  const lacksCounts = failedWith(error, "level too low") || error.code === "UNIMPLEMENTED";
  if (checksKeys || !lacksCounts) return error;
  const reason = `on etcd and below feature level ${JOURNAL_LEVEL}, the request must also name ` +
    `each unchanged key of the range, and at most ${REVERT_STEPS_MAX} keys in all`;
  return tooLargeError(reason, error);
}

function writesOf({ put, deleted }: RevertPlan): RequestOp[] {
  return [
    ...put.map(({ key, after }) => ({
      requestPut: create(PutRequest, { key, value: after!.value }),
    })),
    ...deleted.map(({ key }) => ({ requestDeleteRange: create(DeleteRangeRequest, { key }) })),
  ];
}

function exists(key: Uint8Array): Compare {
  const isPositive = { result: CompareResult.GREATER, version: 0 };
  return create(Compare, { key, ...isPositive, target: CompareTarget.VERSION });
}

/**
 * Groups comparisons and writes into nested transactions.
 *
 * Safety: a failed comparison would skip only the writes of its own group. So its other branch
 * reads a future revision, for which the server rejects the whole request before the first write.
 */
function nested(steps: readonly (Compare | ExtendedOp)[]): ExtendedOp[] {
  const groups: ExtendedOp[] = [];
  for (let at = 0; at < steps.length; at += NESTED_STEPS) {
    const group = steps.slice(at, at + NESTED_STEPS);
    const compare = group.filter((step) => "key" in step);
    const success = group.filter((step): step is ExtendedOp => !("key" in step));
    const failure = compare.slice(0, 1).map(({ key }) => ({
      requestRange: create(RangeRequest, { key, revision: Number.MAX_SAFE_INTEGER }),
    }));
    groups.push({ requestTxn: { compare, success, failure } });
  }
  return groups;
}
