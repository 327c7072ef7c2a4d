import { MalformedBytesError } from "../../base/byte_reader.ts";
import type { Clock } from "../../base/clock.ts";
import type { Mail } from "../../backend/serverless/database.ts";
import { unseal } from "../../backend/serverless/entry.ts";
import { type Bucket, type ListedObject, mapConcurrently } from "./bucket.ts";

const MAIL = "mail/";
/** A batch's ID: 64 bits in base 36. */
const MAIL_ID = /^[0-9a-z]{1,13}$/;
/** One entry takes no more. */
const MAIL_PER_LISTING_MAX = 48;
/** A listing costs as much as a write, so a busy instance that finds no mail lists this rarely. */
const LISTING_INTERVAL_MS = 500;
/**
 * For `SHARED_MS` after it has found mail, whose senders usually write again, it lists this often.
 */
const SHARED_INTERVAL_MS = 100;
const SHARED_MS = 2_000;
/** No instance takes mail of this age any more. */
const ABANDONED_MS = 60_000;

/**
 * The batches that wait for the instance that is winning the races for the log. That instance lists
 * them in the background, so that neither its writes nor any instance's reads wait for a listing.
 *
 * Safety: the folder may hold a user's files. An object counts as mail only if it has the name and
 * the checksum of mail, and nothing else is deleted.
 */
export class Mailbox {
  readonly #bucket: Bucket;
  readonly #clock: Clock;
  /** The mail of the last listing, without that which this instance has taken since. */
  #mail = new Map<string, Uint8Array>();
  /** The mail that this instance has taken since the last listing began. */
  readonly #taken = new Set<string>();
  /** The objects that are named like mail, but have other content. */
  readonly #foreign = new Set<string>();
  #listedMs = -Infinity;
  #foundMs = -Infinity;

  constructor(bucket: Bucket, clock: Clock) {
    this.#bucket = bucket;
    this.#clock = clock;
  }

  get mail(): Mail[] {
    return [...this.#mail].map(([id, bytes]) => ({ id, bytes }));
  }

  async post({ id, bytes }: Mail): Promise<void> {
    await this.#bucket.put(MAIL + id, bytes);
  }

  /** Lists the mail, if that is due. */
  async refresh(): Promise<void> {
    const nowMs = this.#clock.nowMs();
    const intervalMs = nowMs - this.#foundMs < SHARED_MS ? SHARED_INTERVAL_MS : LISTING_INTERVAL_MS;
    if (nowMs - this.#listedMs < intervalMs) return;
    this.#listedMs = nowMs;
    const listed = await this.#list();
    const oldest = listed.sort((a, b) => a.writtenMs - b.writtenMs).slice(0, MAIL_PER_LISTING_MAX);
    const found = await mapConcurrently(oldest, async ({ name }) => {
      const bytes = this.#mail.get(name) ?? await this.#read(name);
      return bytes === null ? [] : [[name, bytes] as const];
    });
    this.#mail = new Map(found.flat().filter(([id]) => !this.#taken.has(id)));
    this.#taken.clear();
    if (listed.length > 0) this.#foundMs = nowMs;
  }

  /** Deletes mail that an entry has included or discarded. */
  async remove(taken: readonly Mail[]): Promise<void> {
    for (const { id } of taken) if (this.#mail.delete(id)) this.#taken.add(id);
    await mapConcurrently(taken, ({ id }) => this.#bucket.delete(MAIL + id));
  }

  /** Deletes the mail of instances that have stopped. Safety: deleting mail never loses a write. */
  async removeAbandoned(serverMs: number): Promise<void> {
    const old = (await this.#list()).filter(({ writtenMs }) => writtenMs < serverMs - ABANDONED_MS);
    await mapConcurrently(old, async ({ name }) => {
      if (await this.#read(name) !== null) await this.#bucket.delete(MAIL + name);
    });
  }

  async #list(): Promise<ListedObject[]> {
    const listed = await this.#bucket.list(MAIL);
    return listed.filter(({ name }) => MAIL_ID.test(name) && !this.#foreign.has(name));
  }

  /** Returns null if the object is gone, or is not mail. */
  async #read(id: string): Promise<Uint8Array | null> {
    const object = await this.#bucket.get(MAIL + id);
    if (object === null) return null;
    try {
      unseal(object.bytes);
      return object.bytes;
    } catch (error) {
      if (!(error instanceof MalformedBytesError)) throw error;
      this.#foreign.add(id);
      return null;
    }
  }
}
