/**
 * Chooses the keys of new items and writes them.
 *
 * Invariant: an item's key sorts after every item of its priority that was in the queue when the
 * write began. Concurrent producers may be ordered either way, so they never wait for each other.
 */
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { KvorumError } from "../../../client/errors.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { op, type Operation } from "../../../client/kv/txn.ts";
import { isEmpty } from "../../../client/kv/nested_txn.ts";
import { RANDOM_SUFFIX_END } from "../layout/first_layout.ts";
import { digitsAfter } from "../layout/queue_items.ts";

/** A timed item's number is a time in milliseconds followed by ten digits. */
const TIME_DIGITS = 23;
const PER_MS = 10_000_000_000n;
const TIMED_ID = /^(\d{19}|\d{23})$/;
const SEQUENCE_DIGITS = 16;
/** Producers whose clocks differ by less than this keep their order in a backlog of any size. */
const SKEW_MS_MAX = 86_400_000n;
/** Producers that collide on a number spread over this many. */
const SPREAD = 65_536;
/** Reads the last key of a range. */
export const LAST = { descending: true, limit: 1, keysOnly: true } as const;

/** The last number each client used, so that its items keep their order within a millisecond. */
const lastNumbers = /* @__PURE__ */ new WeakMap<KvorumClient, bigint>();

/**
 * The last sequence number of each client's direct jobs with a priority: a time in microseconds.
 */
const lastSequences = /* @__PURE__ */ new WeakMap<KvorumClient, number>();

/** An item to write. */
export interface NewItem {
  readonly value: Uint8Array;
  readonly lease: bigint;
  /** Another write that belongs to the item, given its key. */
  readonly beside?: ((key: string) => Operation<unknown>) | undefined;
}

/** Where items were written. */
export interface Appended {
  readonly revision: number;
  keyAt(index: number): string;
}

/** Appends items, in order and atomically, to those below a key. */
export type Append = typeof appendTimed;

/** Appends under the current time, or after the last item if another clock is ahead. */
export async function appendTimed(
  client: KvorumClient,
  below: string,
  items: readonly NewItem[],
  options: WaitOptions,
): Promise<Appended> {
  const prefix = `${below}/`;
  const keyOf = (number: bigint) => prefix + padded(number, TIME_DIGITS);
  const now = currentNumber(client);
  let number = reserveNumbers(client, now, items.length);
  const keyAt = (index: number) => keyOf(number + BigInt(index));
  const later = { from: keyOf(number), to: keyOf(now + SKEW_MS_MAX * PER_MS) };
  const first = await client.txn()
    .when(isEmpty(later.from, later.to))
    .do(...puts(items, number, keyOf))
    .otherwise(op.range(later, LAST))
    .commit(options);
  if (first.succeeded) return { revision: first.revision, keyAt };
  const last = await lastId(client, prefix, later.from, TIMED_ID, first.results[0], options);
  const after = last === null ? now : BigInt(last.padEnd(TIME_DIGITS, "0"));
  for (;;) {
    number = reserveNumbers(client, after, items.length);
    const { succeeded, revision } = await client.txn()
      .when(isEmpty(keyOf(number), keyOf(number + BigInt(items.length))))
      .do(...puts(items, number, keyOf))
      .commit(options);
    if (succeeded) return { revision, keyAt };
  }
}

/** Appends under the numbers after the last item's. */
export async function appendNumbered(
  client: KvorumClient,
  below: string,
  items: readonly NewItem[],
  options: WaitOptions,
): Promise<Appended> {
  const prefix = `${below}/`;
  const keyOf = (number: bigint) => prefix + padded(number, SEQUENCE_DIGITS);
  const range = digitsAfter(prefix);
  const page = await client.range(range, { ...LAST, ...options });
  const last = await lastId(client, prefix, range.from, /^\d{16}$/, page, options);
  for (let number = BigInt(last ?? -1) + 1n;; number += spread(client)) {
    const end = number + BigInt(items.length);
    if (String(end).length > SEQUENCE_DIGITS) {
      throw new KvorumError("FAILED_PRECONDITION", "the priority has no sequence numbers left");
    }
    const { succeeded, revision } = await client.txn()
      .when(isEmpty(keyOf(number), keyOf(end)))
      // etcd's producers detect a concurrent append by this key, and would overwrite the item.
      .do(op.put(`__${below}`, ""), ...puts(items, number, keyOf))
      .commit(options);
    if (succeeded) return { revision, keyAt: (index) => keyOf(number + BigInt(index)) };
  }
}

