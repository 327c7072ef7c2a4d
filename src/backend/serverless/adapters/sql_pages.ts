/**
 * Pages as the rows of one SQLite table. A row's ID says what it holds:
 *
 * - below 0: zeros, as a reserve for the time when the storage is full
 * - below 2^32: a page, or its first part if it exceeds a row
 * - above: a further part of a page
 */
import { assert } from "../../../base/assert.ts";
import { concatBytes, latin1 } from "../../../base/bytes.ts";
import { CorruptedPageError } from "../../../core/mvcc/paged/pager.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { MemberError } from "../../errors.ts";
import { StoreDataError } from "../errors.ts";
import {
  BLOB_BYTES_MAX,
  bytesOf,
  isStorageFull,
  type Query,
  type SoleSqlDriver,
  SqlCorruptionError,
  undoneError,
} from "./sql_driver.ts";
import type { PageStorage, PagingPolicy } from "../paged/page_storage.ts";

const FIRST_PART_ID = 2 ** 32;
/** Enough for a page that holds the largest request. */
const PARTS_PER_PAGE_MAX = 64;
/** A rollback journal holds 4 KiB for each deleted page, and may have little space. */
const DELETES_PER_TRANSACTION_MAX = 256;
const RESERVE_ROW_BYTES = 262_144;
/** Without a reserve, pages leave this much free, so that the log can still take a compaction. */
const LOG_ROOM_BYTES = 32_768;
/** A page begins with this many bytes of checksums. */
const CHECKSUM_BYTES = 16;
/** While the storage is full, a reserve that did not fit is retried this often. */
const RESERVE_RETRY_MS = 1_000;

/** A page as it was written. */
interface WrittenPage {
  readonly id: number;
  readonly checksum: string;
}

/** Implements {@linkcode PageStorage}. Each page carries its own checksum. */
export class SqlPages implements PageStorage {
  readonly policy: PagingPolicy;
  onLost: ((error: Error) => void) | null = null;
  onFull: (() => void) | null = null;
  readonly #driver: SoleSqlDriver;
  readonly #table: string;
  readonly #select: string;
  readonly #replace: string;
  /** Whether any page may have several parts, or null if that has not been read yet. */
  #hasParts: boolean | null = null;
  /** The rows of the reserve, or null if they have not been counted yet. */
  #reserveCount: number | null = null;
  /** The last page written, unless it has been deleted since. */
  #lastWrite: WrittenPage | null = null;
  /**
   * Likewise the last page whose write changed its row, which is usually the same.
   * Safety: a replay can repeat a page that a crashed instance wrote. A rollback would not show
   * there.
   */
  #lastChange: WrittenPage | null = null;
  /** The last reserve that did not fit, unless pages have been deleted since. */
  #refused: { readonly count: number; readonly atMs: number } | null = null;
  #isClosed = false;

  /** @param table The table's quoted name. */
  constructor(driver: SoleSqlDriver, table: string, policy: PagingPolicy) {
    this.policy = policy;
    this.#driver = driver;
    this.#table = table;
    this.#select = `SELECT bytes FROM ${table} WHERE id = ?`;
    // See `SqlDatabase` for why this has SELECT and a function.
    this.#replace = `INSERT OR REPLACE INTO ${table} SELECT abs(?), ?`;
  }

