/** Makes a range what it was at an earlier revision or time. */
import { equalBytes, latin1 } from "../../base/bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import { checkCallOptions, checkClient, invalidArgument, waitOf } from "../calls/arguments.ts";
import { asWholeWrite } from "../calls/whole_write.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { KvorumError } from "../errors.ts";
import { type KeyRange, toExactInterval } from "../kv/key_range.ts";
import { commitPlan } from "./commit.ts";
import { planRevert, type RevertedKey, type RevertPlan } from "./plan.ts";
import type { RevertResult } from "./result.ts";
import { readUndoLimits, undoOf } from "./undo.ts";
import { refuseBarePrefix } from "../journal/bare_prefix.ts";

/** A revert whose reads outlast its deadline still gets this many attempts. */
const ATTEMPTS_MIN = 3;
/** An error names this many of the keys that have or had a lease. */
const NAMED_KEYS_MAX = 3;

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
  /**
   * Skips the keys that the revert cannot restore, instead of failing: those that had a TTL or a
   * lease at the target, and those that are attached to a lease other than their own TTL now.
   *
   * @default {false}
   */
  readonly skipLeased?: boolean | undefined;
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
 * `FAILED_PRECONDITION` for a time without a journal or for a key that needs `skipLeased`, and
 * `ABORTED` if the range kept changing. None of these changes a key.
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
  options = checkCallOptions(options, { to: "any", dryRun: "boolean", skipLeased: "boolean" });
  const { to, dryRun, skipLeased } = options;
  const isDate = Object.prototype.toString.call(to) === "[object Date]";
  if (isDate ? Number.isNaN(+to) : !(Number.isSafeInteger(to) && +to >= 1)) {
    throw invalidArgument("to", to, "a revision of at least 1, or a valid Date");
  }
  const shouldWrite = (plan: RevertPlan) => {
    if (!dryRun && !skipLeased) refuseLeased(plan);
    return !dryRun;
  };
  return await asWholeWrite(client, revertIf(shouldWrite, client, range, to, waitOf(options)));
}

/** The keys that a revert skips only if its caller chooses that. */
export function leasedIn({ skipped }: Pick<RevertResult, "skipped">): RevertedKey[] {
  return skipped.filter(({ isLock }) => !isLock);
}

/** @throws {KvorumError} if the revert would skip a key that is not the entry of a lock */
export function refuseLeased(plan: Pick<RevertResult, "skipped">): void {
  const leased = leasedIn(plan);
  if (leased.length === 0) return;
  const names = leased.slice(0, NAMED_KEYS_MAX).map(({ key }) => keyToText(key)).join(", ");
  const more = leased.length > NAMED_KEYS_MAX ? ` and ${leased.length - NAMED_KEYS_MAX} more` : "";
  throw new KvorumError(
    "FAILED_PRECONDITION",
    `cannot revert a key that has or had a lease, so nothing was changed: ${names}${more}. ` +
      "To revert only the other keys, pass skipLeased, or --skip-leased to the command",
  );
}

/**
 * Writes exactly the difference that a dry run has shown to a person. Besides the entries of locks,
 * it skips only keys that the dry run has shown as skipped.
 * @throws {KvorumError} `ABORTED` if the difference has changed since
 */
export function revertAsShown(
  client: KvorumClient,
  range: KeyRange,
  shown: RevertResult,
  wait: WaitOptions = {},
): Promise<RevertResult> {
  const agreed = new Set(shown.skipped.map(({ key }) => latin1(key)));
  const requireShown = (plan: RevertPlan) => {
    const skipsAgreed = leasedIn(plan).every(({ key }) => agreed.has(latin1(key)));
    const writesShown = areSame(plan.put, shown.put) && areSame(plan.deleted, shown.deleted);
    if (skipsAgreed && writesShown) return true;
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
      : equalBytes(before.value, other.before.value) && !before.lease === !other.before.lease;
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
  const limits = await readUndoLimits(client, range, wait);
  for (let count = 0; count < ATTEMPTS_MIN || client.clock.nowMs() < deadlineAtMs; count++) {
    const plan = await planRevert(client, range, to, wait);
    if (plan === null) continue;
    const revision = shouldWrite(plan) && plan.writeCount > 0
      ? await commitPlan(client, interval, plan, wait)
      : plan.revision;
    if (revision === null) continue;
    const { put, deleted, skipped } = plan;
    return { revision, to: plan.to, put, deleted, skipped, undo: undoOf(plan, limits) };
  }
  throw new KvorumError(
    "ABORTED",
    "the range changed during every attempt, so nothing was reverted: name a narrower range",
  );
}
