import { assert } from "../../../base/assert.ts";
import type { ByteReader } from "../../../base/byte_reader.ts";
import type { ByteWriter } from "../../../base/byte_writer.ts";
import type { PageRef } from "./page_format.ts";

/**
 * Unused pages that are kept for reuse, 16 MB. Overwriting one saves a billed delete, and this many
 * cover the pages that a busy store replaces between two checkpoints.
 */
const FREE_PAGES_MAX = 2_048;
/** IDs and epochs are stored in 32 bits. */
const NUMBER_MAX = 0xffff_ffff;

/**
 * The pages that were replaced during one epoch. Two arrays take a fraction of the memory of
 * objects.
 */
interface Retired {
  readonly epoch: number;
  /** Negated for an oversized page. */
  readonly ids: number[];
  readonly births: number[];
}

/**
 * Decides which ID a page gets, and when an ID may be used again.
 *
 * An _epoch_ ends at each checkpoint or pin. A page is part of the state at the end of every epoch
 * from the one that allocated it until before the one that retired it.
 *
 * Invariant: an ID is reused or deleted only if its page is in no pinned state, not in the last
 * published checkpoint, and not in any later one.
 */
export class PageAllocator {
  #epoch = 1;
  /**
   * The epochs of the last published checkpoint and of all later ones, which may also be durable.
   */
  #checkpoints: number[] = [];
  #nextId = 1;
  #free: number[] = [];
  /**
   * Unused oversized pages. They are deleted, so that free pages hold a bounded number of bytes.
   */
  #oversized: number[] = [];
  /** Oldest first. */
  #retired: Retired[] = [];
  #retiredSinceCheckpoint = 0;
  /** The epochs whose final state is pinned. */
  readonly #pins = new Set<number>();

  /** The pages that only the next published checkpoint can reclaim. */
  get reclaimableCount(): number {
    return this.#retiredSinceCheckpoint + this.#oversized.length;
  }

  /** No page has this ID or a higher one. */
  get nextId(): number {
    return this.#nextId;
  }

  /** Whether a page is in no checkpoint or pinned state, so that it may be overwritten. */
  isFresh({ epoch }: PageRef): boolean {
    return epoch === this.#epoch;
  }

  allocate(): PageRef {
    const id = this.#free.pop() ?? this.#nextId++;
    assert(id <= NUMBER_MAX, "A page ID must fit in 32 bits");
    return { id, epoch: this.#epoch };
  }

  /** Records that the current state no longer uses a page. */
  release(ref: PageRef, isOversized: boolean): void {
    assert(ref.id < this.#nextId && ref.epoch <= this.#epoch, "A released page must be allocated");
    if (this.isFresh(ref)) return void (isOversized ? this.#oversized : this.#free).push(ref.id);
    let retired = this.#retired.at(-1);
    if (retired?.epoch !== this.#epoch) {
      this.#retired.push(retired = { epoch: this.#epoch, ids: [], births: [] });
    }
    retired.ids.push(isOversized ? -ref.id : ref.id);
    retired.births.push(ref.epoch);
    this.#retiredSinceCheckpoint++;
  }

  #endEpoch(): number {
    assert(this.#epoch < NUMBER_MAX, "An epoch must fit in 32 bits");
    return this.#epoch++;
  }

  /** Keeps the pages of the current state until the returned function is called. */
  pin(): () => void {
    const epoch = this.#endEpoch();
    this.#pins.add(epoch);
    return () => void this.#pins.delete(epoch);
  }

  /**
   * Ends the epoch and returns its number. The saved state lists retired pages as unused, because
   * neither pins nor earlier checkpoints survive a restart from it.
   */
  checkpoint(writer: ByteWriter): number {
    const epoch = this.#endEpoch();
    this.#checkpoints.push(epoch);
    this.#retiredSinceCheckpoint = 0;
    writer.varint(this.#epoch);
    writer.varint(this.#nextId);
    const write = (id: number) => writer.varint(id < 0 ? 1 - 2 * id : 2 * id);
    for (const id of this.#free) write(id);
    for (const id of this.#oversized) write(-id);
    for (const { ids } of this.#retired) ids.forEach(write);
    writer.varint(0);
    return epoch;
  }

  /** Loads what `checkpoint` wrote into a new allocator. */
  restore(reader: ByteReader): void {
    assert(this.#nextId === 1, "Only an unused allocator can be restored");
    this.#epoch = reader.varint();
    this.#checkpoints = [this.#epoch - 1];
    this.#nextId = reader.varint();
    for (let code = reader.varint(); code !== 0; code = reader.varint()) {
      (code % 2 === 1 ? this.#oversized : this.#free).push(Math.floor(code / 2));
    }
  }

  /**
   * Frees the pages that were kept only for checkpoints before that of `epoch`, which is durable.
   */
  published(epoch: number): void {
    this.#checkpoints = this.#checkpoints.filter((other) => other >= epoch);
    this.freeRetired();
  }

  /** Frees the replaced pages that are in no checkpoint and no pinned state. */
  freeRetired(): void {
    const keptEpochs = [...this.#checkpoints, ...this.#pins];
    this.#retired = this.#retired.flatMap((retired) => {
      const held: Retired = { epoch: retired.epoch, ids: [], births: [] };
      retired.ids.forEach((id, i) => {
        const birth = retired.births[i];
        if (keptEpochs.some((epoch) => birth <= epoch && epoch < retired.epoch)) {
          held.ids.push(id);
          held.births.push(birth);
        } else (id < 0 ? this.#oversized : this.#free).push(Math.abs(id));
      });
      return held.ids.length > 0 ? held : [];
    });
  }

  /** Passes surplus unused pages to `remove`, and forgets them unless it throws. */
  dropUnused(keepsSome: boolean, remove: (ids: readonly number[]) => void): void {
    const keptCount = Math.min(this.#free.length, keepsSome ? FREE_PAGES_MAX : 0);
    const ids = this.#oversized.concat(this.#free.slice(keptCount));
    if (ids.length === 0) return;
    remove(ids);
    this.#free.length = keptCount;
    this.#oversized = [];
  }
}
