/** From this share of a limit on, bearers' writes count against their rations. */
const RATIONED_SHARE = 7 / 8;
/** The rest of a limit is reserved for clients that have no scoped token. */
const CLOSED_SHARE = 15 / 16;
/** What one bearer may add between those two. */
const RATION_SHARE = 1 / 64;
/** Below this share all rations are renewed. The gap keeps a flood from renewing its own. */
export const RENEWED_SHARE = RATIONED_SHARE - RATION_SHARE;
const RATIONS_MAX = 16_384;

/** Keeps the last part of one limit from bearers. All amounts are shares of that limit. */
export class Reserve {
  /** The used rations, by bearer. */
  readonly #rations = new Map<bigint, number>();
  #pendingShare = 0;

  /** Whether a bearer may add `share` to `usedShare` and the writes in flight. */
  admits(bearer: bigint, share: number, usedShare: number): boolean {
    if (share === 0) return true;
    const before = usedShare + this.#pendingShare;
    if (before < RENEWED_SHARE && this.#rations.size > 0) this.#rations.clear();
    if (before + share < RATIONED_SHARE) return true;
    const ration = (this.#rations.get(bearer) ?? 0) + share;
    return before + share < CLOSED_SHARE && ration <= RATION_SHARE;
  }

  /** Counts an admitted write as in flight, until {@linkcode Reserve.settle}. */
  charge(bearer: bigint, share: number, usedShare: number): void {
    this.#pendingShare += share;
    if (share === 0 || usedShare + this.#pendingShare < RATIONED_SHARE) return;
    if (this.#rations.size >= RATIONS_MAX) this.#rations.clear();
    this.#rations.set(bearer, (this.#rations.get(bearer) ?? 0) + share);
  }

  /** Ends a write that was charged. */
  settle(share: number): void {
    this.#pendingShare -= share;
  }
}
