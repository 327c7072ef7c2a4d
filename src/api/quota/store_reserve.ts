import type { Backend } from "../../backend/backend.ts";
import { freeHistory } from "./quota.ts";
import { RENEWED_SHARE, Reserve } from "./reserve.ts";
import { SpaceRefusal } from "./refusal.ts";
import type { WriteCost } from "./write_cost.ts";

/** The pause after a compaction that has left the store nearly full. */
const FUTILE_PAUSE_MS = 5_000;

/** Stops bearers' writes before the store, or the heap that leases take, is full. */
export class StoreReserve {
  readonly #backend: Backend;
  readonly #store = new Reserve();
  readonly #leases = new Reserve();
  readonly #inFlight = new Set<Promise<void>>();
  /** Writes that did not fit at once take turns. */
  #turn: Promise<unknown> = Promise.resolve();
  #compactsFromMs = -Infinity;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /**
   * Admits a write, which counts as in flight until `settled` resolves. Returns null if it fits at
   * once, or else a promise that rejects with a {@linkcode SpaceRefusal} if it does not fit.
   */
  admit(bearer: bigint, cost: WriteCost, settled: Promise<void>): Promise<void> | null {
    const charge = () => this.#charge(bearer, cost, settled);
    if (charge()) return null;
    const admitted = this.#turn.then(async () => {
      if (charge()) return;
      // Their estimates are generous, and their history can be freed only once they are applied.
      await Promise.all(this.#inFlight);
      if (charge()) return;
      await this.#freeHistory(cost);
      if (charge()) return;
      throw new SpaceRefusal(
        "the store has too little room for this write, and reserves the rest for other clients",
      );
    });
    // deno-lint-ignore kvorum/no-silent-catch -- the caller gets the error
    this.#turn = Promise.allSettled([admitted]);
    return admitted;
  }

  /** Counts a write and returns true, if it fits. */
  #charge(bearer: bigint, cost: WriteCost, settled: Promise<void>): boolean {
    const { store, leases } = this.#backend.whenFull.spaceUse();
    const storeShare = cost.storeBytes / store.usableBytes;
    const leaseShare = cost.leaseBytes / leases.usableBytes;
    if (!this.#store.admits(bearer, storeShare, store.share)) return false;
    if (!this.#leases.admits(bearer, leaseShare, leases.share)) return false;
    this.#store.charge(bearer, storeShare, store.share);
    this.#leases.charge(bearer, leaseShare, leases.share);
    this.#inFlight.add(settled);
    settled.then(() => {
      this.#inFlight.delete(settled);
      this.#store.settle(storeShare);
      this.#leases.settle(leaseShare);
    });
    return true;
  }

  /** The background compaction may start only beyond the reserve, which bearers never reach. */
  async #freeHistory({ storeBytes }: WriteCost): Promise<void> {
    const { clock, whenFull } = this.#backend;
    const hasRoom = () => {
      const { share, usableBytes } = whenFull.spaceUse().store;
      return share + storeBytes / usableBytes < RENEWED_SHARE;
    };
    // As at the quota, a huge write does not cost all clients their history.
    const isHuge = storeBytes >= whenFull.spaceUse().store.usableBytes / 2;
    if (isHuge || hasRoom() || clock.nowMs() < this.#compactsFromMs) return;
    await freeHistory(this.#backend, hasRoom);
    const isFutile = whenFull.spaceUse().store.share >= RENEWED_SHARE;
    if (isFutile) this.#compactsFromMs = clock.nowMs() + FUTILE_PAUSE_MS;
  }
}
