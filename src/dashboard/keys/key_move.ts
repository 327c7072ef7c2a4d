/**
 * Renames and duplicates keys.
 *
 * Safety: the transaction that writes a key checks that the new name is free and that the original
 * has not changed, and it deletes the original of a rename. No key is overwritten or lost, whatever
 * other clients do and wherever the work stops.
 */
import { concatBytes, equalBytes, latin1 } from "../../base/bytes.ts";
import { REQUEST_BYTES_MAX, TXN_OPERATIONS_MAX } from "../../base/limits.ts";
import { compare, type KeyValue, type KvorumClient, op } from "../../client/mod.ts";
import { isQueueEntry } from "../../client/recipes/locks/queue_reads.ts";
import { isTooLarge } from "../../client/recipes/server_errors.ts";
import { contains, editableRanges, readableRanges } from "../session/permitted_ranges.ts";
import type { Principal } from "../session/session.ts";
import { formatExact, plural } from "../ui/units.ts";
import { countKeys, scanKeys } from "./key_listing.ts";
import { keyToText } from "../../base/key_text.ts";

/** Each key takes two comparisons, and two operations in a rename. */
const STEP_KEYS_MAX = TXN_OPERATIONS_MAX / 2;
/** The page holds the names of all keys in memory. */
const MOVED_KEYS_MAX = 100_000;
/** Attempts at a step whose keys other clients keep changing. */
const STEP_ATTEMPTS_MAX = 10;

/** A rename or a duplication. */
export interface Move {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** Whether `from` and `to` are prefixes. */
  readonly isFolder: boolean;
  readonly keepsOriginal: boolean;
}

/** A key's old and new name. */
export interface NamePair {
  readonly source: Uint8Array;
  readonly target: Uint8Array;
}

/** Some of the new names are in use. */
export class NamesTakenError extends Error {
  override name = "NamesTakenError";
  readonly keys: readonly Uint8Array[];

  constructor(keys: readonly Uint8Array[]) {
    super(`This would overwrite ${plural(keys.length, "key")}. Choose another name`);
    this.keys = keys;
  }
}

/** The keys do not fit into one transaction. Nothing was written. */
export class NeedsStepsError extends Error {
  override name = "NeedsStepsError";
}

/**
 * Lists the keys of a move, and checks that the user may make it.
 * @throws {NamesTakenError}
 */
export async function planMove(
  client: KvorumClient,
  principal: Principal,
  { from, to, isFolder, keepsOriginal }: Move,
  signal?: AbortSignal,
): Promise<NamePair[]> {
  if (equalBytes(from, to)) throw new Error("Enter another name");
  const spansOf = (name: Uint8Array) =>
    readableRanges(isFolder ? { prefix: name } : name, principal);
  if (await countKeys(client, spansOf(from)) > MOVED_KEYS_MAX) {
    throw new Error(
      `The folder has more than ${formatExact(MOVED_KEYS_MAX)} keys. Export and import it instead`,
    );
  }
  const pairs: NamePair[] = [];
  for await (const kvs of scanKeys(client, spansOf(from), { signal })) {
    // Safety: without its key a lock admits the next holder, and the current one is not told.
    const entry = keepsOriginal ? undefined : kvs.find(isLockEntry);
    if (entry !== undefined) {
      throw new Error(
        `The key ${keyToText(entry.key)} holds or awaits a lock, which a rename would release. ` +
          "Stop its client or revoke its lease first",
      );
    }
    for (const { key } of kvs) {
      pairs.push({ source: key, target: concatBytes([to, key.subarray(from.length)]) });
    }
  }
  if (pairs.length === 0) throw new Error(`${isFolder ? "The folder" : "The key"} does not exist`);
  if (pairs[0].target.length === 0) throw new Error("A key needs a name");
  const editable = editableRanges({ all: true }, principal);
  const denied = pairs.flatMap(({ source, target }) => keepsOriginal ? [target] : [source, target])
    .find((key) => !contains(editable, key));
  if (denied !== undefined) throw new Error(`You may not write ${keyToText(denied)}`);
  const targets = new Set(pairs.map(({ target }) => latin1(target)));
  const taken: Uint8Array[] = [];
  for await (const kvs of scanKeys(client, spansOf(to), { signal })) {
    for (const { key } of kvs) if (targets.has(latin1(key))) taken.push(key);
  }
  if (taken.length > 0) throw new NamesTakenError(taken);
  return pairs;
}

