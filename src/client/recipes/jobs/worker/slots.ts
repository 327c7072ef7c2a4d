/**
 * Which jobs a worker may start beside those it is running.
 *
 * A job that crashes its process takes the jobs beside it down too, and all of them become suspects.
 * A suspect runs alone from its second crash on, and on its last attempt. Only a crash in isolation
 * can make a dead letter.
 */
import type { KvorumClient } from "../../../client.ts";
import type { Candidate, Claim, ClaimPlan, Recovery } from "./claims.ts";

/** The workers of each client and its wrappers, which share a process. */
const groups = /* @__PURE__ */ new WeakMap<object, Set<JobSlots>>();

/** The running handlers of one call of `work`. They may outlive the session that started them. */
export class JobSlots {
  readonly count: number;
  readonly running = new Map<Promise<void>, Claim>();
  /** Wakes the current worker. */
  wake: () => void = () => {};
  /** Whether a request that claims a suspect is in flight. */
  isClaimingSuspect = false;
  readonly #attemptsMax: number;
  readonly #group: Set<JobSlots>;

  constructor({ shutdown }: KvorumClient, count: number, attemptsMax: number) {
    this.count = count;
    this.#attemptsMax = attemptsMax;
    this.#group = (groups.get(shutdown) ?? new Set<JobSlots>()).add(this);
    groups.set(shutdown, this.#group);
  }

  /** How many more jobs may start. */
  get free(): number {
    // An isolated job is the only one.
    const [first] = this.running.values();
    return first?.recovery === "isolate" ? 0 : this.count - this.running.size;
  }

  /** Whether no job ever runs beside one of this worker's. */
  get isSolitary(): boolean {
    return this.count === 1 && this.#group.size === 1;
  }

  /** The candidates that may be claimed now, in order. */
  select(candidates: readonly Candidate[]): readonly Candidate[] {
    if (!candidates.some(({ state }) => state === "abandoned")) return candidates;
    // Suspects of different queues must not run side by side either.
    if ([...this.#group].some((other) => other !== this && other.#hasSuspect)) {
      return candidates.filter((candidate) => !isSuspect(this.#recoveryOf(candidate)));
    }
    const index = candidates.findIndex((candidate) => this.#recoveryOf(candidate) === "isolate");
    if (index < 0) return candidates;
    const mayRunAlone = index === 0 && this.running.size === 0;
    return candidates.slice(0, mayRunAlone ? 1 : index);
  }

  /** Prepares the claim of a selected candidate. */
  plan(candidate: Candidate): ClaimPlan {
    const recovery = this.#recoveryOf(candidate);
    this.isClaimingSuspect ||= isSuspect(recovery);
    return { recovery, isIsolated: this.isSolitary || recovery === "isolate" };
  }

  /** Waits for the running handlers, and leaves the client's group. */
  async close(): Promise<void> {
    await Promise.all(this.running.keys());
    this.#group.delete(this);
  }

  get #hasSuspect(): boolean {
    return this.isClaimingSuspect ||
      [...this.running.values()].some(({ recovery }) => isSuspect(recovery));
  }

  #recoveryOf({ state, record }: Candidate): Recovery | null {
    const { attempts, releasedAfter, isolatedAttempt, sharedCrashes = 0 } = record;
    const hasCrashed = state === "abandoned" && attempts > 0 && releasedAfter !== attempts;
    if (!hasCrashed) return null;
    if (isolatedAttempt === attempts) {
      return attempts >= this.#attemptsMax ? "exhausted" : "isolate";
    }
    const isNextAttemptLast = attempts + 1 >= this.#attemptsMax;
    return sharedCrashes > 0 || isNextAttemptLast ? "isolate" : "rerun";
  }
}

function isSuspect(recovery: Recovery | null): boolean {
  return recovery === "rerun" || recovery === "isolate";
}
