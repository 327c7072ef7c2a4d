import { concatBytes, latin1Bytes } from "../../../src/base/bytes.ts";
import type * as db from "../../../src/backend/serverless/database.ts";
import { decodeEntry } from "../../../src/backend/serverless/entry.ts";
import { DatabaseRejectedError } from "../../../src/backend/serverless/errors.ts";
import { MemoryDatabase } from "./memory_database.ts";

/** Few, so that simulations also meet declined appends. */
const MISSED_ENTRIES_MAX = 40;

/** A database for virtual time that orders appends and has standbys, like PostgreSQL. */
export class OrderingDatabase extends MemoryDatabase {
  /** How far its clock has been set back. */
  behindMs = 0;
  /** How many ordered entries have followed one that their writer had missed. */
  overtakenCount = 0;
  readonly #nowMs: () => number;
  /** The standby's tip while it is away. Commits are then readable, but their calls fail. */
  #standbyTip: db.LogTip | null = null;

  constructor(nowMs: () => number) {
    super(() => this.#nowMs());
    this.#nowMs = () => Math.floor(nowMs()) - this.behindMs;
  }

  loseStandby(): void {
    this.#standbyTip = this.tip;
  }

  /** Promotes the standby, which undoes the commits that it lacks. Returns their number. */
  failOver(): number {
    const lostCount = this.tip.index - this.#standbyTip!.index;
    for (let i = 0; i < lostCount; i++) this.entries.delete(this.tip.index - i);
    this.tip = this.#standbyTip!;
    this.#standbyTip = null;
    return lostCount;
  }

  /**
   * Stops an asynchronous standby. Returns a function that promotes it, which undoes all later
   * writes.
   */
  detachStandby(): () => void {
    const { tip, pointer } = this;
    const tables: Map<unknown, unknown>[] = [this.entries, this.mail, this.objects];
    const copies = tables.map((table) => [...table]);
    return () => {
      Object.assign(this, { tip, pointer });
      for (const [at, table] of tables.entries()) {
        table.clear();
        for (const [key, row] of copies[at]) table.set(key, row);
      }
    };
  }

  async appendOrdered({ after, entryId, bytes, takenMail }: db.Append): Promise<db.LogTail | null> {
    if (this.isReadOnly) throw new DatabaseRejectedError("it is read-only");
    if (this.#idAt(after.index) !== after.entryId) return null;
    if (this.tip.index - after.index > MISSED_ENTRIES_MAX) return null;
    if (this.tip.index > after.index) this.overtakenCount++;
    const nowMs = this.#nowMs();
    const appending = this.append({
      after: this.tip,
      entryId: `${entryId}@${nowMs}`,
      bytes: concatBytes([bytes, latin1Bytes(this.tip.entryId)]),
      takenMail,
    });
    const { tip } = this;
    this.entries.set(tip.index, { ...this.entries.get(tip.index)!, timeMs: nowMs });
    const entries = [...this.entries.values()].filter(({ index }) => index > after.index);
    await appending;
    return { entries, tip, mail: [...this.mail.values()], nowMs };
  }

  override async append(append: db.Append): Promise<db.Appended | null> {
    const appended = await super.append(append);
    if (appended !== null) this.#requireStandby();
    return appended;
  }

  override async post(mail: db.Mail): Promise<void> {
    await super.post(mail);
    if (mail.isBarrier) this.#requireStandby();
  }

  override async publishSnapshot(
    pointer: db.SnapshotPointer,
    objects: readonly string[] = [],
  ): Promise<boolean> {
    this.#requireStandby();
    return objects.every((name) => this.objects.has(name)) && await super.publishSnapshot(pointer);
  }

  override async trim(through: number, current?: db.SnapshotPointer): Promise<void> {
    if (this.#mayCleanUp(current)) await super.trim(through);
  }

  override async deleteObjects(
    names: readonly string[],
    current?: db.SnapshotPointer,
  ): Promise<void> {
    if (this.#mayCleanUp(current)) await super.deleteObjects(names);
  }

  override async putObject(name: string, bytes: Uint8Array): Promise<void> {
    this.#requireStandby();
    await super.putObject(name, bytes);
  }

  #mayCleanUp(current: db.SnapshotPointer | undefined): boolean {
    return current === undefined || current.manifest === this.pointer?.manifest;
  }

  #requireStandby(): void {
    if (this.#standbyTip !== null) throw new Error("the wait for the standby was cancelled");
  }

  #idAt(index: number): string | null {
    if (index === this.tip.index) return this.tip.entryId;
    const entry = this.entries.get(index);
    return entry === undefined ? null : decodeEntry(entry.bytes, entry.timeMs).id;
  }
}