/** Whether a key is a session's entry in a lock, a semaphore or an election. */
function isLockEntry(kv: KeyValue): boolean {
  if (kv.lease === 0n) return false;
  // The entries of a read-write lock are one level deeper.
  const segments = kv.name.split("/");
  return [-1, -2].some((end) => isQueueEntry(kv, `${segments.slice(0, end).join("/")}/`));
}

/** Options of {@linkcode moveKeys}. */
export interface MoveOptions {
  readonly keepsOriginal: boolean;
  /** Allows more than one transaction. */
  readonly inSteps: boolean;
  /** Stops before the next step, so that the count is exact. */
  readonly signal?: AbortSignal;
  /** Called after each step with the number of keys written so far. */
  readonly onProgress?: (written: number) => void;
}

/**
 * Writes each key under its new name, with its current value and lease. A key that has been deleted
 * meanwhile is left out.
 *
 * @returns the number of keys written
 * @throws {NamesTakenError | NeedsStepsError}
 */
export async function moveKeys(
  client: KvorumClient,
  pairs: readonly NamePair[],
  { keepsOriginal, inSteps, signal, onProgress }: MoveOptions,
): Promise<number> {
  let written = 0;
  let stepKeys = STEP_KEYS_MAX;
  for (let done = 0; done < pairs.length;) {
    signal?.throwIfAborted();
    if (!inSteps && stepKeys < pairs.length) throw new NeedsStepsError();
    const step = pairs.slice(done, done + stepKeys);
    const count = await moveStep(client, step, keepsOriginal).catch((error) => {
      if (step.length > 1 && isTooLarge(error)) return null;
      throw error;
    });
    if (count === null) {
      stepKeys = Math.ceil(step.length / 2);
      continue;
    }
    done += step.length;
    written += count;
    onProgress?.(written);
    stepKeys = Math.min(STEP_KEYS_MAX, stepKeys + 1);
  }
  return written;
}

/** Moves keys in one transaction. Returns their number, or null if they are too large for one. */
async function moveStep(
  client: KvorumClient,
  pairs: readonly NamePair[],
  keepsOriginal: boolean,
): Promise<number | null> {
  for (let attempt = 0; attempt < STEP_ATTEMPTS_MAX; attempt++) {
    const read = await client.txn().do(...pairs.map(({ source }) => op.get(source))).commit();
    const found = pairs.flatMap(({ target }, i) => {
      const kv = read.results[i];
      return kv === null ? [] : [{ kv, target }];
    });
    const valueBytes = found.reduce((sum, { kv }) => sum + kv.value.length, 0);
    if (pairs.length > 1 && valueBytes > REQUEST_BYTES_MAX) return null;
    const result = await client.txn()
      .when(...found.flatMap(({ kv, target }) => [
        compare.modRevision(kv.key, "==", kv.modRevision),
        compare.missing(target),
      ]))
      .do(...found.map(({ kv, target }) => op.put(target, kv.value, { lease: kv.lease })))
      .do(...keepsOriginal ? [] : found.map(({ kv }) => op.delete(kv.key)))
      .otherwise(...found.map(({ target }) => op.range(target, { countOnly: true })))
      .commit();
    if (result.succeeded) return found.length;
    const taken = found.filter((_, i) => result.results[i].count > 0);
    if (taken.length > 0) throw new NamesTakenError(taken.map(({ target }) => target));
  }
  throw new Error("Other clients keep changing the keys");
}
