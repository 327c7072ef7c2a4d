import type { Stoppable } from "../../../src/base/clock.ts";
import * as db from "../../../src/backend/serverless/database.ts";
import { DatabaseRejectedError } from "../../../src/backend/serverless/errors.ts";

const ENTRIES_PER_READ = 16;

/** A database for virtual time, which a real one cannot run on. It passes the conformance suite. */
export class MemoryDatabase implements db.SharedDatabase {
  readonly kind = "memory";
  readonly entryBytesMax = 766_384;
  readonly entries: Map<number, db.StoredEntry> = new Map();
  readonly mail: Map<string, db.Mail> = new Map();
  readonly objects: Map<string, Uint8Array> = new Map();
  tip: db.LogTip = db.EMPTY_TIP;
  pointer: db.SnapshotPointer | null = null;
  isExclusive = false;
  keepsReplacedSnapshots = true;
  isReadOnly = false;
  /** Whether notifications carry their entries, as those of IndexedDB do. */
  announcesEntries = false;
  readonly #subscribers = new Set<(tip: db.LogTip) => void>();
  readonly #nowMs: (() => number) | undefined;

  /** @param nowMs The database's clock, if it has one. */
  constructor(nowMs?: () => number) {
    this.#nowMs = nowMs;
  }

  get subscriberCount(): number {
    return this.#subscribers.size;
  }

  read(from: number): Promise<db.LogTail> {
    const entries = [...this.entries.values()].filter(({ index }) => index >= from);
    return Promise.resolve({
      entries: entries.slice(0, ENTRIES_PER_READ),
      tip: entries.length >= ENTRIES_PER_READ ? null : this.tip,
      mail: [...this.mail.values()],
      ...this.#nowMs && { nowMs: Math.floor(this.#nowMs()) },
    });
  }

  append({ after, entryId, bytes, takenMail }: db.Append): Promise<db.Appended | null> {
    if (this.isReadOnly) return Promise.reject(new DatabaseRejectedError("it is read-only"));
    if (after.entryId !== this.tip.entryId) return Promise.resolve(null);
    const tip = this.tip = { index: after.index + 1, entryId, version: null };
    const time = this.#nowMs && { timeMs: Math.floor(this.#nowMs()) };
    this.entries.set(tip.index, { index: tip.index, bytes, ...time });
    for (const { id } of takenMail) this.mail.delete(id);
    const entry = this.announcesEntries && !time && { entry: { previousId: after.entryId, bytes } };
    for (const onTip of this.#subscribers) onTip({ ...tip, ...entry });
    return Promise.resolve({ tip, ...time });
  }

  post(mail: db.Mail): Promise<void> {
    this.mail.set(mail.id, mail);
    return Promise.resolve();
  }

  trim(through: number): Promise<void> {
    for (const index of this.entries.keys()) if (index <= through) this.entries.delete(index);
    return Promise.resolve();
  }

  subscribe(onTip: (tip: db.LogTip) => void): Stoppable {
    this.#subscribers.add(onTip);
    onTip(this.tip);
    return { stop: () => this.#subscribers.delete(onTip) };
  }

  readSnapshot(): Promise<db.SnapshotPointer | null> {
    return Promise.resolve(this.pointer);
  }

  publishSnapshot(pointer: db.SnapshotPointer): Promise<boolean> {
    const isNext = (this.pointer?.generation ?? 0) + 1 === pointer.generation;
    if (isNext) this.pointer = pointer;
    return Promise.resolve(isNext);
  }

  putObject(name: string, bytes: Uint8Array): Promise<void> {
    this.objects.set(name, bytes.slice());
    return Promise.resolve();
  }

  getObjects(names: readonly string[]): Promise<(Uint8Array | null)[]> {
    return Promise.resolve(names.map((name) => this.objects.get(name)?.slice() ?? null));
  }

  listObjects(): Promise<string[]> {
    return Promise.resolve([...this.objects.keys()]);
  }

  deleteObjects(names: readonly string[]): Promise<void> {
    for (const name of names) this.objects.delete(name);
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