  reset(): void {
    this.#run("write", (query) => {
      query(`DROP TABLE IF EXISTS ${this.#table}`);
      query(`CREATE TABLE ${this.#table} (id INTEGER PRIMARY KEY, bytes BLOB)`);
    });
    this.#hasParts = false;
    this.#lastWrite = this.#lastChange = null;
    this.#reserveCount = 0;
  }

  discard(): void {
    if (!this.#run("read", (query) => this.#exists(query))) return;
    this.#run("write", (query) => query(`DROP TABLE ${this.#table}`));
    this.#lastWrite = this.#lastChange = null;
    this.#reserveCount = 0;
  }

  read(id: number): Uint8Array | null {
    try {
      return this.#read(id);
    } catch (error) {
      if (!(error instanceof SqlCorruptionError)) throw error;
      throw new CorruptedPageError(id, "SQLite reports corruption", { cause: error });
    }
  }

  #read(id: number): Uint8Array | null {
    return this.#run("read", (query) => {
      const parts: Uint8Array[] = [];
      // Every part but the last is full.
      do {
        const [row] = query(this.#select, rowIdOf(id, parts.length));
        if (row === undefined) return null;
        parts.push(bytesOf(this.#driver.kind, row));
      } while (parts.at(-1)!.length === BLOB_BYTES_MAX && parts.length < PARTS_PER_PAGE_MAX);
      return parts.length === 1 ? parts[0] : concatBytes(parts);
    });
  }

  write(pages: readonly (readonly [id: number, bytes: Uint8Array])[]): void {
    let leavesRoom = this.#countReserve() === 0;
    const written = pages.map(([id, bytes]) => ({ id, checksum: checksumOf(bytes) }));
    let lastChange: WrittenPage | undefined;
    const write = (query: Query) => {
      this.requireLastWrite(query);
      lastChange = written.findLast((page) => !this.#isStored(query, page));
      for (const [id, bytes] of pages) {
        this.#deleteParts(query, id);
        for (let part = 0; part * BLOB_BYTES_MAX <= bytes.length; part++) {
          if (part > 0) this.#hasParts = true;
          const start = part * BLOB_BYTES_MAX;
          query(this.#replace, rowIdOf(id, part), bytes.subarray(start, start + BLOB_BYTES_MAX));
        }
      }
      if (!leavesRoom) return;
      query(`INSERT INTO ${this.#table} SELECT 0, zeroblob(${LOG_ROOM_BYTES})`);
      query(`DELETE FROM ${this.#table} WHERE id = 0`);
    };
    try {
      this.#run("write", write);
    } catch (error) {
      if (!isStorageFull(error) || !this.releaseReserve()) throw error;
      leavesRoom = true;
      this.#run("write", write);
    }
    this.#lastWrite = written.at(-1) ?? this.#lastWrite;
    this.#lastChange = lastChange ?? this.#lastChange;
  }

  /**
   * Checks for undone page writes, before each further change and before a checkpoint is published.
   * A rollback always includes the latest write, so only the last written and the last changed page
   * are read. It misses a rollback that leaves both as they are, or that follows their deletion.
   *
   * @throws {StoreDataError} if either has been undone
   */
  requireLastWrite(query: Query): void {
    for (const page of new Set([this.#lastWrite, this.#lastChange])) {
      if (page !== null && !this.#isStored(query, page)) throw undoneError("pages");
    }
  }

  #isStored(query: Query, { id, checksum }: WrittenPage): boolean {
    // A corrupt row may have any type.
    const start = `substr(CAST(bytes AS BLOB), 1, ${CHECKSUM_BYTES})`;
    const [row] = query(`SELECT ${start} AS bytes FROM ${this.#table} WHERE id = ?`, id);
    return row !== undefined && checksumOf(bytesOf(this.#driver.kind, row)) === checksum;
  }

  idsFrom(firstId: number): number[] {
    const sql = `SELECT id FROM ${this.#table} WHERE id >= ? AND id < ${FIRST_PART_ID}`;
    return this.#run("read", (query) => query(sql, firstId).map(({ id }) => Number(id)));
  }

  delete(ids: readonly number[]): void {
    for (let at = 0; at < ids.length; at += DELETES_PER_TRANSACTION_MAX) {
      this.#refused = null;
      const deleted = ids.slice(at, at + DELETES_PER_TRANSACTION_MAX);
      this.#run("write", (query) => {
        this.requireLastWrite(query);
        for (const id of deleted) {
          query(`DELETE FROM ${this.#table} WHERE id = ?`, id);
          this.#deleteParts(query, id);
        }
      });
      if (deleted.some((id) => id === this.#lastWrite?.id)) this.#lastWrite = null;
      if (deleted.some((id) => id === this.#lastChange?.id)) this.#lastChange = null;
    }
  }

  reserve(byteCount: number): boolean {
    if (byteCount < RESERVE_ROW_BYTES || this.#isClosed) return true;
    const wanted = Math.ceil(byteCount / RESERVE_ROW_BYTES);
    const held = this.#countReserve();
    if (held >= wanted) return true;
    const [refused, nowMs] = [this.#refused, PLATFORM_CLOCK.nowMs()];
    if (refused && wanted >= refused.count && nowMs - refused.atMs < RESERVE_RETRY_MS) return false;
    try {
      this.#run("write", (query) => {
        const sql =
          `INSERT OR REPLACE INTO ${this.#table} SELECT ?, zeroblob(${RESERVE_ROW_BYTES})`;
        for (let count = held + 1; count <= wanted; count++) query(sql, -count);
      });
    } catch (error) {
      // The write itself then meets any other failure, and reports it as usual.
      if (!isStorageFull(error)) return true;
      this.#refused = { count: wanted, atMs: nowMs };
      this.releaseReserve();
      return false;
    }
    this.#reserveCount = wanted;
    return true;
  }

  /** Frees the reserve and the unused pages, for a write to another table that did not fit. */
  makeRoom(): void {
    this.releaseReserve();
    this.onFull?.();
  }

  /** Frees the reserve. Returns whether there was one. */
  releaseReserve(): boolean {
    if (this.#countReserve() === 0) return false;
    this.#run("write", (query) => query(`DELETE FROM ${this.#table} WHERE id < 0`));
    this.#reserveCount = 0;
    return true;
  }

  /** Safety: work of a stopped instance must not touch the pages of its successor. */
  close(): void {
    this.#isClosed = true;
  }

  #countReserve(): number {
    return this.#reserveCount ??= this.#run("read", (query) => {
      if (!this.#exists(query)) return 0;
      const [{ id }] = query(`SELECT min(id) AS id FROM ${this.#table}`);
      return Math.max(0, -Number(id));
    });
  }

  /** A store that is held in memory has no table of pages. */
  #exists(query: Query): boolean {
    return query("SELECT 1 FROM sqlite_master WHERE name = ?", this.#table.slice(1, -1)).length > 0;
  }

  #deleteParts(query: Query, id: number): void {
    const table = this.#table;
    this.#hasParts ??=
      query(`SELECT 1 FROM ${table} WHERE id >= ? LIMIT 1`, FIRST_PART_ID).length > 0;
    if (!this.#hasParts) return;
    const [first, last] = [rowIdOf(id, 1), rowIdOf(id, PARTS_PER_PAGE_MAX - 1)];
    query(`DELETE FROM ${table} WHERE id BETWEEN ? AND ?`, first, last);
  }

  #run<T>(mode: "read" | "write", work: (query: Query) => T): T {
    if (this.#isClosed) throw new MemberError("stopped", "The store is closed");
    try {
      return this.#driver.runNow(mode, work);
    } catch (error) {
      const isLost = error instanceof StoreDataError && !(error instanceof SqlCorruptionError);
      if (!isLost || this.onLost === null) throw error;
      this.onLost(error);
      throw new MemberError("stopped", error.message);
    }
  }
}

function checksumOf(page: Uint8Array): string {
  return latin1(page.subarray(0, CHECKSUM_BYTES));
}

function rowIdOf(id: number, part: number): number {
  assert(id < FIRST_PART_ID && part < PARTS_PER_PAGE_MAX, "A page must fit the rows of its ID");
  return part === 0 ? id : FIRST_PART_ID + id * PARTS_PER_PAGE_MAX + part;
}
