import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import type { KeyInterval } from "../../core/mvcc/key_interval.ts";
import type { PutRequest, TxnRequest } from "../../proto/kv.ts";
import { measureInterval } from "../services/interval_size.ts";
import { QUOTA_BYTES_PER_KEY, txnCost } from "./quota.ts";
import { SpaceRefusal } from "./refusal.ts";
import { growthOf, netCostOf } from "./write_cost.ts";

/** How long a measured size is trusted. It misses other servers' writes, and those of users. */
const SIZE_TTL_MS = 2_000;
/** The scans of one range start at least this many times their duration apart. */
const SCAN_SPACING = 10;
/**
 * How far a range may exceed its allowance through writes that grow it only by keys on a lease.
 * That is about 28 entries of locks, which a tenant may need in order to shrink its data.
 */
const LOCK_HEADROOM_BYTES = 8_192;

/** The part of a write that falls into one range. */
export interface RangeWrite {
  readonly quotaBytes: number;
  /** An outline with its puts and deletes. */
  readonly txn: TxnRequest;
  /** Resolves once the write has succeeded or failed. */
  readonly settled: Promise<void>;
  readonly signal: AbortSignal | undefined;
}

/** What this server knows of the live size of one range that bearers write. */
export class RangeAccount {
  readonly #backend: Backend;
  readonly #range: KeyInterval;
  readonly #inFlight = new Set<Promise<void>>();
  #inFlightBytes = 0;
  #measured = { revision: -1, bytes: 0, nextScanMs: -Infinity };
  /** What the writes that were admitted since the measurement have added at most. */
  #addedBytes = 0;
  #trustedUntilMs = -Infinity;
  /** Writes that need a measurement take turns, and are numbered. */
  #turn: Promise<unknown> = Promise.resolve();
  #lastTicket = 0;
  #finishedTicket = 0;
  /** The last write that had arrived when the latest measurement began. */
  #measuredTicket = 0;

  constructor(backend: Backend, range: KeyInterval) {
    this.#backend = backend;
    this.#range = range;
  }

  /** Whether no write depends on this account, so that it may be dropped. */
  get isIdle(): boolean {
    return this.#inFlight.size === 0 && this.#finishedTicket === this.#lastTicket;
  }

  /**
   * Returns null if a write fits at once, or else a promise that rejects with a
   * {@linkcode SpaceRefusal} if it does not fit.
   */
  admit(write: RangeWrite): Promise<void> | null {
    const { store } = this.#backend.machine;
    const isFirst = this.#finishedTicket === this.#lastTicket;
    const costBytes = txnCost(write.txn);
    // No range is larger than the store, so a small store needs no lookup and no measurement.
    const storeBytes = store.bytesTotal + QUOTA_BYTES_PER_KEY * store.keyCount;
    if (isFirst && storeBytes + this.#inFlightBytes + costBytes <= write.quotaBytes) {
      this.#charge(write, costBytes);
      return null;
    }
    const grownBytes = this.#growthOf(write);
    if (grownBytes === 0 || isFirst && this.#chargeIfKnown(write, grownBytes)) return null;
    const ticket = ++this.#lastTicket;
    const admitted = this.#turn.then(() => this.#admitInTurn(write, ticket))
      .finally(() => this.#finishedTicket = ticket);
    // deno-lint-ignore kvorum/no-silent-catch -- the caller gets the error
    this.#turn = Promise.allSettled([admitted]);
    return admitted;
  }

  async #admitInTurn(write: RangeWrite, ticket: number): Promise<void> {
    write.signal?.throwIfAborted();
    if (this.#chargeIfKnown(write, this.#growthOf(write))) return;
    // One measurement serves all the writes that were waiting for it.
    if (ticket > this.#measuredTicket || this.#addedBytes > 0) await this.#measure();
    const grownBytes = this.#growthOf(write);
    if (grownBytes > 0) this.#checkFits(write);
    // Safety: the charge ignores the write's deletes. The next write near the allowance therefore
    // waits for this one and measures again, so two writes cannot both count one deleted key.
    this.#charge(write, grownBytes);
  }

  /** @throws {SpaceRefusal} if a write does not fit, by the measurement that it has waited for */
  #checkFits({ txn, quotaBytes }: RangeWrite): void {
    const { store } = this.#backend.machine;
    const { bytes } = this.#measured;
    const growth = (put: PutRequest): number => growthOf(store, put);
    const netBytes = netCostOf(store, txn, growth);
    const unleasedBytes = netCostOf(store, txn, (put) => put.lease === 0n ? growth(put) : 0);
    // Safety: a rename has a limit too, because several servers may each rename the same key.
    const limitBytes = unleasedBytes > 0 ? quotaBytes : quotaBytes + LOCK_HEADROOM_BYTES;
    if (bytes + netBytes <= limitBytes) return;
    throw new SpaceRefusal(
      `the token's range holds ${bytes} bytes, the write adds ${netBytes} and ` +
        `the token's quotaBytes is ${quotaBytes}`,
    );
  }

  #growthOf(write: RangeWrite): number {
    return txnCost(write.txn, (put) => growthOf(this.#backend.machine.store, put));
  }

  /** Counts a write and returns true, if it fits by a recent measurement. */
  #chargeIfKnown(write: RangeWrite, grownBytes: number): boolean {
    const fits = this.#backend.clock.nowMs() < this.#trustedUntilMs &&
      this.#measured.bytes + this.#addedBytes + grownBytes <= write.quotaBytes;
    if (fits) this.#charge(write, grownBytes);
    return fits;
  }

  #charge({ settled }: RangeWrite, bytes: number): void {
    this.#addedBytes += bytes;
    this.#inFlightBytes += bytes;
    this.#inFlight.add(settled);
    settled.then(() => {
      this.#inFlight.delete(settled);
      this.#inFlightBytes -= bytes;
    });
  }

  async #measure(): Promise<void> {
    const backend = this.#backend;
    const { clock, machine } = backend;
    await Promise.all(this.#inFlight);
    const pauseMs = this.#measured.nextScanMs - clock.nowMs();
    if (pauseMs >= 1 && this.#measured.revision !== machine.store.revision) {
      await backend.wait(pauseMs);
    }
    const ticket = this.#lastTicket;
    // The bearer may have deleted keys through another server.
    await backend.linearize(NO_LEASES);
    const { revision } = machine.store;
    if (this.#measured.revision !== revision) {
      const startMs = clock.nowMs();
      const { keyCount, byteCount } = await measureInterval(backend, this.#range);
      const pauseMs = Math.min(SIZE_TTL_MS, SCAN_SPACING * (clock.nowMs() - startMs));
      const bytes = byteCount + QUOTA_BYTES_PER_KEY * keyCount;
      this.#measured = { revision, bytes, nextScanMs: startMs + pauseMs };
    }
    this.#measuredTicket = ticket;
    this.#addedBytes = 0;
    this.#trustedUntilMs = clock.nowMs() + SIZE_TTL_MS;
  }
}
