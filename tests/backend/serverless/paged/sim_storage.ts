/** A Durable Object's storage in virtual time: real SQLite, with the faults of that host. */
import { DatabaseSync } from "node:sqlite";
import type { Prng } from "../../../../src/base/prng.ts";
import type { ObjectStorage } from "../../../../src/integrations/cloudflare/platform.ts";
import type { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";

const PAGES = '"kvorum:default:pages"';
const APPEND = 'INSERT INTO "kvorum:default:log"';
const SQLITE_PAGE_BYTES = 4_096;
const ROW_LIMIT = "Exceeded allowed rows written in Durable Objects free tier.";
const SYNC_MS = 2;

/** Writes become durable at the next sync, so a crash may lose all since the last one. */
export class SimStorage {
  isAtRowLimit = false;
  /** The statements that run before the process crashes. */
  statementsLeft = Infinity;
  /**
   * Whether the process crashes as soon as its next log entry is durable, and so before it
   * responds.
   */
  crashesAfterAppend = false;
  /** The statements that have changed the database. */
  writeCount = 0;
  readonly #prng: Prng;
  readonly #sqlite = new DatabaseSync(":memory:");
  readonly #statements = new Map();
  #bytesMax = Infinity;
  #isInHostTransaction = false;
  /** The calls of `transactionSync` in progress. */
  #openCount = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
    this.#sqlite.exec("BEGIN");
  }

  /** The storage as the process of `clock` sees it. Killing the clock crashes that process. */
  attach(clock: SimClock): ObjectStorage {
    clock.onKilled.add(() => this.#endTransaction(this.#prng.chance(0.5) ? "COMMIT" : "ROLLBACK"));
    const requireAlive = () => {
      if (clock.isDead) throw new Error("the process has crashed");
    };
    let crashesAtSync = false;
    const exec = (sql: string, ...values: unknown[]) => {
      if (!clock.isDead && this.statementsLeft-- <= 0) clock.kill();
      requireAlive();
      const isWrite = !/^\s*(SELECT|PRAGMA)/i.test(sql);
      if (isWrite && this.isAtRowLimit) throw new Error(ROW_LIMIT);
      const rows = isWrite ? this.#write(sql, values) : this.#query(sql, ...values);
      crashesAtSync ||= this.crashesAfterAppend && sql.startsWith(APPEND);
      return { toArray: () => rows };
    };
    const transactionSync = <T>(work: () => T): T => {
      requireAlive();
      this.#sqlite.exec("SAVEPOINT work");
      this.#openCount++;
      try {
        return work();
      } catch (error) {
        if (!clock.isDead) this.#sqlite.exec("ROLLBACK TO work");
        throw error;
      } finally {
        if (!clock.isDead) {
          this.#sqlite.exec("RELEASE work");
          this.#openCount--;
        }
      }
    };
    const sync = () =>
      new Promise<void>((resolve) =>
        clock.after(SYNC_MS, () => {
          if (!this.#isInHostTransaction) this.#endTransaction("COMMIT");
          if (!crashesAtSync) return resolve();
          this.crashesAfterAppend = false;
          clock.kill();
        })
      );
    const usedBytes = () => this.#usedBytes();
    const sql = {
      exec,
      get databaseSize() {
        return usedBytes();
      },
    };
    return { sql, transactionSync, sync };
  }

  /** Runs `work` inside a transaction of the host, and rolls that back. */
  async undoing(work: () => Promise<void>): Promise<void> {
    this.#endTransaction("COMMIT");
    this.#isInHostTransaction = true;
    await work();
    this.#endTransaction("ROLLBACK");
    this.#isInHostTransaction = false;
  }

  /** Leaves `freeBytes` for further writes. */
  limitSpace(freeBytes: number): void {
    this.#bytesMax = this.#usedBytes() + freeBytes;
  }

  /** The IDs of the store's pages. */
  pageIds(): number[] {
    if (this.#query(`SELECT 1 FROM sqlite_master WHERE name LIKE '%:pages'`).length === 0) {
      return [];
    }
    return this.#query(`SELECT id FROM ${PAGES} WHERE id > 0 ORDER BY id`).map(({ id }) => id);
  }

  /** A copy of this storage in which one page is missing or has other bytes. */
  copyWithout(pageId: number): SimStorage {
    const copy = new SimStorage(this.#prng);
    for (const table of this.#query("SELECT name, sql FROM sqlite_master WHERE type = 'table'")) {
      copy.#sqlite.exec(table.sql);
      for (const row of this.#query(`SELECT * FROM "${table.name}"`)) {
        const values = Object.values(row);
        copy.#query(`INSERT INTO "${table.name}" VALUES (${values.map(() => "?")})`, ...values);
      }
    }
    const loss = this.#prng.chance(0.5)
      ? `DELETE FROM ${PAGES}`
      : `UPDATE ${PAGES} SET bytes = zeroblob(99)`;
    copy.#query(`${loss} WHERE id = ?`, pageId);
    copy.#endTransaction("COMMIT");
    return copy;
  }

  [Symbol.dispose](): void {
    this.#sqlite.close();
  }

  #endTransaction(end: "COMMIT" | "ROLLBACK"): void {
    // A crash never commits part of a transaction.
    for (; this.#openCount > 0; this.#openCount--) {
      this.#sqlite.exec("ROLLBACK TO work; RELEASE work");
    }
    this.#sqlite.exec(this.#isInHostTransaction ? "ROLLBACK" : end);
    this.#sqlite.exec("BEGIN");
  }

  /** As in workerd, a statement that does not fit fails alone, and its transaction continues. */
  #write(sql: string, values: unknown[]) {
    this.writeCount++;
    if (this.#bytesMax === Infinity) return this.#query(sql, ...values);
    this.#query("SAVEPOINT statement");
    try {
      const rows = this.#query(sql, ...values);
      if (this.#usedBytes() <= this.#bytesMax) return rows;
      this.#query("ROLLBACK TO statement");
      throw new Error("database or disk is full: SQLITE_FULL");
    } finally {
      this.#query("RELEASE statement");
    }
  }

  #usedBytes(): number {
    const count = (name: string) => this.#query(`PRAGMA ${name}`)[0][name];
    return (count("page_count") - count("freelist_count")) * SQLITE_PAGE_BYTES;
  }

  #query(sql: string, ...values: unknown[]) {
    const statement = this.#statements.get(sql) ?? this.#sqlite.prepare(sql);
    // A statement that failed may stay unusable, so it is prepared again.
    this.#statements.delete(sql);
    const rows = statement.all(...values);
    this.#statements.set(sql, statement);
    return rows;
  }
}
