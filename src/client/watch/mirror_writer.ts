import { compareBytes, concatBytes, EMPTY_BYTES, equalBytes, latin1 } from "../../base/bytes.ts";
import { TXN_OPERATIONS_MAX } from "../../base/limits.ts";
import type { KvorumClient } from "../client.ts";
import { type Data, toBytes } from "../data.ts";
import { failedWith, KvorumError } from "../errors.ts";
import type { KeyValue } from "../kv/key_value.ts";
import { op, type Operation } from "../kv/txn.ts";
import {
  type DeleteRule,
  formatIdentity,
  parseIdentity,
  type StoredProgress,
} from "./mirror_origin.ts";
import type { WatchEvent } from "./watch.ts";
import type { HistoryIdentity } from "./watch_history.ts";

/** The bytes of keys and values per transaction. A single larger value gets its own. */
const TXN_BYTES = 524_288;
/** Follows the progress key in the key that stores the source's identity. */
const IDENTITY_SUFFIX = ".source";

/** The options of a mirror that concern its target. */
export interface WriterOptions {
  readonly prefix?: Data | undefined;
  readonly destPrefix?: Data | undefined;
  readonly progressKey?: Data | undefined;
  readonly signal: AbortSignal;
}

/** Writes to the target in transactions within the server's limits, and counts the writes. */
export class MirrorWriter {
  readonly prefix: Uint8Array;
  readonly #destPrefix: Uint8Array;
  readonly #target: KvorumClient;
  readonly #progressKey: Uint8Array | null;
  readonly #identityKey: Uint8Array | null;
  readonly #wait: { readonly signal: AbortSignal };
  /** The second line of the stored identity. */
  readonly #prefixes: string;
  #storedIdentity = "";
  #operations: Operation<unknown>[] = [];
  #byteLength = 0;
  #puts = 0;
  #deletes = 0;

