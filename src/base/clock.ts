/** A timer or loop that can be stopped. */
export interface Stoppable {
  /** Stops it. Idempotent. */
  stop(): void;
}

/** A source of time and timers. Tests and the simulator supply their own. */
export interface Clock {
  /** Monotonic time in milliseconds, from an arbitrary origin. */
  nowMs(): number;
  /** Wall-clock time in milliseconds since the Unix epoch. It may jump. */
  wallMs(): number;
  /** Calls `fn` once, `delayMs` from now. */
  after(delayMs: number, fn: () => void): Stoppable;
  /** If set, a timer with at least this delay may not fire until the host's next event. */
  readonly lazyFromMs?: number;
  /** Calls `fn` every `periodMs`. Missed calls are skipped. */
  every(periodMs: number, fn: () => void): Stoppable;
  /** Calls `fn` after all tasks that are already pending. If absent, a timer is used instead. */
  afterOthers?(fn: () => void): Stoppable;
  /** Calls `fn` after the current event and before the next one. */
  defer(fn: () => void): void;
}
