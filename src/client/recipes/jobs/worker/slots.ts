/** Which jobs a worker may start beside those it is running. `crashes.ts` says why some run alone. */
import type { KvorumClient } from "../../../client.ts";
import type { Claim } from "./claims.ts";
import { type Recovery, recoveryOf } from "./crashes.ts";

/** The workers of each client and its wrappers, which share a process. */
const groups = /* @__PURE__ */ new WeakMap<object, Set<JobSlots>>();

/** The claimed jobs of one call of `work`. Running ones may outlive the session that started them. */
export class JobSlots {
  readonly count: number;
  /** Wakes the current worker. */
  wake: () => void = () => {};
  readonly #attemptsMax: number;
  readonly #group: Set<JobSlots>;
  readonly #running = new Set<Promise<void>>();
  /** How many of the running jobs follow a crash. */
  readonly #recovering = { rerun: 0, isolate: 0, exhausted: 0 };
  /** Claimed jobs that wait for others to end. */
  #waiting: Claim[] = [];

  constructor({ shutdown }: KvorumClient, count: number, attemptsMax: number) {
    this.count = count;
    this.#attemptsMax = attemptsMax;
    this.#group = (groups.get(shutdown) ?? new Set<JobSlots>()).add(this);
    groups.set(shutdown, this.#group);
  }

  /** How many more jobs the worker may claim. None while it drains for a job that must run alone. */
  get free(): number {
    if (this.#waitsForOtherQueue) {
      // That queue's job may take hours, so up to `count` waiting jobs leave their slots to new ones.
      const surplus = Math.max(0, this.#waiting.length - this.count);
      return Math.max(0, this.count - this.#running.size - surplus);
    }
    const isDraining = this.#waiting.some((claim) => this.#recoveryOf(claim) === "isolate");
    if (isDraining || this.#recovering.isolate > 0) return 0;
    return Math.max(0, this.count - this.#running.size - this.#waiting.length);
  }

  /** Whether a recovering job of another queue in this process keeps the waiting jobs from starting. */
  get #waitsForOtherQueue(): boolean {
    if (this.#waiting.length === 0) return false;
    return [...this.#group].some((other) =>
      other !== this && other.#recovering.isolate + other.#recovering.rerun > 0
    );
  }

  /** Whether no job ever runs beside one of this worker's. */
  get runsOneAtATime(): boolean {
    return this.count === 1 && this.#group.size === 1;
  }

  /** Takes claimed jobs, which wait until {@linkcode JobSlots.start} can run them. */
  add(claims: readonly Claim[]): void {
    this.#waiting.push(...claims);
  }

  /** Removes and returns the jobs that have not started. */
  takeWaiting(): Claim[] {
    return this.#waiting.splice(0);
  }

  /**
   * Starts the waiting jobs that may run now.
   * @param run Must not reject.
   * @param hasOutcomes Whether finished jobs are unrecorded. A crash would count against those too.
   */
  start(run: (claim: Claim) => Promise<void>, hasOutcomes: boolean): void {
    if (this.#waiting.length === 0) return;
    const group = [...this.#group];
    // An isolated job must not be blamed for a crashed job of another queue in this process either.
    const isRunning = (recovery: Recovery) => group.some((it) => it.#recovering[recovery] > 0);
    for (const claim of this.takeWaiting()) {
      const recovery = this.#recoveryOf(claim);
      const mustWait = recovery === "isolate" || recovery === "rerun" && isRunning("isolate");
      if (mustWait || this.#running.size >= this.count) this.#waiting.push(claim);
      else this.#occupy(run(claim), recovery);
    }
    if (hasOutcomes || this.#running.size > 0 || isRunning("isolate") || isRunning("rerun")) return;
    const isolated = this.#waiting.shift();
    if (isolated !== undefined) this.#occupy(run(isolated), "isolate");
  }

  /** Waits for the running handlers, and leaves the client's group. */
  async close(): Promise<void> {
    await Promise.all(this.#running);
    this.#group.delete(this);
  }

  #occupy(attempt: Promise<void>, recovery: Recovery | null): void {
    if (recovery !== null) this.#recovering[recovery]++;
    const running: Promise<void> = attempt.then(() => {
      this.#running.delete(running);
      this.wake();
      if (recovery === null) return;
      this.#recovering[recovery]--;
      for (const other of this.#group) if (other.#waiting.length > 0) other.wake();
    });
    this.#running.add(running);
  }

  #recoveryOf({ record }: Claim): Recovery | null {
    return recoveryOf(record, this.#attemptsMax);
  }
}
