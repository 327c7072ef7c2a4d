/** etcd's default for `--warning-apply-duration`. */
const SLOW_APPLY_MS = 100;

/** Counts the delays that show an overloaded member, by etcd's definitions. */
export class StallCounts {
  /** Heartbeats that left more than two intervals after the previous one, counted per peer. */
  lateHeartbeats = 0;
  /** Entries that took longer than 100 ms to apply. */
  slowApplies = 0;
  readonly #heartbeatIntervalMs: number;
  #lastTickMs = Infinity;

  constructor(heartbeatIntervalMs: number) {
    this.#heartbeatIntervalMs = heartbeatIntervalMs;
  }

  /**
   * Records a tick. Ticks drive the heartbeats, so a gap between two delays one for every peer.
   *
   * @param peerCount Returns the number of peers that get this member's heartbeats: zero unless it
   * leads.
   */
  onTick(nowMs: number, peerCount: () => number): void {
    if (nowMs - this.#lastTickMs > 2 * this.#heartbeatIntervalMs) {
      this.lateHeartbeats += peerCount();
    }
    this.#lastTickMs = nowMs;
  }

  /** Records how long an entry took to apply. */
  onApplied(durationMs: number): void {
    if (durationMs > SLOW_APPLY_MS) this.slowApplies++;
  }
}
