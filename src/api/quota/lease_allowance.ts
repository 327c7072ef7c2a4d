import type { Backend } from "../../backend/backend.ts";
import { LEASE_BYTES } from "../../base/limits.ts";
import { ownerOfLease } from "../../core/state_machine/auth/scoped_logins.ts";
import { SpaceRefusal } from "./refusal.ts";

/** How long the counts are trusted. They miss ended leases, and grants through other servers. */
const COUNTS_TTL_MS = 2_000;

/** Limits the leases that each bearer has been granted, which lie in none of its ranges. */
export class LeaseAllowance {
  readonly #backend: Backend;
  /** The leases of each bearer at the last count, and those admitted since. */
  #counts = new Map<bigint, number>();
  #counted: Promise<void> = Promise.resolve();
  #trustedUntilMs = -Infinity;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /**
   * Returns null if a grant fits at once, or else a promise that rejects with a
   * {@linkcode SpaceRefusal} if it does not fit.
   */
  admit(bearer: bigint, allowedBytes: number): Promise<void> | null {
    const { clock, machine } = this.#backend;
    const countMax = Math.floor(allowedBytes / LEASE_BYTES);
    if (machine.leases.size < countMax) return null;
    if (clock.nowMs() >= this.#trustedUntilMs) {
      this.#trustedUntilMs = Infinity;
      this.#counted = this.#count()
        .finally(() => this.#trustedUntilMs = clock.nowMs() + COUNTS_TTL_MS);
    }
    return this.#counted.then(() => {
      const count = this.#counts.get(bearer) ?? 0;
      if (count >= countMax) {
        throw new SpaceRefusal(`the token's subject has ${count} leases, and may have ${countMax}`);
      }
      this.#counts.set(bearer, count + 1);
    });
  }

  async #count(): Promise<void> {
    const { slices, machine } = this.#backend;
    const leases = machine.leases.list();
    const counts = new Map<bigint, number>();
    this.#counts = await slices.run((budget) => {
      for (; budget.units > 0; budget.units--) {
        const { done, value } = leases.next();
        if (done === true) return counts;
        const owner = ownerOfLease(value.id);
        counts.set(owner, (counts.get(owner) ?? 0) + 1);
      }
      return null;
    });
  }
}
