/**
 * Names the timeline that an instance's state belongs to. Watches and read replicas compare that
 * name when they reconnect, because a failover can replace the revisions that they have seen.
 *
 * Invariant: the log of the named timeline holds every entry that the state has applied.
 */
import type { Prng } from "../../../base/prng.ts";
import type { LogTail } from "../database.ts";
import type { LogState } from "./log_state.ts";

/** Implements `timeline`, `replayId` and `observeFailovers` of a `Backend`. */
export class StateTimeline {
  readonly #state: LogState;
  readonly #prng: Prng;
  readonly #observers: ((maySkip: boolean) => void)[] = [];
  #current: string | null = null;
  #replayId: number | null = null;

  constructor(state: LogState, prng: Prng) {
    this.#state = state;
    this.#prng = prng;
  }

  /** Null if the database reports no timeline. */
  get current(): string | null {
    return this.#current;
  }

  /** Changes when a snapshot leads to another timeline. */
  get replayId(): number {
    return this.#replayId ??= this.#prng.between(0, 2 ** 32);
  }

  /** Calls `observer` after each change of `current`. */
  observe(observer: (maySkip: boolean) => void): void {
    this.#observers.push(observer);
  }

  /**
   * Call it right before the state applies a response from `timeline`. A late response can lead
   * back to an earlier timeline.
   */
  beforeEntries(timeline: string | undefined, response: Pick<LogTail, "entries" | "tip">): void {
    if (timeline === undefined || timeline === this.#current) return;
    if (this.#state.isPartOf(response)) this.#enter(timeline, false);
  }

  /** Call it when a snapshot from `timeline` has replaced the state. */
  afterSnapshot(timeline: string | null): void {
    if (timeline === this.#current) return;
    // Safety: the snapshot may lack entries that the state had applied.
    this.#replayId = null;
    this.#enter(timeline, true);
  }

  #enter(timeline: string | null, maySkip: boolean): void {
    this.#current = timeline;
    for (const observer of this.#observers) observer(maySkip);
  }
}
