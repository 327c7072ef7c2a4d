/**
 * The log as a ring of objects, called slots. Entry n replaces entry n − `slotCount`, on the
 * condition of that slot's ETag. A commit is therefore one write, and checking for a new entry one
 * read.
 *
 * Why: a single object for the tip would be written too often for R2.
 *
 * Safety: every slot is written when the store is created, and none is ever deleted. A writer that
 * has slept therefore cannot commit into the past, and a missing slot proves that the bucket was
 * erased. Each slot names its ring, so that a store that is created again has other ETags.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { readText, seal, writeText } from "../../backend/serverless/entry.ts";
import { DatabaseRejectedError } from "../../backend/serverless/errors.ts";
import { type BucketContext, erasedError } from "./bucket.ts";
import { readRecord } from "./records.ts";
import type { RetryingBucket } from "./retrying_bucket.ts";

const RING = "ring";
const LOG = "log/";
/** Creation writes this many slots at once, so that it takes seconds on a distant bucket too. */
const CREATED_AT_ONCE_MAX = 128;

/** What a slot holds. One that has never been used has index 0. */
export interface Slot {
  readonly index: number;
  readonly entryId: string;
  /** Empty if the slot has not changed since this instance last saw it. */
  readonly bytes: Uint8Array;
  readonly etag: string;
}

/** What a ring needs. */
export type RingContext = BucketContext<RetryingBucket>;

/** The slots of one store. */
export class Ring {
  readonly slotCount: number;
  readonly #context: RingContext;
  readonly #id: bigint;
  /** The newest content seen in each slot, without its bytes. */
  readonly #seen = new Map<number, Slot>();
  /** The keys of the slots whose last read is in progress or has failed. */
  readonly #unfinished = new Set<string>();

  private constructor(context: RingContext, id: bigint, slotCount: number) {
    assert(slotCount >= 2, "An entry and its predecessor need a slot each");
    this.#context = context;
    this.#id = id;
    this.slotCount = slotCount;
  }

  /** Returns the ring, or null if no instance has finished creating it. */
  static async open(context: RingContext): Promise<Ring | null> {
    const found = await Ring.#read(context);
    return found?.isComplete ? found.ring : null;
  }

  /**
   * Creates the ring, or finishes one that another instance has begun.
   *
   * @throws {DatabaseRejectedError} if the server does not keep the conditions of writes
   */
  static async create(context: RingContext, slotCount: number): Promise<Ring> {
    const { bucket, prng } = context;
    // The slots are listed first, because a ring's record is written before them.
    const present = await listSlots(context);
    let found = await Ring.#read(context);
    if (found === null && present.size > 0) throw erasedError();
    while (found === null) {
      await checkConditions(context);
      const record = new Ring(context, prng.id(), slotCount).#encodeRecord(false);
      await bucket.put(RING, record, null);
      found = await Ring.#read(context);
    }
    const { ring, isComplete, etag } = found;
    if (isComplete) return ring;
    await ring.#writeMissingSlots(present);
    await bucket.put(RING, ring.#encodeRecord(true), etag);
    return ring;
  }

  /**
   * Instances that do this together share the work: each picks slots at random, and skips the
   * others'.
   */
  async #writeMissingSlots(present: ReadonlySet<number>): Promise<void> {
    const { bucket, prng } = this.#context;
    const unused = this.#encodeSlot(0, "", EMPTY_BYTES);
    let missing = Array.from({ length: this.slotCount }, (_, at) => at);
    while ((missing = missing.filter((at) => !present.has(at))).length > 0) {
      const picked = Array.from(
        { length: Math.min(CREATED_AT_ONCE_MAX, missing.length) },
        () => missing.splice(prng.between(0, missing.length), 1)[0],
      );
      const etags = await Promise.all(picked.map((at) => bucket.put(LOG + at, unused, null)));
      if (etags.includes(null) && missing.length > 0) present = await listSlots(this.#context);
    }
  }

  static async #read(
    context: RingContext,
  ): Promise<{ ring: Ring; isComplete: boolean; etag: string } | null> {
    const object = await context.bucket.get(RING);
    return object && readRecord(RING, object.bytes, (reader) => ({
      ring: new Ring(context, reader.uint64(), reader.varint()),
      isComplete: reader.byte() === 1,
      etag: object.etag,
    }));
  }

  /** The entry that the slot of entry `index` holds just before that one is written, or 0. */
  indexReplacedBy(index: number): number {
    return Math.max(0, index - this.slotCount);
  }

  /**
   * Like `read`, but makes no request if entry `least` or a later one has been seen in the slot.
   */
  async readCached(index: number, least: number): Promise<Slot> {
    const seen = this.#seen.get(index % this.slotCount);
    return seen !== undefined && seen.index >= least ? seen : await this.read(index);
  }

