/** Finds what a revert must write, from the store's history or else from a journal. */
import { compareBytes, concatBytes, EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { isLeaseOfKey } from "../../base/key_lease_id.ts";
import { REQUEST_BYTES_LIMIT } from "../../base/limits.ts";
import { isQueueKey } from "../../base/queue_key.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import { JOURNAL, type PastResponse } from "../../proto/journal.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import { CompactedError, KvorumError } from "../errors.ts";
import { dateOf, noJournalError } from "../journal/list_changes.ts";
import { callKeys } from "../kv/extended_txn.ts";
import { type KeyRange, toInterval } from "../kv/key_range.ts";
import { KeyValue } from "../kv/key_value.ts";

/** The operations and comparisons that one transaction holds under a server's default limits. */
export const REVERT_STEPS_MAX = 4_096;

/** A key that differs between the present and a revert's target. */
export interface RevertedKey {
  /** The key's bytes. */
  readonly key: Uint8Array;
  /** The key decoded as UTF-8. */
  readonly name: string;
  /** Its version before the revert, or null if it did not exist. */
  readonly before: KeyValue | null;
  /** Its version at the target, or null if it did not exist then. */
  readonly after: KeyValue | null;
  /** Whether it is the entry of a lock, a semaphore or an election, which a revert always skips. */
  readonly isLock: boolean;
}

/** The difference between a range at one revision and at a revert's target. */
export class RevertPlan {
  /** The revision at which the present was read. */
  readonly revision: number;
  /** The target revision. */
  readonly to: number;
  readonly put: RevertedKey[] = [];
  readonly deleted: RevertedKey[] = [];
  readonly skipped: RevertedKey[] = [];
  /** The keys in the range. */
  keyCount = 0;
  /**
   * The keys that the revert does not write, but would if they were deleted. It ends once it has
   * more than a transaction can compare.
   */
  readonly relied: Uint8Array[] = [];
  /** The store's names of the keys start with this. */
  readonly keyPrefix: Uint8Array;
  #putBytes = 0;

  constructor({ keyPrefix }: KvorumClient, revision: number, to: number) {
    this.keyPrefix = keyPrefix ?? EMPTY_BYTES;
    this.revision = revision;
    this.to = to;
  }

  /** How many keys the revert writes. */
  get writeCount(): number {
    return this.put.length + this.deleted.length;
  }

  /** @throws {KvorumError} as soon as the revert is too large, which bounds its memory */
  add(before: KeyValue | null, after: KeyValue | null): void {
    const known = before ?? after;
    if (known === null) return;
    if (before !== null) this.keyCount++;
    const isSame = before !== null && after !== null && this.#isSame(before, after);
    // Safety: a lease belongs to its holder, so restoring its key could give a lock two holders.
    const isLeased = !!after?.lease || before !== null && this.#hasHolder(before);
    const isRelied = (isSame || isLeased) && before !== null && after?.lease === 0n;
    if (isRelied && this.relied.length <= REVERT_STEPS_MAX) this.relied.push(known.key.slice());
    if (isSame) return;
    const list = isLeased ? this.skipped : after === null ? this.deleted : this.put;
    const isLock = isLeased &&
      [before, after].every((kv) => kv === null || this.#isLock(kv) && !this.#hasOwnTtl(kv));
    list.push({ key: known.key, name: known.name, before, after, isLock });
    if (!isLeased) this.#putBytes += after?.value.length ?? 0;
    if (this.writeCount > REVERT_STEPS_MAX) {
      throw tooLargeError(`it would change more than ${REVERT_STEPS_MAX} keys`);
    }
    if (this.#putBytes > REQUEST_BYTES_LIMIT) throw tooLargeError("its values exceed a request");
  }

  /** Any write of a key with a lease may have set another expiry, which no journal records. */
  #isSame(before: KeyValue, after: KeyValue): boolean {
    const hasLease = before.lease !== 0n || after.lease !== 0n;
    return hasLease ? before.modRevision <= this.to : equalBytes(before.value, after.value);
  }

  #hasOwnTtl(kv: KeyValue): boolean {
    return kv.lease !== 0n && isLeaseOfKey(kv.lease, this.#storedKey(kv));
  }

  /** A key's own TTL has no holder, and ends with the write that replaces the key. */
  #hasHolder(kv: KeyValue): boolean {
    return kv.lease !== 0n && (!this.#hasOwnTtl(kv) || this.#isLock(kv));
  }

  #isLock(kv: KeyValue): boolean {
    return isQueueKey(decodeUtf8(this.#storedKey(kv)), kv.lease);
  }

  #storedKey({ key }: KeyValue): Uint8Array {
    return concatBytes([this.keyPrefix, key]);
  }
}

/** The error for a revert that does not fit one transaction. */
export function tooLargeError(reason: string, cause?: unknown): KvorumError {
  return new KvorumError(
    "INVALID_ARGUMENT",
    `the revert is too large for one transaction, so nothing was changed: ${reason}. Revert ` +
      'smaller ranges, or use "kvorum export --rev" and "kvorum import"',
    { cause },
  );
}

/**
 * Compares a range with its state at a revision or a time.
 * @returns null if a compaction has overtaken the read of the present
 */
export async function planRevert(
  client: KvorumClient,
  range: KeyRange,
  to: number | Date,
  wait: WaitOptions,
): Promise<RevertPlan | null> {
  const byHistory = typeof to === "number" ? await planByHistory(client, range, to, wait) : null;
  if (byHistory !== null) return byHistory;
  const past = await readPast(client, range, to, wait);
  if (typeof to !== "number" && past !== null) await refuseTie(client, range, to, past, wait);
  if (past?.isComplete) return await planByJournal(client, range, past, wait);
  if (typeof to === "number") throw unknownTargetError(past);
  if (past === null) throw noJournalError();
  // The journal knows the time of a revision that was too large, and the history its values.
  const plan = past.revision === 0 ? null : await planByHistory(client, range, past.revision, wait);
  if (plan === null) throw unknownTargetError(past);
  return plan;
}

/** A change in the target's millisecond may have come before or after the caller read its clock. */
async function refuseTie(
  client: KvorumClient,
  range: KeyRange,
  to: Date,
  { revision }: PastResponse,
  wait: WaitOptions,
): Promise<void> {
  const before = (await readPast(client, range, new Date(+to - 1), wait))?.revision ?? 0;
  if (before === 0 || before >= revision) return;
  throw new KvorumError(
    "INVALID_ARGUMENT",
    "the range changed in the millisecond of that time, so nothing was reverted: name revision " +
      `${before} to undo that change, or ${revision} to keep it`,
  );
}

/** Returns null if no journal covers the range. */
async function readPast(
  client: KvorumClient,
  range: KeyRange,
  to: number | Date,
  wait: WaitOptions,
): Promise<PastResponse | null> {
  const past = await requestPast(client, range, to, wait);
  return past?.reach === undefined ? null : past;
}

/** Returns null on etcd, which has no journals. */
export async function requestPast(
  client: KvorumClient,
  range: KeyRange,
  to: number | Date,
  wait: WaitOptions,
): Promise<PastResponse | null> {
  const target = typeof to === "number" ? { revision: to, atMs: 0 } : { revision: 0, atMs: +to };
  try {
    return await callKeys(client, JOURNAL.Past, { ...toInterval(range), ...target }, wait);
  } catch (error) {
    if (error instanceof KvorumError && error.code === "UNIMPLEMENTED") return null;
    throw error;
  }
}

function unknownTargetError(past: PastResponse | null): CompactedError {
  const { since = 0, sinceMs = 0 } = past?.reach ?? {};
  const time = dateOf(sinceMs)?.toISOString();
  const limit = `the journal is complete since revision ${since}${time ? ` (${time})` : ""}`;
  const isSkipped = past !== null && past.revision >= since;
  const reason = past === null
    ? "its history has been compacted, and no journal covers the whole range"
    : isSkipped
    ? "a restore has skipped that revision"
    : past.isLost
    ? "a restore has lost the changes after its backup, so name a revision or another time"
    : past.revision === 0
    ? `the journal cannot tell the revision of that time; ${limit}`
    : `its history has been compacted, and ${limit}`;
  const message = `the target is no longer known in full, so nothing was changed: ${reason}`;
  return Object.assign(new CompactedError(since), { message });
}

/** Returns null if the history has been compacted. */
async function planByHistory(
  client: KvorumClient,
  range: KeyRange,
  to: number,
  wait: WaitOptions,
): Promise<RevertPlan | null> {
  const { revision } = await client.range(range, { ...wait, limit: 1, keysOnly: true });
  const plan = new RevertPlan(client, revision, to);
  const past = client.entries(range, { ...wait, revision: to });
  return await unlessCompacted(plan, async () => {
    for await (const [now, then] of joined(client.entries(range, { ...wait, revision }), past)) {
      plan.add(now, then);
    }
  });
}

async function planByJournal(
  client: KvorumClient,
  range: KeyRange,
  { header, revision: to, changes }: PastResponse,
  wait: WaitOptions,
): Promise<RevertPlan | null> {
  const plan = new RevertPlan(client, header!.revision, to);
  const present = client.entries(range, { ...wait, revision: plan.revision });
  return await unlessCompacted(plan, async () => {
    for await (const [now, change] of joined(present, changes.values())) {
      const then = change?.before ? new KeyValue({ ...change.before, key: change.key }) : null;
      plan.add(now, change === null ? now : then);
    }
  });
}

async function unlessCompacted<T>(result: T, read: () => Promise<void>): Promise<T | null> {
  try {
    await read();
    return result;
  } catch (error) {
    if (error instanceof CompactedError) return null;
    throw error;
  }
}

/** Pairs the items of two sources by key. Both must be in key order. */
async function* joined<T extends { readonly key: Uint8Array }>(
  present: AsyncIterable<KeyValue>,
  past: AsyncIterator<T> | Iterator<T>,
): AsyncGenerator<[KeyValue | null, T | null]> {
  try {
    let next = await past.next();
    for await (const kv of present) {
      for (; !next.done && compareBytes(next.value.key, kv.key) < 0; next = await past.next()) {
        yield [null, next.value];
      }
      const isPaired = !next.done && equalBytes(next.value.key, kv.key);
      yield [kv, isPaired ? next.value : null];
      if (isPaired) next = await past.next();
    }
    for (; !next.done; next = await past.next()) yield [null, next.value];
  } finally {
    await past.return?.();
  }
}