  constructor(source: KvorumClient, target: KvorumClient, options: WriterOptions) {
    this.prefix = toBytes(options.prefix ?? "", "prefix");
    this.#destPrefix = toBytes(options.destPrefix ?? this.prefix, "destPrefix");
    const sourcePrefix = concatBytes([source.keyPrefix ?? EMPTY_BYTES, this.prefix]);
    this.#prefixes = JSON.stringify([latin1(sourcePrefix), latin1(this.#destPrefix)]);
    this.#target = target;
    this.#progressKey = options.progressKey === undefined
      ? null
      : toBytes(options.progressKey, "progressKey");
    this.#identityKey = this.#progressKey &&
      concatBytes([this.#progressKey, toBytes(IDENTITY_SUFFIX)]);
    this.#wait = { signal: options.signal };
    const dest = this.#destPrefix;
    // No key lies outside an empty prefix, so the mirror then leaves its own two keys out.
    if (
      dest.length > 0 &&
      equalBytes(dest, this.#identityKey?.subarray(0, dest.length) ?? EMPTY_BYTES)
    ) {
      throw new TypeError(
        "Cannot use a progressKey among the mirrored keys: choose one outside destPrefix",
      );
    }
  }

  /** Reads what earlier runs have stored. */
  async progress(): Promise<StoredProgress> {
    const [kv, identity] = await Promise.all(
      [this.#progressKey, this.#identityKey].map((key) => key && this.#target.get(key, this.#wait)),
    );
    const revision = Number(kv?.text() ?? 0);
    this.#storedIdentity = identity?.text() ?? "";
    const [history, prefixes = this.#prefixes] = this.#storedIdentity.split("\n");
    return {
      revision: Number.isSafeInteger(revision) && revision > 0 ? revision : 0,
      storedAt: kv?.modRevision ?? 0,
      identity: parseIdentity(history),
      isForeign: prefixes !== this.#prefixes,
    };
  }

  /**
   * Stores which history the following writes copy.
   * @param isOther Whether the stored revision belongs to another history.
   */
  async storeIdentity(identity: HistoryIdentity, isOther: boolean): Promise<void> {
    const text = `${formatIdentity(identity)}\n${this.#prefixes}`;
    if (this.#identityKey === null || text === this.#storedIdentity && !isOther) return;
    const reset = isOther ? [op.delete(this.#progressKey!)] : [];
    await this.#commit([op.put(this.#identityKey, text), ...reset]);
    this.#storedIdentity = text;
  }

  /**
   * Compares the keys of both sides, and writes nothing.
   * @throws {KvorumError} if `copyAll` would delete a key against the rule
   */
  async checkDeletes(source: KvorumClient, revision: number, rule: DeleteRule): Promise<void> {
    for await (const [kv, other] of this.#pairs(source, revision, true)) {
      const error = kv === null ? rule(other!) : null;
      if (error !== null) throw error;
    }
  }

  /** Writes the differences between both sides. */
  async copyAll(
    source: KvorumClient,
    revision: number,
  ): Promise<{ puts: number; deletes: number }> {
    // Discard the writes of a failed attempt; the comparison finds them again.
    this.#operations = [];
    this.#byteLength = this.#puts = this.#deletes = 0;
    for await (const [kv, other] of this.#pairs(source, revision, false)) {
      if (kv === null) await this.#delete(other!.key);
      else if (other === null || !equalBytes(kv.value, other.value)) await this.#put(kv);
    }
    return await this.#finish(revision);
  }

  /**
   * Walks both sides in key order, and yields each key of the source with that of the target.
   * @param isCheck Omits the values, and the source's keys beyond the target's last.
   */
  async *#pairs(
    source: KvorumClient,
    revision: number,
    isCheck: boolean,
  ): AsyncGenerator<[KeyValue | null, KeyValue | null]> {
    const options = { ...this.#wait, keysOnly: isCheck };
    const sourceKeys = source.entries({ prefix: this.prefix }, { ...options, revision });
    const targetKeys = this.#target.entries({ prefix: this.#destPrefix }, options);
    let other = await nextOf(targetKeys);
    if (isCheck && other === null) return;
    let kv = await nextOf(sourceKeys);
    while (other !== null || kv !== null && !isCheck) {
      const order = kv === null
        ? 1
        : other === null
        ? -1
        : compareBytes(this.#destKey(kv.key), other.key);
      const isOwn = order > 0 && this.#isOwn(other!.key);
      if (!isOwn) yield [order <= 0 ? kv : null, order >= 0 ? other : null];
      if (order <= 0) kv = await nextOf(sourceKeys);
      if (order >= 0) other = await nextOf(targetKeys);
    }
  }

  /** Applies what one revision has changed. A key occurs in it at most once. */
  async apply(
    revision: number,
    events: readonly WatchEvent[],
  ): Promise<{ puts: number; deletes: number }> {
    for (const { type, kv } of events) {
      if (type === "put") await this.#put(kv);
      else await this.#delete(this.#destKey(kv.key));
    }
    return await this.#finish(revision);
  }

  #destKey(key: Uint8Array): Uint8Array {
    const destKey = concatBytes([this.#destPrefix, key.subarray(this.prefix.length)]);
    if (!this.#isOwn(destKey)) return destKey;
    throw new KvorumError(
      "FAILED_PRECONDITION",
      "cannot mirror: a key of the source would replace the progressKey; choose another one",
    );
  }

  #isOwn(key: Uint8Array): boolean {
    return [this.#progressKey, this.#identityKey].some((own) => own && equalBytes(own, key));
  }

  async #put({ key, value }: KeyValue): Promise<void> {
    this.#puts++;
    await this.#add(op.put(this.#destKey(key), value), key.length + value.length);
  }

  async #delete(key: Uint8Array): Promise<void> {
    this.#deletes++;
    await this.#add(op.delete(key), key.length);
  }

  async #add(operation: Operation<unknown>, byteLength: number): Promise<void> {
    const isFull = this.#operations.length === TXN_OPERATIONS_MAX - 1 ||
      this.#byteLength + byteLength > TXN_BYTES;
    if (isFull) await this.#flush();
    this.#operations.push(operation);
    this.#byteLength += byteLength;
  }

  /** Safety: the progress is written in the last transaction, so it is never ahead of the data. */
  async #finish(revision: number): Promise<{ puts: number; deletes: number }> {
    if (this.#progressKey !== null) {
      this.#operations.push(op.put(this.#progressKey, String(revision)));
    }
    await this.#flush();
    const counts = { puts: this.#puts, deletes: this.#deletes };
    this.#puts = this.#deletes = 0;
    return counts;
  }

  async #flush(): Promise<void> {
    if (this.#operations.length === 0) return;
    await this.#commit(this.#operations);
    this.#operations = [];
    this.#byteLength = 0;
  }

  /** A paged target limits the size of the deleted values, which a delete's event does not show. */
  async #commit(operations: readonly Operation<unknown>[]): Promise<void> {
    try {
      await this.#target.txn().do(...operations).commit(this.#wait);
    } catch (error) {
      if (operations.length === 1 || !failedWith(error, "delete too large")) throw error;
      const half = operations.length >> 1;
      await this.#commit(operations.slice(0, half));
      await this.#commit(operations.slice(half));
    }
  }
}

async function nextOf(entries: AsyncGenerator<KeyValue>): Promise<KeyValue | null> {
  const { value, done } = await entries.next();
  return done === true ? null : value;
}
