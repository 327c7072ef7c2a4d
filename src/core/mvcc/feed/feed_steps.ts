import type { FeedMessage } from "./feed_message.ts";

/** The estimated memory of a step without its message bytes. */
const STEP_BYTES = 400;

/** The `sub` of a position that is after all records of its revision. */
export const WHOLE = Infinity;

/** A position in a group's history: just after record `sub` of revision `main`. */
export class FeedPosition {
  /** The group's positions that are at a revision boundary and have a cached step, by revision. */
  readonly known: Map<number, FeedPosition>;
  /** At the group's head, this skips over revisions that changed none of its keys. */
  main: number;
  readonly sub: number;
  /** Whether the last message was a fragment, so that the rest of its revision must follow. */
  readonly isMidFragment: boolean;
  /** The step from this position, while it is cached. */
  step: FeedStep | null = null;
  /** The position whose step was cached next. */
  newer: FeedPosition | null = null;

  constructor(
    known: Map<number, FeedPosition>,
    main: number,
    sub: number = WHOLE,
    isMidFragment = false,
  ) {
    this.known = known;
    this.main = main;
    this.sub = sub;
    this.isMidFragment = isMidFragment;
  }
}

/** The changes between two positions, read and encoded once for all cursors. */
export interface FeedStep {
  /** The message to send, or null if none of the group's keys changed. */
  readonly message: FeedMessage | null;
  readonly end: FeedPosition;
}

/**
 * A first-in, first-out cache of the latest steps of all groups. A cursor that falls out of it
 * reads from the store's history, so a slow replica uses no memory beyond its position.
 */
export class StepCache {
  readonly #bytesMax: number;
  #oldest: FeedPosition | null = null;
  #newest: FeedPosition | null = null;
  #byteCount = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The size of the cached steps. */
  get byteCount(): number {
    return this.#byteCount;
  }

  /** Caches the step from a position, evicting the oldest steps if needed. */
  keep(position: FeedPosition, step: FeedStep): void {
    position.step = step;
    if (position.sub === WHOLE) position.known.set(position.main, position);
    this.#byteCount += bytesOf(step);
    if (this.#newest === null) this.#oldest = position;
    else this.#newest.newer = position;
    this.#newest = position;
    while (this.#byteCount > this.#bytesMax) this.#forgetOldest();
  }

  #forgetOldest(): void {
    const position = this.#oldest as FeedPosition;
    this.#byteCount -= bytesOf(position.step as FeedStep);
    if (position.known.get(position.main) === position) position.known.delete(position.main);
    this.#oldest = position.newer;
    if (this.#oldest === null) this.#newest = null;
    // Clear both links, or a cursor at this position would keep all later steps in memory.
    position.step = position.newer = null;
  }

  /** Empties the cache. */
  clear(): void {
    while (this.#oldest !== null) this.#forgetOldest();
  }
}

function bytesOf({ message }: FeedStep): number {
  return STEP_BYTES + (message?.encoded.length ?? 0);
}
