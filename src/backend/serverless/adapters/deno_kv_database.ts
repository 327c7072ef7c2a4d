import { concatBytes } from "../../../base/bytes.ts";
import type { Stoppable } from "../../../base/clock.ts";
import { retryWhileLocked } from "../../../storage/sqlite_retry.ts";
import * as db from "../database.ts";
import { isRefusal, rejectCommit, rejectRead } from "./deno_kv_errors.ts";

/** Values hold 64 KiB. A shorter page, possibly empty, ends its entry, mail or object. */
const PAGE_BYTES = 64_000;
/** Commits hold 800 KiB, which leaves 50 KB for keys. */
const COMMIT_PAGES_MAX = 12;
/** Rows in one read, and deletions in one commit. Deno 2.5 reads at most 500 rows at once. */
const ROWS_MAX = 500;

/** A key of Deno KV. */
export type KvKey = readonly (string | number)[];

/** A row of Deno KV. */
export interface KvRow {
  /** The row's key. */
  readonly key: readonly unknown[];
  /** The row's value, or null if it is absent. */
  readonly value: unknown;
  /** The row's version, or null if it is absent. */
  readonly versionstamp: string | null;
}

/** The part of `Deno.AtomicOperation` that a store uses. */
export interface KvTransaction {
  /** Makes the commit conditional on a row's version. */
  check(check: { key: KvKey; versionstamp: string | null }): this;
  /** Writes a row. */
  set(key: KvKey, value: unknown): this;
  /** Deletes a row. */
  delete(key: KvKey): this;
  /** Applies the changes atomically. */
  commit(): Promise<{ ok: true; versionstamp: string } | { ok: false }>;
}

/** The part of `Deno.Kv` that a store uses. Pass the result of `Deno.openKv()`. */
export interface KvHandle {
  /** Reads a row with strong consistency. */
  get(key: KvKey): Promise<KvRow>;
  /** Reads rows in key order with strong consistency. */
  list(
    selector: { prefix: KvKey } | { prefix: KvKey; start: KvKey } | { prefix: KvKey; end: KvKey },
    options: { limit?: number; batchSize: number },
  ): AsyncIterable<KvRow>;
  /** Starts a transaction. */
  atomic(): KvTransaction;
  /** Streams a row's current value and its changes. */
  watch(keys: [KvKey]): ReadableStream<readonly KvRow[]>;
}

/**
 * A store in Deno KV, under the key prefix `["kvorum", name]`:
 *
 * ```text
 * "log", "entry", index, page     "snapshot", "current"
 * "log", "tip"                    "snapshot", "name", name          (its page count)
 * "log", "waiting", id, page      "snapshot", "object", name, page
 * ```
 *
 * The keys under "log" sort so that one range read returns the new entries, then the tip, then the
 * mail.
 */
export class DenoKvDatabase implements db.SharedDatabase {
  readonly kind = "Deno KV";
  /** Fits one commit, and makes the request limit a round 750,000 bytes. */
  readonly entryBytesMax = 766_384;
  readonly #kv: KvHandle;
  readonly #log: KvKey;
  readonly #snapshot: KvKey;
  readonly #closed = new AbortController();
  /**
   * Whether the database has rejected a commit, and no test commit (`#probe`) has succeeded since.
   */
  #isRefusing = false;

  /** @param kv Stays open when the store closes. */
  constructor(kv: KvHandle, name?: string) {
    this.#kv = kv;
    this.#log = ["kvorum", db.checkStoreName(name), "log"];
    this.#snapshot = ["kvorum", db.checkStoreName(name), "snapshot"];
  }

