/**
 * An object has one alarm. It is shared by tasks, each of which says when it is due: lease expiry,
 * the subclass's own alarm, and each declared queue and schedule.
 *
 * The platform limits the time, CPU time and subrequests of each invocation of the alarm, and
 * starts none while another runs. An invocation that reaches its limits therefore ends without
 * waiting for the running tasks. It sets the alarm to now, and the next invocation adopts them.
 */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import type { AlarmStorage } from "../platform.ts";
import type { ObjectNote } from "../store/object_notes.ts";
import { Budget } from "./budget.ts";

/**
 * A task can be due after the latest time that the platform accepts. An early alarm sets the next.
 */
const DELAY_MS_MAX = 30 * 86_400_000;
/** An alarm that is this late is set again: the platform gives up after six failed retries. */
const OVERDUE_MS = 5_000;
/**
 * A lease's due time is rounded from two clocks. Moving the alarm by so little is not worth a
 * billed row.
 */
const ROUNDING_MS = 2;
/**
 * A failed task waits for the minimum plus its lateness, which doubles the delay without a counter.
 */
const RETRY = { minMs: 10_000, maxMs: 600_000 };
/** An invocation lasts this long at most. The platform allows 15 minutes. */
const INVOCATION_MS_MAX = 5 * 60_000;
/** A task that runs alone waits this long at most for the running ones, which outlasts any job. */
const ALONE_WAIT_MS_MAX = 10 * 60_000;
/**
 * Other tasks wait this long at most for it, since it may need a job's result. It is the default
 * CPU limit.
 */
const ALONE_MS_MAX = 30_000;

/** Work that the alarm runs when it is due. */
export interface AlarmTask {
  /** Names it in the log and in storage. */
  readonly name: string;
  /** The wall-clock time at which it is due, or `Infinity`. */
  readonly dueMs: number;
  /** Whether it is likely to reset the object, which would cost each running job an attempt. */
  readonly runsAlone?: boolean;
  /**
   * Does the work and updates `dueMs`.
   * @returns false if it is blocked, and should be retried later
   */
  run(budget: Budget): Promise<boolean>;
}

/** When a task that has failed or is blocked runs again, and when its first such run was due. */
type Retry = readonly [atMs: number, lateSinceMs?: number];

/** The retry of each such task. */
export type RetryTimes = readonly (readonly [name: string, ...Retry])[];

/** What the alarm needs of its object. */
interface AlarmContext {
  readonly storage: AlarmStorage;
  /** Keeps the retry delays through hibernation. */
  readonly retries: Pick<ObjectNote<RetryTimes>, "read" | "write">;
  readonly clock: Clock;
  /** Whether a critical section is open. No task may start inside one. */
  isInSection(): boolean;
  onError(error: unknown): void;
}

/**
 * Keeps the platform's alarm at or before the time at which the first task is due, within rounding.
 */
export class ObjectAlarm {
  readonly #context: AlarmContext;
  readonly #budgets = new Map<AlarmTask, Budget>();
  readonly #running = new Set<AlarmTask>();
  readonly #retries = new Map<string, Retry>();
  /** The time of the platform's alarm, or null until it has been read. */
  #armedMs: number | null = null;
  #isFailing = false;
  #isStopped = false;
  #hasSpare = false;
  /**
   * Whether the last invocation has brought the tasks up to date. Until then, their times may be
   * too late.
   */
  #isPrepared = false;
  /** While a task runs alone, no other starts before this time. */
  #aloneUntilMs = 0;
  /** While an invocation runs, makes it look for due tasks. */
  #wakeInvocation: (() => void) | null = null;

  constructor(context: AlarmContext) {
    this.#context = context;
  }

  /** Whether an invocation of the alarm is running. */
  get isRinging(): boolean {
    return this.#wakeInvocation !== null;
  }

  /** Whether a transaction or `blockConcurrencyWhile` holds back outside events. */
  get isInSection(): boolean {
    return this.#context.isInSection();
  }

