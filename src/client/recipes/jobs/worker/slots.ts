/** Which jobs a worker may start beside those it is running. `crashes.ts` says why some run alone. */
import type { KvorumClient } from "../../../client.ts";
import type { Claim } from "./claims.ts";
import { type Recovery, recoveryOf } from "./crashes.ts";

/** Each blocked job is delayed a step longer, so that many jobs or a long wait cost few requests. */
const BLOCKED_MS_STEP = 100;
const BLOCKED_MS_MAX = 30_000;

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
  /** How often a job was blocked since a recovering job of this process last ended. */
  #blockedCount = 0;

  constructor({ shutdown }: KvorumClient, count: number, attemptsMax: number) {
    this.count = count;
    this.#attemptsMax = attemptsMax;
    this.#group = (groups.get(shutdown) ?? new Set<JobSlots>()).add(this);
    groups.set(shutdown, this.#group);
  }

  /** How many more jobs the worker may claim. None while it drains for a job that must run alone. */
  get free(): number {
    const isDraining = this.#waiting.some((claim) => this.#recoveryOf(claim) === "isolate");
    if (isDraining || this.#recovering.isolate > 0) return 0;
    return Math.max(0, this.count - this.#running.size - this.#waiting.length);
  }

  /** Whether it has given up jobs for another queue's recovering job, which still runs. */
  get isBlocked(): boolean {
    return this.#blockedCount > 0;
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
   * Removes the jobs that cannot start because another queue of this process is recovering, and returns
   * each with its delay. An isolated job must not be blamed for a crashed job of another queue either.
   *
   * Why they do not wait here: that queue's job may take hours, or await one of them.
   */
  takeBlocked(): { readonly claim: Claim; readonly delayMs: number }[] {
    if (this.#waiting.length === 0) return [];
    const others = [...this.#group].filter((it) => it !== this);
    const isRunning = (recovery: Recovery) => others.some((it) => it.#recovering[recovery] > 0);
    const blocked = [];
    for (const claim of this.takeWaiting()) {
      const recovery = this.#recoveryOf(claim);
      const isBlocked = recovery === "rerun" && isRunning("isolate") ||
        recovery === "isolate" && (isRunning("isolate") || isRunning("rerun"));
      if (isBlocked) blocked.push({ claim, delayMs: this.#nextDelayMs() });
      else this.#waiting.push(claim);
    }
    return blocked;
  }

  /**
   * Starts the waiting jobs that may run now. Call {@linkcode JobSlots.takeBlocked} first.
   * @param run Must not reject.
   * @param hasOutcomes Whether finished jobs are unrecorded. A crash would count against those too.
   */
  start(run: (claim: Claim) => Promise<void>, hasOutcomes: boolean): void {
    if (this.#waiting.length === 0) return;
    for (const claim of this.takeWaiting()) {
      const recovery = this.#recoveryOf(claim);
      const mustWait = recovery === "isolate" ||
        recovery === "rerun" && this.#recovering.isolate > 0;
      if (mustWait) this.#waiting.push(claim);
      else this.#occupy(run(claim), recovery);
    }
    if (hasOutcomes || this.#running.size > 0) return;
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
      for (const other of this.#group) other.#blockedCount = 0;
    });
    this.#running.add(running);
  }

  #nextDelayMs(): number {
    return Math.min(BLOCKED_MS_STEP * ++this.#blockedCount, BLOCKED_MS_MAX);
  }

  #recoveryOf({ record }: Claim): Recovery | null {
    return recoveryOf(record, this.#attemptsMax);
  }
}
