import { keyAfter } from "../../base/bytes.ts";
import { messageOf } from "../../base/error_message.ts";
import { toHex } from "../../base/hex.ts";
import { type DatabaseReadResponse, DATABASES } from "../../proto/database.ts";
import type { Check, KvEntry as StoredEntry, Mutation, ReadRange } from "../../proto/kv_connect.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { KvorumClient } from "../../client/client.ts";
import { decodeKey, formatKey } from "./keys.ts";
import type { KvEntry, KvReadOptions } from "./types.ts";
import { decodeValue } from "./values.ts";

/** Deno's limit on an encoded key. The end of a range may have one byte more. */
export const KEY_BYTES_MAX = 2_048;
const READ_RANGES_MAX = 10;
const READ_ENTRIES_MAX = 1_000;
/** A versionstamp is a version in eight bytes, and two zero bytes. */
const REVISION_DIGITS = 16;

/** A client, or a function that creates one for each operation, which is closed afterwards. */
export type ClientSource = KvorumClient | (() => KvorumClient);

/** The client of one operation. */
export interface BorrowedClient {
  readonly client: KvorumClient;
  /** Closes the client if it was created for this operation. */
  release(): Promise<void>;
}

/** The calls to one database of a store. */
export class Database {
  readonly #source: ClientSource;
  readonly #name: string;
  /** Ends the database's watches when it is closed. */
  readonly onClose: Set<() => void> = new Set();
  #isClosed = false;

  constructor(source: ClientSource, name: string) {
    this.#source = source;
    this.#name = name;
  }

  /** Reads ranges at one revision. With `wantsKeys`, the response names the keys to watch. */
  async read(
    ranges: ReadRange[],
    options: KvReadOptions = {},
    wantsKeys = false,
  ): Promise<DatabaseReadResponse> {
    this.requireOpen();
    checkRanges(ranges);
    const consistency = options.consistency ?? "strong";
    if (consistency !== "strong" && consistency !== "eventual") {
      throw new TypeError('The option consistency must be "strong" or "eventual"');
    }
    const request = { name: this.#name, ranges, isEventual: consistency === "eventual", wantsKeys };
    return await this.#call(DATABASES.Read, request);
  }

  /** Applies an atomic write once. Returns its versionstamp, or null if a check failed. */
  async write(checks: Check[], mutations: Mutation[]): Promise<string | null> {
    this.requireOpen();
    const request = { name: this.#name, write: { checks, mutations, enqueues: [] } };
    const response = await this.#call(DATABASES.Write, request);
    const { header, failedChecks, refusal, versionBase = 0n } = response;
    if (refusal !== "") throw new TypeError(`Cannot apply the write: ${refusal}`);
    if (failedChecks.length > 0) return null;
    const version = versionBase + BigInt(header!.revision);
    return `${version.toString(16).padStart(REVISION_DIGITS, "0")}0000`;
  }

  /** @throws {TypeError} if the function returns no client */
  borrow(): BorrowedClient {
    const source = this.#source;
    if (typeof source !== "function") return { client: source, release: () => Promise.resolve() };
    const client = source();
    if (client instanceof KvorumClient) return { client, release: () => client.close() };
    throw new TypeError("The function that was passed to openKv must return a Kvorum client");
  }

  #call<Q extends object, A extends object>(rpc: Rpc<Q, A>, request: Q): Promise<A> {
    const { client, release } = this.borrow();
    const responding = client.call(rpc, () => request, (response) => response);
    return client === this.#source ? responding : responding.finally(release);
  }

  /** Rejects further calls. Those in progress complete, and the client stays open. */
  close(): void {
    this.#isClosed = true;
    for (const end of this.onClose) end();
  }

  /** @throws an error named `BadResource`, as in Deno, if the database is closed */
  requireOpen(): void {
    if (!this.#isClosed) return;
    const BadResource = Reflect.get(globalThis, "Deno")?.errors?.BadResource ?? Error;
    throw Object.assign(new BadResource("The database is closed"), { name: "BadResource" });
  }
}

/** The range that holds one key. */
export function rangeOfKey(start: Uint8Array): ReadRange {
  return { start, end: keyAfter(start), limit: 1, reverse: false };
}

/** @throws {TypeError} if the key or the value cannot be decoded */
export async function toEntry<T>(stored: StoredEntry): Promise<KvEntry<T>> {
  const key = decodeKey(stored.key);
  try {
    const { value } = await decodeValue(stored);
    return { key, value: value as T, versionstamp: toHex(stored.versionstamp) };
  } catch (cause) {
    // A listing would otherwise not tell which entry to replace.
    throw new TypeError(`${messageOf(cause)}. Its key is ${formatKey(key)}`, { cause });
  }
}

/** @throws {TypeError} if `source` is neither a client nor a function */
export function checkSource(source: ClientSource): void {
  if (typeof source === "function" || source instanceof KvorumClient) return;
  throw new TypeError("Cannot open the database: pass a Kvorum client, not a path or a URL");
}

/** @throws {TypeError} if a read exceeds one of Deno's limits */
export function checkRanges(ranges: readonly ReadRange[]): void {
  checkLimit("keys in one read", ranges.length, READ_RANGES_MAX);
  for (const { start, end, limit } of ranges) {
    checkLimit("bytes in a range's bound", Math.max(start.length, end.length), KEY_BYTES_MAX + 1);
    checkLimit("entries in one batch", limit, READ_ENTRIES_MAX);
  }
}

/** @throws {TypeError} if `count` exceeds `max` */
export function checkLimit(what: string, count: number, max: number): void {
  if (count > max) throw new TypeError(`Too many ${what}: ${count} (max ${max})`);
}