  /** Whether the platform's alarm or a task is due. */
  get isDue(): boolean {
    return Math.min(this.#armedMs ?? Infinity, this.#nextAlarmMs()) <= this.#context.clock.wallMs();
  }

  add(task: AlarmTask): void {
    assert(!this.#budgets.has(task), "A task is added once");
    this.#budgets.set(task, new Budget(() => this.update()));
  }

  /**
   * Reads the platform's alarm, and moves it forward if needed. `update` has no effect before this.
   */
  async load(): Promise<void> {
    for (const [name, ...retry] of this.#context.retries.read() ?? []) {
      if (!this.#retries.has(name)) this.#retries.set(name, retry);
    }
    this.#armedMs = await this.#context.storage.getAlarm() ?? Infinity;
    this.update();
  }

  /**
   * Call it when a task may be due earlier than before. Safety: it sets the alarm in the same turn,
   * so the platform holds back the response to the write that made the task due until that is
   * durable.
   *
   * @param guestDueMs When a write of a guest is due, which the tasks do not know of before its
   * commit.
   */
  update(guestDueMs = Infinity): void {
    this.#arm(guestDueMs).catch((error) => {
      if (!this.#isFailing) this.#context.onError(error);
      this.#isFailing = true;
    });
  }

  /** Moves the alarm to a later time, or deletes it. */
  async postpone(): Promise<void> {
    if (this.isRinging || !this.#isPrepared) return;
    this.#armedMs = Infinity;
    if (this.#nextAlarmMs() < Infinity) await this.#arm();
    else await this.#context.storage.deleteAlarm();
  }

  /** Sets an alarm that follows this invocation if it crashes, in place of the platform's retry. */
  async setSpare(delayMs: number): Promise<void> {
    this.#hasSpare = true;
    this.#armedMs = this.#context.clock.wallMs() + delayMs;
    await this.#context.storage.setAlarm(this.#armedMs);
  }

  /** Sets the next alarm for the other tasks, because this task is about to reset the object. */
  async setForOthers(resetting: AlarmTask): Promise<void> {
    const others = [...this.#budgets.keys()].filter((task) => task !== resetting);
    const dueMs = Math.min(...others.map((it) => this.#running.has(it) ? 0 : this.#dueMsOf(it)));
    const delayMs = Math.max(1, Math.ceil(dueMs - this.#context.clock.wallMs()));
    if (dueMs < Infinity) await this.setSpare(Math.min(delayMs, DELAY_MS_MAX));
  }

  /** Ends the retry delay of a task that has succeeded or has new work. */
  skipRetryDelay({ name }: AlarmTask): void {
    if (this.#retries.delete(name)) this.#saveRetries();
  }

  /** Deletes the alarm and the retry delays, because storage is being deleted. */
  async clear(): Promise<void> {
    this.#retries.clear();
    for (const budget of this.#budgets.values()) budget.renew();
    this.#armedMs = Infinity;
    this.#wakeInvocation?.();
    await this.#context.storage.deleteAlarm();
  }

  /**
   * Leaves the platform's alarm to another instance, which continues a running invocation's work.
   */
  stop(): void {
    const { storage, clock, onError } = this.#context;
    if (this.isRinging) storage.setAlarm(clock.wallMs()).catch(onError);
    this.#isStopped = true;
    for (const budget of this.#budgets.values()) budget.renew();
    this.#wakeInvocation?.();
  }

  /**
   * Runs tasks as they become due, until none is running or the invocation has reached a limit. It
   * then sets the next alarm.
   *
   * @param prepare Brings the tasks up to date. If it fails, the alarm is retried.
   * @param mayGiveUp Whether the platform may soon stop retrying. A new alarm is then set first, in
   * case this invocation crashes.
   * @throws if the next alarm cannot be set
   */
  async ring(prepare: () => Promise<void>, mayGiveUp: boolean): Promise<void> {
    // A subclass may call `alarm` during an invocation, which already runs whatever is due.
    if (this.#wakeInvocation !== null) return this.#wakeInvocation();
    const { storage, clock } = this.#context;
    this.#wakeInvocation = () => {};
    this.#isPrepared = false;
    let fallbackMs = Infinity;
    try {
      if (mayGiveUp) await this.setSpare(RETRY.minMs);
      await prepare();
      this.#isPrepared = true;
      await this.#runDueTasks();
    } catch (error) {
      logFailure("the alarm", error);
      fallbackMs = clock.wallMs() + RETRY.maxMs;
      // The platform's retries come sooner, and cover a brief failure.
      if (!mayGiveUp) throw error;
    } finally {
      this.#wakeInvocation = null;
      this.#armedMs = Infinity;
    }
    if (this.#isStopped) return;
    if (fallbackMs < Infinity) await storage.setAlarm(this.#armedMs = fallbackMs);
    else if (this.#nextAlarmMs() < Infinity) await this.#arm();
    else if (this.#hasSpare) await storage.deleteAlarm();
    this.#hasSpare = false;
  }

  async #arm(guestDueMs = Infinity): Promise<void> {
    if (this.#isStopped) return;
    if (this.isRinging) {
      if (!this.#context.isInSection()) this.#wakeInvocation?.();
      return;
    }
    const dueMs = Math.min(this.#nextAlarmMs(), guestDueMs);
    if (this.#armedMs === null || dueMs === Infinity) return;
    const nowMs = this.#context.clock.wallMs();
    // Cloudflare drops fractions of a millisecond, so the alarm would fire early. Setting it to the
    // same millisecond again would then have no effect.
    const atMs = Math.min(Math.ceil(Math.max(dueMs, nowMs)), nowMs + DELAY_MS_MAX);
    if (this.#armedMs <= atMs + ROUNDING_MS && this.#armedMs > nowMs - OVERDUE_MS) return;
    this.#armedMs = atMs;
    try {
      await this.#context.storage.setAlarm(atMs);
      this.#isFailing = false;
    } catch (error) {
      this.#armedMs = Infinity;
      throw error;
    }
  }

  async #runDueTasks(): Promise<void> {
    const { clock } = this.#context;
    const endMs = clock.wallMs() + INVOCATION_MS_MAX;
    for (const budget of this.#budgets.values()) budget.renew();
    for (;;) {
      const { promise: changed, resolve: wake } = Promise.withResolvers<void>();
      this.#wakeInvocation = wake;
      const nowMs = clock.wallMs();
      if (nowMs >= endMs || this.#isStopped) return;
      let nextMs = endMs;
      let needsInvocation = false;
      for (const [task, budget] of this.#budgets) {
        const dueMs = this.#startMsOf(task);
        if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs);
        else if (budget.isSpent) needsInvocation = true;
        else this.#run(task, budget);
        needsInvocation ||= budget.isAwaited;
      }
      if (this.#running.size === 0 || needsInvocation) return;
      const timer = clock.after(Math.max(1, nextMs - nowMs), wake);
      await changed;
      timer.stop();
    }
  }

  /** Never rejects. */
  async #run(task: AlarmTask, budget: Budget): Promise<void> {
    assert(!this.#running.has(task), "A task runs once at a time");
    const { name, dueMs, runsAlone } = task;
    this.#running.add(task);
    if (runsAlone) this.#aloneUntilMs = this.#context.clock.wallMs() + ALONE_MS_MAX;
    let isDone = false;
    try {
      isDone = await task.run(budget);
    } catch (error) {
      logFailure(name, error);
    }
    this.#running.delete(task);
    if (runsAlone) this.#aloneUntilMs = 0;
    if (!isDone && task.dueMs < Infinity) this.#delayRetry(name, dueMs);
    else this.skipRetryDelay(task);
    this.update();
  }

  #delayRetry(name: string, dueMs: number): void {
    const nowMs = this.#context.clock.wallMs();
    const [lastAtMs, lastSinceMs = dueMs] = this.#retries.get(name) ?? [-Infinity];
    // After hibernation, a schedule is due at its latest missed run, which hides how late it is.
    const isRetry = dueMs < lastAtMs + RETRY.maxMs;
    const sinceMs = isRetry ? Math.min(dueMs, lastSinceMs) : dueMs;
    const delayMs = Math.min(RETRY.minMs + Math.max(nowMs - sinceMs, 0), RETRY.maxMs);
    this.#retries.set(name, [nowMs + delayMs, sinceMs]);
    this.#saveRetries();
  }

  #saveRetries(): void {
    const { retries, clock, onError } = this.#context;
    const recent = [...this.#retries].filter(([, [atMs]]) => atMs + RETRY.maxMs > clock.wallMs());
    // After a failure, the delays still hold until the object hibernates.
    retries.write(recent.map(([name, retry]) => [name, ...retry]), onError);
  }

  /** When a task may start, given those that are running. */
  #startMsOf(task: AlarmTask): number {
    if (this.#running.has(task)) return Infinity;
    const waitsForOthers = task.runsAlone === true && this.#running.size > 0;
    if (waitsForOthers) return this.#dueMsOf(task) + ALONE_WAIT_MS_MAX;
    return Math.max(this.#dueMsOf(task), this.#aloneUntilMs);
  }

  #dueMsOf({ name, dueMs }: AlarmTask): number {
    return Math.max(dueMs, this.#retries.get(name)?.[0] ?? 0);
  }

  /**
   * Invariant: a running task has an invocation or an alarm, so that it is retried after a crash.
   */
  #nextAlarmMs(): number {
    if (this.#running.size > 0) return 0;
    return Math.min(...Array.from(this.#budgets.keys(), (task) => this.#dueMsOf(task)));
  }
}

/** Logs a failure that no request is waiting for. */
function logFailure(name: string, error: unknown): void {
  // deno-lint-ignore no-console -- there is no caller to report it to
  console.error("kvorum: %s failed, and will be retried:", name, error);
}
