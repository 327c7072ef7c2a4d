import type { EntryCost } from "../../../core/state_machine/paged/entry_cost.ts";
import type { PagedMachine } from "../../../core/state_machine/paged/paged_machine.ts";
import type { Command } from "../../../proto/command.ts";
import { NoRoomError } from "../errors.ts";
import type { PageStorage } from "./page_storage.ts";

const MIB = 1_048_576;
/** An entry takes no further command beyond this much memory. The API limits a single command. */
const ENTRY_MEMORY_BYTES_MAX = 8 * MIB;
/** The spare space is a quarter of the store, so that a small store is not billed for much more. */
const SPARE_SHARE = 1 / 4;
const SPARE_BYTES_MAX = 16 * MIB;
/** Enough for the pages that one slice of compaction changes. */
const UPKEEP_BYTES_MAX = MIB;
/** The cost of deleting a few keys. */
const SMALL_DELETE_BYTES_MAX = 65_536;

/**
 * Admits an entry only if the storage has room to apply it and to save the next checkpoint.
 *
 * Deleting takes space before it frees any, so a store keeps _spare_ space. A client's put must
 * leave all of it free, a job worker's put half, and a delete only what compaction needs.
 */
export class PageSpace {
  /** The size of the last checkpoint, without its pages. */
  #headerBytes = 0;
  /** The part of that which journals take. */
  #savedJournalBytes = 0;
  readonly #machine: PagedMachine;
  readonly #pages: PageStorage;

  constructor(machine: PagedMachine, pages: PageStorage, headerBytes: number) {
    this.#machine = machine;
    this.#pages = pages;
    this.noteCheckpoint(headerBytes);
  }

  /** Call it when the machine's current state has become a checkpoint of this size. */
  noteCheckpoint(headerBytes: number): void {
    this.#headerBytes = headerBytes;
    this.#savedJournalBytes = this.#machine.journals.usedBytes;
  }

  /** Whether the next slice of compaction might leave no room for a checkpoint. */
  get isShort(): boolean {
    return !this.#hasRoomFor(this.#upkeepBytes);
  }

  /** Implements `Engine.canGrow`. */
  canGrow(): boolean {
    return this.#hasRoomFor(this.#spareBytes);
  }

  /** Implements `Engine.admit`. */
  admit(commands: readonly Command[]): number {
    const count = this.countFitting(commands);
    if (count > 0) return count;
    const cost = this.#machine.beginEstimate();
    cost.add(commands[0]);
    const neededBytes = this.#neededFor(cost);
    // Compaction keeps the tombstones of the last revision. A small delete lets it remove those
    // too.
    const { store } = this.#machine;
    const isSmallDelete = !cost.grows && cost.storageBytes <= SMALL_DELETE_BYTES_MAX;
    const fitsNow = () =>
      isSmallDelete && store.compactRevision === store.revision || this.#hasRoomFor(neededBytes);
    if (fitsNow()) return 1;
    throw new NoRoomError(neededBytes, cost.grows, fitsNow);
  }

  /** How many of the first commands one entry has the memory and the storage for. */
  countFitting(commands: readonly Command[]): number {
    const cost = this.#machine.beginEstimate();
    const neededBytes: number[] = [];
    try {
      for (const command of commands) {
        cost.add(command);
        if (neededBytes.length > 0 && cost.memoryBytes > ENTRY_MEMORY_BYTES_MAX) break;
        neededBytes.push(this.#neededFor(cost));
      }
    } catch {
      // The command needs an unreadable page. `admit` throws that error once the command is the
      // first.
    }
    const fits = (byteCount: number) => byteCount === 0 || this.#hasRoomFor(byteCount);
    let count = neededBytes.length;
    while (count > 0 && !fits(neededBytes[count - 1])) count >>= 1;
    return count;
  }

  get #spareBytes(): number {
    return Math.min(SPARE_BYTES_MAX, Math.ceil(this.#machine.bytesTotal * SPARE_SHARE));
  }

  get #upkeepBytes(): number {
    return Math.min(UPKEEP_BYTES_MAX, this.#spareBytes >> 2);
  }

  #neededFor({ storageBytes, grows }: EntryCost): number {
    if (storageBytes === 0) return 0;
    return storageBytes + (grows ? this.#spareBytes >> 1 : this.#upkeepBytes);
  }

  #hasRoomFor(byteCount: number): boolean {
    const { dirtyBytes, journals } = this.#machine;
    // A journal grows with deletes too, both in the stored checkpoint and in the next one.
    const growthBytes = 2 * Math.max(0, journals.budgetBytes - this.#savedJournalBytes);
    return this.#pages.reserve(dirtyBytes + this.#headerBytes + growthBytes + byteCount);
  }
}
