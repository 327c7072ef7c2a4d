/** A Deno KV entry as it is stored: the encoded key, and the value in one of `ValueEncoding`. */
export interface RawEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly encoding: number;
  /**
   * When the entry expires (ms since 1970). Absent if it does not, or if the database hides that.
   */
  readonly expiresAtMs?: number;
}

/**
 * A Deno KV database, accessed without decoding its keys and values. A _version_ is the number in
 * the first eight bytes of a versionstamp.
 */
export interface RawDatabase extends Disposable {
  /** Whether the entries that it returns have their expiry times. */
  readonly showsExpiry: boolean;
  /** Up to `limit` entries in key order, after `afterKey` or, with null, from the first one. */
  read(afterKey: Uint8Array | null, limit: number): Promise<readonly RawEntry[]>;
  /** The greatest key, or null if the database is empty. */
  lastKey(): Promise<Uint8Array | null>;
  /** Sets the entries atomically. */
  write(entries: readonly RawEntry[]): Promise<void>;
  /** The greatest version that it is known to have issued. It covers every entry that was read. */
  newestVersion(): bigint;
  /** Makes later writes get versions above `version`. Returns false if it cannot. */
  advancePast(version: bigint): Promise<boolean>;
}

/** Entries per request. */
export const BATCH_ENTRIES_MAX = 500;

/** The entries of a database in key order, after `afterKey` or, with null, from the first one. */
export async function* entriesOf(
  database: RawDatabase,
  afterKey: Uint8Array | null,
  signal: AbortSignal,
): AsyncGenerator<RawEntry, undefined> {
  for (;;) {
    signal.throwIfAborted();
    const page = await database.read(afterKey, BATCH_ENTRIES_MAX);
    if (page.length === 0) return;
    yield* page;
    afterKey = page.at(-1)!.key;
  }
}
