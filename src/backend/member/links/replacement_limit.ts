import type { MemberId } from "../../../base/ids.ts";

/** In election timeouts: a replacement has helped if the next leader is prompt for this long. */
const PROBATION_TIMEOUTS = 10;
/** In election timeouts: how long a next leader that keeps being late stays. */
const PROBATION_TIMEOUTS_MAX = 300;

/**
 * Keeps a slow leader once as many leaders have been replaced in a row as may be faulty, which is a
 * minority. Further replacements would not help: behind a traffic shaper with a large burst
 * allowance, idle followers always seem better connected than their leader.
 */
export class ReplacementLimit {
  readonly #timeoutMs: number;
  readonly #replaced = new Set<MemberId>();
  #probationEndMs = -Infinity;
  #replacedMs = -Infinity;

  constructor(electionTimeoutMs: number) {
    this.#timeoutMs = electionTimeoutMs;
  }

  /** Records a replacement in which this member has taken part. */
  onReplaced(leader: MemberId, nowMs: number): void {
    if (nowMs >= this.#probationEndMs) this.#replaced.clear();
    this.#replaced.add(leader);
    this.#replacedMs = nowMs;
    this.#probationEndMs = nowMs + PROBATION_TIMEOUTS * this.#timeoutMs;
  }

  /** Records that a round trip to the leader is overdue. */
  onOverdue(nowMs: number): void {
    if (nowMs >= this.#probationEndMs) return;
    this.#probationEndMs = Math.min(
      nowMs + PROBATION_TIMEOUTS * this.#timeoutMs,
      this.#replacedMs + PROBATION_TIMEOUTS_MAX * this.#timeoutMs,
    );
  }

  /** Whether this member may help to replace a leader. */
  allows(leader: MemberId, voterCount: number, nowMs: number): boolean {
    return nowMs >= this.#probationEndMs || this.#replaced.has(leader) ||
      2 * (this.#replaced.size + 1) < voterCount;
  }
}
