/**
 * Names the timeline that an instance's state belongs to. Watches and read replicas compare that
 * name when they reconnect, because a failover can replace the revisions that they have seen.
 *
 * Invariant: the log of the named timeline holds every entry that the state has applied.
 */
import type { Prng } from "../../../base/prng.ts";
import type { LogTip } from "../database.ts";
import type { LogState } from "./log_state.ts";

/** What a read or an append has returned. */
interface Entries {
  readonly entries: readonly { readonly index: number }[];
  readonly tip: LogTip | null;
}

/** Implements `timeline`, `replayId` and `observeFailovers` of a `Backend`. */
export class StateTimeline {
  readonly #state: Pick<LogState, "index">;
  readonly #prng: Prng;
  readonly #observers: ((maySkip: boolean) => void)[] = [];
  #current: string | null = null;
  #replayId: number | null = null;

  constructor(state: Pick<LogState, "index">, prng: Prng) {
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
   *
   * Safety: a response counts only if it ends at the state or continues from it. The state is then
   * compared with it, and the instance stops if they differ.
   */
  beforeEntries(timeline: string | undefined, { entries, tip }: Entries): void {
    if (timeline === undefined || timeline === this.#current) return;
    const { index } = this.#state;
    const isCompared = tip?.index === index || entries.some((entry) => entry.index === index + 1);
    if (isCompared) this.#enter(timeline, false);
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
