/** The types of Deno KV's API, declared here so that a program needs none of Deno's. */
import type { KvU64 } from "./u64.ts";

/** One part of a key. The only valid symbol is that of `commitVersionstamp()`. */
export type KvKeyPart = Uint8Array | string | number | bigint | boolean | symbol;

/** A key. Parts of different types sort in this order: bytes, string, bigint, number, boolean. */
export type KvKey = readonly KvKeyPart[];

/** A strong read is linearizable. An eventual one skips the quorum, and may be stale. */
export type KvConsistencyLevel = "strong" | "eventual";

/** Options of a read. */
export interface KvReadOptions {
  /**
   * The consistency of the read.
   *
   * @default {"strong"}
   */
  consistency?: KvConsistencyLevel;
}

/** An entry of a database. */
export interface KvEntry<T> {
  /** Its key. */
  key: KvKey;
  /** Its value. */
  value: T;
  /** The version of its last write, as 20 hexadecimal digits that grow with each write. */
  versionstamp: string;
}

/** An entry, or a key that has none. */
export type KvEntryMaybe<T> = KvEntry<T> | { key: KvKey; value: null; versionstamp: null };

/** The keys to list. `start` is included; `end` and `prefix` itself are not. */
export type KvListSelector =
  | { prefix: KvKey }
  | { prefix: KvKey; start: KvKey }
  | { prefix: KvKey; end: KvKey }
  | { start: KvKey; end: KvKey };

/** Options of a listing. */
export interface KvListOptions extends KvReadOptions {
  /** The most entries to return. */
  limit?: number;
  /** The `cursor` of an earlier listing with the same selector, after which to continue. */
  cursor?: string;
  /** Whether to list in descending order. */
  reverse?: boolean;
  /**
   * Entries per request, at most 1,000. Each request sees one revision.
   *
   * @default {100, or `limit` up to 500}
   */
  batchSize?: number;
}

/** A condition of an atomic operation. */
export interface AtomicCheck {
  /** The entry's key. */
  key: KvKey;
  /** The versionstamp that the entry must have, or null if it must not exist. */
  versionstamp: string | null;
}

/** A change of an atomic operation. */
export type KvMutation =
  & { key: KvKey }
  & (
    | { type: "set"; value: unknown; expireIn?: number }
    | { type: "delete" }
    | { type: "sum"; value: KvU64 }
    | { type: "max"; value: KvU64 }
    | { type: "min"; value: KvU64 }
  );

/** The result of a write that was applied. */
export interface KvCommitResult {
  /** Always true. */
  ok: true;
  /** The versionstamp of the entries that it wrote. */
  versionstamp: string;
}

/** The result of an atomic operation whose check failed. */
export interface KvCommitError {
  /** Always false. */
  ok: false;
}