  /** The ID of an entry, or null if its slot holds another. */
  async idOf(index: number): Promise<string | null> {
    if (index === 0) return "";
    const slot = await this.readCached(index, index);
    return slot.index === index ? slot.entryId : null;
  }

  /**
   * Reads the slots of one to `countMax` consecutive entries at once.
   *
   * Why: slots beyond the tip hold old entries, which can be large. If each retry after a timeout
   * requested them again, the downloads would share the link until none of them finished.
   */
  readFrom(first: number, countMax: number): Promise<Slot[]> {
    let length = 1;
    while (length < countMax && !this.#unfinished.has(this.#keyOf(first + length))) length++;
    return Promise.all(Array.from({ length }, (_, at) => this.read(first + at)));
  }

  /** Reads the slot of an entry. It holds that entry, an older one or a newer one. */
  async read(index: number): Promise<Slot> {
    const key = this.#keyOf(index);
    const seen = this.#seen.get(index % this.slotCount);
    // An older entry can be large, and is not needed.
    const known = seen !== undefined && seen.index < index ? seen : undefined;
    this.#unfinished.add(key);
    const object = await this.#context.bucket.get(key, known);
    this.#unfinished.delete(key);
    if (known !== undefined && object === known) return known;
    if (object === null) throw erasedError();
    const [id, slot] = readRecord(key, object.bytes, (reader) => {
      const id = reader.uint64();
      return [id, { index: reader.varint(), entryId: readText(reader), bytes: reader.bytes() }];
    });
    if (id !== this.#id || slot.index < (seen?.index ?? 0)) throw erasedError();
    if (slot.index > 0 && (slot.index - index) % this.slotCount !== 0) throw erasedError();
    return this.#remember(index, { ...slot, etag: object.etag });
  }

  /** Writes an entry if its slot still holds `old`, and says whether it did. */
  async replace(old: Slot, index: number, entryId: string, bytes: Uint8Array): Promise<boolean> {
    assert(old.index === this.indexReplacedBy(index), "An entry must replace the previous lap's");
    const content = this.#encodeSlot(index, entryId, bytes);
    const etag = await this.#context.bucket.put(this.#keyOf(index), content, old.etag);
    if (etag === null) return false;
    assert(etag !== "", "A stored entry must have an ETag");
    this.#remember(index, { index, entryId, bytes, etag });
    return true;
  }

  #keyOf(index: number): string {
    return LOG + index % this.slotCount;
  }

  /** Responses can arrive out of order, so a slot never goes back to an older entry. */
  #remember(index: number, slot: Slot): Slot {
    const at = index % this.slotCount;
    const isNewest = slot.index >= (this.#seen.get(at)?.index ?? 0);
    if (isNewest) this.#seen.set(at, { ...slot, bytes: EMPTY_BYTES });
    return slot;
  }

  #encodeRecord(isComplete: boolean): Uint8Array {
    return seal((writer) => {
      writer.uint64(this.#id);
      writer.varint(this.slotCount);
      writer.byte(isComplete ? 1 : 0);
    });
  }

  #encodeSlot(index: number, entryId: string, bytes: Uint8Array): Uint8Array {
    return seal((writer) => {
      writer.uint64(this.#id);
      writer.varint(index);
      writeText(writer, entryId);
      writer.bytes(bytes);
    });
  }
}

/** The numbers of the slots that exist. Other objects in their folder belong to the user. */
async function listSlots({ bucket }: RingContext): Promise<Set<number>> {
  const names = (await bucket.list(LOG)).map(({ name }) => name);
  return new Set(names.filter((name) => /^(0|[1-9]\d*)$/.test(name)).map(Number));
}

/** Safety: on a server that ignores conditions, two writes would get one revision. */
async function checkConditions(context: RingContext): Promise<void> {
  const { bucket, prng } = context;
  const key = `probe-${prng.id().toString(16)}`;
  const put = (content: number, condition: string | null) =>
    bucket.putWhenFree(key, Uint8Array.of(content), condition);
  // A request that arrives twice fails its own condition, so the ETags are read back.
  const etagOf = async () => (await bucket.get(key))?.etag;
  await put(1, null);
  const first = await etagOf();
  if (first !== undefined) await put(2, first);
  const second = await etagOf();
  const isKept = first && second !== first && await put(3, first) === null &&
    await put(4, null) === null;
  await bucket.delete(key);
  if (isKept) return;
  throw new DatabaseRejectedError(
    "the server does not keep the conditions If-Match and If-None-Match of a write, so it cannot " +
      "hold a store; upgrade it, or use another",
  );
}
