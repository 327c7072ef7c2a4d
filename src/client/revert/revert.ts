/** Makes a range what it was at an earlier revision or time. */
import { equalBytes } from "../../base/bytes.ts";
import { checkCallOptions, checkClient, invalidArgument, waitOf } from "../calls/arguments.ts";
import { asWholeWrite } from "../calls/whole_write.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError } from "../errors.ts";
import { type KeyRange, toExactInterval } from "../kv/key_range.ts";
import { commitPlan } from "./commit.ts";
import { planRevert, type RevertedKey, type RevertPlan } from "./plan.ts";
import { refuseBarePrefix } from "../journal/bare_prefix.ts";

/** A revert whose reads outlast its deadline still gets this many attempts. */
const ATTEMPTS_MIN = 3;

/** Options of {@linkcode revert}. */
export interface RevertOptions extends WaitOptions {
  /**
   * The target: a revision, or a time if a journal covers the range. A time is refused if the range
   * changed in that very millisecond.
   */
  readonly to: number | Date;
  /**
   * Returns the difference without writing it.
   *
   * @default {false}
   */
  readonly dryRun?: boolean | undefined;
}

/** The result of {@linkcode revert}. Each list is in key order. */
export interface RevertResult {
  /** The revision of the revert's write. If it wrote nothing, the revision that it read. */
  readonly revision: number;
  /** The target, as a revision. */
  readonly to: number;
  /** The keys that got their earlier value. */
  readonly put: readonly RevertedKey[];
  /** The keys that did not exist at the target. */
  readonly deleted: readonly RevertedKey[];
  /** The keys that differ, but were left alone because they have or had a lease. */
  readonly skipped: readonly RevertedKey[];
}

/**
 * Makes the keys of a range what they were at an earlier revision or time, in one transaction. It
 * reads them from the store's history, or else from a journal. A revert is an ordinary write:
 * watchers see it, and it can be reverted in turn.
 *
 * If another client changes the range meanwhile, the revert reads it again and undoes that change
 * too. `deadlineMs` applies to each request, and also limits these attempts.
 *
 * One revert changes at most 4,096 keys, and must fit the server's limit on a request, which a dry
 * run does not check. In a larger range it changes at most 4,095.
 *
 * @throws {CompactedError} if the target is no longer known in full
 * @throws {KvorumError} `INVALID_ARGUMENT` if the revert is too large or its time ambiguous,
 * `FAILED_PRECONDITION` for a time without a journal, and `ABORTED` if the range kept changing.
 * None of these changes a key.
 *
 * @example Undo a mistaken delete
 * ```ts
 * import { revert } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await client.put("flags/checkout", "on");
 * const { revision } = await client.delete({ prefix: "flags/" });
 * const { put } = await revert(client, { prefix: "flags/" }, { to: revision - 1 });
 * console.log(put.map(({ name }) => name)); // ["flags/checkout"]
 * ```
 */
export async function revert(
  client: KvorumClient,
  range: KeyRange,
  options: RevertOptions,
): Promise<RevertResult> {
  checkClient(client);
  refuseBarePrefix(range);
  options = checkCallOptions(options, { to: "any", dryRun: "boolean" });
  const { to, dryRun } = options;
  const isDate = Object.prototype.toString.call(to) === "[object Date]";
  if (isDate ? Number.isNaN(+to) : !(Number.isSafeInteger(to) && +to >= 1)) {
    throw invalidArgument("to", to, "a revision of at least 1, or a valid Date");
  }
  return await asWholeWrite(client, revertIf(() => !dryRun, client, range, to, waitOf(options)));
}

/**
 * Writes exactly the difference that a dry run has shown to a person.
 * @throws {KvorumError} `ABORTED` if the difference has changed since
 */
export function revertAsShown(
  client: KvorumClient,
  range: KeyRange,
  shown: RevertResult,
  wait: WaitOptions = {},
): Promise<RevertResult> {
  const requireShown = ({ put, deleted }: RevertPlan) => {
    if (areSame(put, shown.put) && areSame(deleted, shown.deleted)) return true;
    throw new KvorumError(
      "ABORTED",
      "the keys have changed since the preview, so nothing was reverted: review the new difference",
    );
  };
  return revertIf(requireShown, client, range, shown.to, wait);
}

function areSame(keys: readonly RevertedKey[], others: readonly RevertedKey[]): boolean {
  return keys.length === others.length && keys.every(({ key, before }, at) => {
    const other = others[at];
    const isSameValue = before === null || other.before === null
      ? before === other.before
      : equalBytes(before.value, other.before.value);
    return isSameValue && equalBytes(key, other.key);
  });
}

async function revertIf(
  shouldWrite: (plan: RevertPlan) => boolean,
  client: KvorumClient,
  range: KeyRange,
  to: number | Date,
  wait: WaitOptions,
): Promise<RevertResult> {
  const interval = toExactInterval(range);
  const deadlineAtMs = client.clock.nowMs() + (wait.deadlineMs ?? client.deadlineMs);
  for (let count = 0; count < ATTEMPTS_MIN || client.clock.nowMs() < deadlineAtMs; count++) {
    const plan = await planRevert(client, range, to, wait);
    if (plan === null) continue;
    const revision = shouldWrite(plan) && plan.writeCount > 0
      ? await commitPlan(client, interval, plan, wait)
      : plan.revision;
    const { put, deleted, skipped } = plan;
    if (revision !== null) return { revision, to: plan.to, put, deleted, skipped };
  }
  throw new KvorumError(
    "ABORTED",
    "the range changed during every attempt, so nothing was reverted: name a narrower range",
  );
}
