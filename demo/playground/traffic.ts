import { KvorumError } from "@kvorum/kvorum";
import type { Playground } from "./playground.ts";

const TICK_MS = 50;
const REPORT_MS = 500;
/** The number of distinct keys written. */
const KEYS = 5;
/** The most writes in flight. */
const PENDING_MAX = 1_000;

/** The traffic's statistics. */
export interface TrafficView {
  /** Acknowledged writes since the start. */
  readonly acknowledged: number;
  /** Failed writes since the start. */
  readonly failed: number;
  /** The rate of acknowledged writes over the last half second. */
  readonly writesPerSecond: number;
  /** Their median latency, or null if there were none. */
  readonly latencyMs: number | null;
}

/** Options of {@linkcode Traffic}. */
export interface TrafficOptions {
  readonly playground: Playground;
  readonly writesPerSecond: number;
  /** Called twice a second. */
  readonly onReport: (view: TrafficView) => void;
}

/** Writes at a steady rate, round-robin through the running members. */
export class Traffic implements Disposable {
  readonly #options: TrafficOptions;
  readonly #timers: readonly ReturnType<typeof setInterval>[];
  #dueMs = performance.now();
  #begun = 0;
  #pending = 0;
  #acknowledged = 0;
  #failed = 0;
  /** The latencies since the last report. */
  #latenciesMs: number[] = [];

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#timers = [
      setInterval(() => this.#write(), TICK_MS),
      setInterval(() => this.#report(), REPORT_MS),
    ];
  }

  /** Stops starting writes. */
  [Symbol.dispose](): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  /**
   * Starts the writes that are due. They are skipped if no member runs or too many are in flight.
   */
  #write(): void {
    const { playground: { running }, writesPerSecond } = this.#options;
    const pauseMs = 1_000 / writesPerSecond;
    const nowMs = performance.now();
    for (; this.#dueMs <= nowMs; this.#dueMs += pauseMs) {
      const number = this.#begun++;
      if (running.length === 0 || this.#pending >= PENDING_MAX) continue;
      this.#put(running[number % running.length], number);
    }
  }

  async #put(name: string, number: number): Promise<void> {
    const startMs = performance.now();
    this.#pending++;
    try {
      await this.#options.playground.client(name).put(`traffic/${number % KEYS}`, `${number}`);
      this.#acknowledged++;
      this.#latenciesMs.push(performance.now() - startMs);
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      this.#failed++;
    } finally {
      this.#pending--;
    }
  }

  #report(): void {
    const latenciesMs = this.#latenciesMs.sort((a, b) => a - b);
    this.#latenciesMs = [];
    this.#options.onReport({
      acknowledged: this.#acknowledged,
      failed: this.#failed,
      writesPerSecond: latenciesMs.length * 1_000 / REPORT_MS,
      latencyMs: latenciesMs[Math.floor(latenciesMs.length / 2)] ?? null,
    });
  }
}