  async read(index: number): Promise<db.LogTail> {
    const selector = { prefix: this.#log, start: [...this.#log, "entry", index] };
    // Safety: with equal limit and batch size, the rows come from one snapshot of the database.
    const rows = await this.#list(selector, ROWS_MAX);
    const rowsOf = (kind: string) => rows.filter(({ key }) => key[this.#log.length] === kind);
    const [tip] = rowsOf("tip");
    return {
      entries: joinPages(rowsOf("entry")).map(([index, bytes]) => ({
        index: Number(index),
        bytes,
      })),
      tip: tip !== undefined ? tipOf(tip) : rows.length < ROWS_MAX ? db.EMPTY_TIP : null,
      mail: joinPages(rowsOf("waiting")).map(([id, bytes]) => ({ id: String(id), bytes })),
    };
  }

  async append({ after, entryId, bytes, takenMail }: db.Append): Promise<db.Appended | null> {
    const key = [...this.#log, "tip"];
    const index = after.index + 1;
    const commit = this.#kv.atomic().check({ key, versionstamp: after.version });
    commit.set(key, { index, entryId });
    pagesOf(bytes).forEach((page, at) => commit.set([...this.#log, "entry", index, at], page));
    for (const mail of takenMail) {
      for (let at = 0; at < pageCount(mail.bytes); at++) {
        commit.delete([...this.#log, "waiting", mail.id, at]);
      }
    }
    const result = await this.#commit(commit);
    return result.ok ? { tip: { index, entryId, version: result.versionstamp } } : null;
  }

  async post({ id, bytes }: db.Mail): Promise<void> {
    const commit = this.#kv.atomic();
    pagesOf(bytes).forEach((page, at) => commit.set([...this.#log, "waiting", id, at], page));
    await this.#commitUnchecked(commit);
  }

  async trim(index: number): Promise<void> {
    const prefix = [...this.#log, "entry"];
    for (;;) {
      const rows = await this.#list({ prefix, end: [...prefix, index + 1] }, ROWS_MAX);
      await this.#delete(rows.map(({ key }) => key as KvKey));
      if (rows.length < ROWS_MAX) return;
    }
  }

  subscribe(onTip: (tip: db.LogTip) => void, onEnd: (error: unknown) => void): Stoppable {
    let reader: ReadableStreamDefaultReader<readonly KvRow[]> | undefined;
    let isStopped = false;
    const follow = async () => {
      reader = this.#kv.watch([[...this.#log, "tip"]]).getReader();
      for (let next = await reader.read(); !next.done; next = await reader.read()) {
        onTip(tipOf(next.value[0]));
      }
      throw new Error("Deno KV ended the watch");
    };
    const end = (error: unknown) => isStopped || onEnd(error);
    follow().catch(end);
    return {
      stop() {
        isStopped = true;
        reader?.cancel().catch(end);
      },
    };
  }

  async readSnapshot(): Promise<db.SnapshotPointer | null> {
    return (await this.#kv.get([...this.#snapshot, "current"]).catch(rejectRead)).value as
      | db.SnapshotPointer
      | null;
  }

  async publishSnapshot(pointer: db.SnapshotPointer): Promise<boolean> {
    const key = [...this.#snapshot, "current"];
    const { value, versionstamp } = await this.#kv.get(key).catch(rejectRead);
    const generation = (value as db.SnapshotPointer | null)?.generation ?? 0;
    if (generation !== pointer.generation - 1) return false;
    const commit = this.#kv.atomic().check({ key, versionstamp }).set(key, pointer);
    return (await this.#commit(commit)).ok;
  }

  async putObject(name: string, bytes: Uint8Array): Promise<void> {
    const pages = pagesOf(bytes);
    for (let from = 0; from < pages.length; from += COMMIT_PAGES_MAX) {
      // Every commit writes the name, so that no page is unlisted if a cleanup ran in between.
      const commit = this.#kv.atomic().set([...this.#snapshot, "name", name], pages.length);
      pages.slice(from, from + COMMIT_PAGES_MAX).forEach((page, at) =>
        commit.set([...this.#snapshot, "object", name, from + at], page)
      );
      await this.#commitUnchecked(commit);
    }
  }

  getObjects(names: readonly string[]): Promise<(Uint8Array | null)[]> {
    return Promise.all(names.map(async (name) => {
      const rows = await this.#list({ prefix: [...this.#snapshot, "object", name] });
      return joinPages(rows)[0]?.[1] ?? null;
    }));
  }

  async listObjects(): Promise<string[]> {
    return [...(await this.#pageCounts()).keys()];
  }

  async deleteObjects(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    const counts = await this.#pageCounts();
    await this.#delete(names.flatMap((name) => [
      ...Array.from({ length: counts.get(name) ?? 0 }, (_, at) => {
        return [...this.#snapshot, "object", name, at];
      }),
      [...this.#snapshot, "name", name],
    ]));
  }

  close(): Promise<void> {
    this.#closed.abort();
    return Promise.resolve();
  }

  async #commit(transaction: KvTransaction): ReturnType<KvTransaction["commit"]> {
    if (this.#isRefusing) await this.#probe();
    try {
      return await retryWhileLocked(() => transaction.commit(), { signal: this.#closed.signal });
    } catch (error) {
      this.#isRefusing ||= isRefusal(error);
      rejectCommit(error);
    }
  }

  /**
   * Tests with a harmless commit whether the database accepts writes again. A refused append may
   * still have taken effect, so its outcome is unknown. If the probe is refused, the append is
   * never sent, so the caller can get a definite failure.
   */
  async #probe(): Promise<void> {
    const key = [...this.#snapshot, "probe"];
    await this.#kv.atomic().set(key, 0).delete(key).commit().catch(rejectRead);
    this.#isRefusing = false;
  }

  /**
   * Safety: a commit without checks cannot conflict, so a server that says so has not stored it.
   */
  async #commitUnchecked(transaction: KvTransaction): Promise<void> {
    const { ok } = await this.#commit(transaction);
    if (!ok) throw new Error("Deno KV reported a conflict for a commit without checks");
  }

  async #pageCounts(): Promise<Map<string, number>> {
    const rows = await this.#list({ prefix: [...this.#snapshot, "name"] });
    return new Map(rows.map(({ key, value }) => [String(key.at(-1)), Number(value)]));
  }

  async #list(selector: Parameters<KvHandle["list"]>[0], limit?: number): Promise<KvRow[]> {
    const options = limit === undefined ? { batchSize: ROWS_MAX } : { batchSize: limit, limit };
    const rows: KvRow[] = [];
    try {
      for await (const row of this.#kv.list(selector, options)) rows.push(row);
    } catch (error) {
      rejectRead(error);
    }
    return rows;
  }

  /**
   * Deletes in order. Half of `ROWS_MAX` keeps the longest keys within a commit's 80 KiB of keys.
   */
  async #delete(keys: readonly KvKey[]): Promise<void> {
    for (let from = 0; from < keys.length; from += ROWS_MAX / 2) {
      const commit = this.#kv.atomic();
      for (const key of keys.slice(from, from + ROWS_MAX / 2)) commit.delete(key);
      await this.#commitUnchecked(commit);
    }
  }
}

function tipOf({ value, versionstamp }: KvRow): db.LogTip {
  if (versionstamp === null) return db.EMPTY_TIP;
  return { ...value as { index: number; entryId: string }, version: versionstamp };
}

function pageCount(bytes: Uint8Array): number {
  return Math.floor(bytes.length / PAGE_BYTES) + 1;
}

function pagesOf(bytes: Uint8Array): Uint8Array[] {
  return Array.from(
    { length: pageCount(bytes) },
    (_, at) => bytes.subarray(at * PAGE_BYTES, (at + 1) * PAGE_BYTES),
  );
}

/**
 * Joins rows whose keys end with a name and a page number. Names with missing pages are left out.
 */
function joinPages(rows: readonly KvRow[]): [name: unknown, bytes: Uint8Array][] {
  const joined: [unknown, Uint8Array][] = [];
  let pages: Uint8Array[] = [];
  let name: unknown;
  for (const { key, value } of rows) {
    if (key.at(-2) !== name) [name, pages] = [key.at(-2), []];
    if (key.at(-1) !== pages.length) continue;
    const page = value as Uint8Array;
    pages.push(page);
    if (page.length < PAGE_BYTES) {
      joined.push([name, pages.length === 1 ? page : concatBytes(pages)]);
    }
  }
  return joined;
}