/**
 * The ID of a new item, chosen without reading the queue. It is very likely unused.
 * @param priority Its five digits, or null for a timed item.
 */
export function unreadItemId(client: KvorumClient, priority: string | null): string {
  if (priority !== null) {
    const sequence = Math.max((lastSequences.get(client) ?? 0) + 1, currentSequence(client));
    lastSequences.set(client, sequence);
    return `${priority}/${padded(BigInt(sequence), SEQUENCE_DIGITS)}`;
  }
  const offset = BigInt(client.prng.between(0, RANDOM_SUFFIX_END));
  return padded(reserveNumbers(client, currentNumber(client) + offset, 1), TIME_DIGITS);
}

/** The ID that a producer would choose now if its clock were as far ahead as is tolerated. */
export function furthestItemId(client: KvorumClient, priority: string | null): string {
  if (priority === null) return padded(currentNumber(client) + SKEW_MS_MAX * PER_MS, TIME_DIGITS);
  const sequence = BigInt(currentSequence(client)) + SKEW_MS_MAX * 1_000n;
  return `${priority}/${padded(sequence, SEQUENCE_DIGITS)}`;
}

/**
 * Makes the client's next IDs sort after that of another producer's item. It ignores any other
 * text.
 */
export function continueAfter(client: KvorumClient, itemId: string): void {
  if (/^\d{5}\/\d{16}$/.test(itemId)) {
    const sequence = Number(itemId.slice(-SEQUENCE_DIGITS));
    lastSequences.set(client, Math.max(sequence, lastSequences.get(client) ?? 0));
  } else if (TIMED_ID.test(itemId)) {
    reserveNumbers(client, BigInt(itemId.padEnd(TIME_DIGITS, "0")), 0);
  }
}

function currentSequence({ clock }: KvorumClient): number {
  return 1_000 * Math.floor(clock.wallMs());
}

function currentNumber({ clock }: KvorumClient): bigint {
  return BigInt(Math.floor(clock.wallMs())) * PER_MS + BigInt(RANDOM_SUFFIX_END);
}

/** The first of `count` consecutive numbers that follow both `after` and the client's last one. */
function reserveNumbers(client: KvorumClient, after: bigint, count: number): bigint {
  const own = lastNumbers.get(client) ?? 0n;
  const isPlausible = own < currentNumber(client) + SKEW_MS_MAX * PER_MS;
  const first = (own > after && isPlausible ? own : after) + spread(client);
  lastNumbers.set(client, first + BigInt(count));
  return first;
}

function puts(
  items: readonly NewItem[],
  first: bigint,
  keyOf: (number: bigint) => string,
): Operation<unknown>[] {
  const operations: Operation<unknown>[] = [];
  for (const [i, { value, lease, beside }] of items.entries()) {
    const key = keyOf(first + BigInt(i));
    operations.push(op.put(key, value, { lease }));
    if (beside !== undefined) operations.push(beside(key));
  }
  return operations;
}

/** The last item's id, searching backwards from a page that may hold other keys. */
async function lastId(
  client: KvorumClient,
  prefix: string,
  from: string,
  shape: RegExp,
  page: RangeResult,
  options: WaitOptions,
): Promise<string | null> {
  for (;;) {
    const id = page.kvs.map(({ name }) => name.slice(prefix.length)).find((id) => shape.test(id));
    if (id !== undefined || !page.more) return id ?? null;
    const to = page.kvs[page.kvs.length - 1].key;
    page = await client.range({ from, to }, { ...LAST, limit: 1_000, ...options });
  }
}

function spread({ prng }: KvorumClient): bigint {
  return BigInt(prng.between(1, SPREAD));
}

function padded(number: bigint, digits: number): string {
  return String(number).padStart(digits, "0");
}
