import { keyAfter } from "../../../base/bytes.ts";
import type { KeyInterval } from "../../mvcc/key_interval.ts";
import { type CorruptedPageError, unlessCorrupted } from "../../mvcc/paged/page_format.ts";
import type { PagedContainers } from "../../mvcc/paged/paged_containers.ts";
import type { BackupContent } from "./paged_backup.ts";
import type { PagedLeases } from "./paged_leases.ts";

/**
 * What is readable of a frozen state: the live keys without their history, and the leases.
 *
 * Safety: a record is kept only if the index names it as its key's newest. An older one could hold
 * a value that a lost record has overwritten or deleted.
 */
export class PagedSalvage implements BackupContent {
  readonly lostPages: Set<number> = new Set();
  /** The intervals in which live keys are or may be missing. */
  readonly lostKeys: KeyInterval[] = [];
  readonly isScrubbed = true;
  recordBytes = 0;
  leaseCount = 0;
  readonly #parts: PagedContainers;
  readonly #leases: PagedLeases;
  readonly #onLost = ({ pageId }: CorruptedPageError) => void this.lostPages.add(pageId);

  constructor(parts: PagedContainers, leases: PagedLeases) {
    this.#parts = parts;
    this.#leases = leases;
  }

  /** Reads every page and fills in the fields. It yields after each record, lease and key. */
  *check(): Generator<void, void> {
    for (const { segment, offset } of this.records()) {
      yield void (this.recordBytes += segment.recordBytes(offset));
    }
    for (const _lease of this.leases()) yield void this.leaseCount++;
    const onLost = (error: CorruptedPageError, interval: KeyInterval) => {
      this.#onLost(error);
      this.lostKeys.push(interval);
    };
    for (const { key } of this.#parts.table.keys.readableEntries(onLost)) {
      // While every page is readable, so is every key.
      const isLost = this.lostPages.size > 0 && this.#newestOf(key) === undefined;
      if (isLost) this.lostKeys.push({ start: key, end: keyAfter(key) });
      yield;
    }
  }

  *records(): ReturnType<BackupContent["records"]> {
    for (const segment of this.#parts.log.readablePages(this.#onLost)) {
      for (let ordinal = 0; ordinal < segment.count; ordinal++) {
        const offset = segment.offsetAt(ordinal);
        const newest = this.#newestOf(segment.key(offset));
        if (newest?.main === segment.main(offset) && newest.sub === segment.sub(offset)) {
          yield { segment, offset };
        }
      }
    }
  }

  leases(): ReturnType<BackupContent["leases"]> {
    return this.#leases.listReadable(this.#onLost);
  }

  /** The revision of a key: null if it is deleted, undefined if it or its lease is unreadable. */
  #newestOf(key: Uint8Array): { main: number; sub: number } | null | undefined {
    const { table } = this.#parts;
    return unlessCorrupted(() => {
      const entry = table.find(key);
      if (entry < 0 || !table.foundAlive) return null;
      const [segment, offset] = [table.segment(entry), table.offset(entry)];
      // Safety: without its lease, the key would never expire.
      if (segment.lease(offset) !== 0n) this.#leases.get(segment.lease(offset));
      return { main: segment.main(offset), sub: segment.sub(offset) };
    }, this.#onLost);
  }
}
