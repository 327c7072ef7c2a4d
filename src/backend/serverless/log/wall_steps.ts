/** A wall clock counts as corrected if it returns to within this many ms of an earlier setting. */
const RETURN_ERROR_MS_MAX = 2_000;
/** The most backward jumps to remember, so that a clock set back daily cannot fill memory. */
const SETTINGS_MAX = 16;

/** How the wall clock was set before it jumped back. */
interface Setting {
  /** The wall clock minus the monotonic clock. */
  readonly aheadMs: number;
  /** The ms that the lease clock added to the wall clock before the jump. */
  readonly offsetMs: number;
}

/**
 * Recognizes a wall clock that steps back and later returns.
 *
 * The lease clock, which times leases, is the wall clock plus an _offset_ in ms. It must not go
 * back, so `LeaseClock` raises the offset after a large step back. When the wall clock returns, the
 * lease clock would jump forward and age every lease, unless the offset is lowered again.
 *
 * A suspension stops the monotonic clock, so it also looks like a step forward, but it must age the
 * leases. A step therefore counts as a return only if it ends at an earlier setting.
 */
export class WallSteps {
  #settings: Setting[] = [];
  #aheadMs: number | null = null;

  /**
   * Records a reading of the clocks, and returns the offset: the ms that the lease clock adds to
   * the wall clock. The offset stays the same unless the wall clock has just returned to an earlier
   * setting. It then drops by as much as it was raised since the step back, but by no more than the
   * step forward.
   *
   * @param aheadMs The wall clock minus the monotonic clock, as an integer.
   * @param offsetMs The offset before this reading.
   */
  adjustOffset(aheadMs: number, offsetMs: number): number {
    const previousMs = this.#aheadMs ?? aheadMs;
    const stepMs = aheadMs - previousMs;
    this.#aheadMs = aheadMs;
    if (Math.abs(stepMs) <= RETURN_ERROR_MS_MAX) return offsetMs;
    if (stepMs < 0) {
      this.#settings = [...this.#settings, { aheadMs: previousMs, offsetMs }].slice(-SETTINGS_MAX);
      return offsetMs;
    }
    const settings = this.#settings;
    this.#settings = settings.filter((it) => it.aheadMs > aheadMs + RETURN_ERROR_MS_MAX);
    const earlier = settings.find((it) => Math.abs(it.aheadMs - aheadMs) <= RETURN_ERROR_MS_MAX);
    const raisedMs = earlier === undefined ? 0 : Math.max(0, offsetMs - earlier.offsetMs);
    return offsetMs - Math.min(raisedMs, stepMs);
  }
}
