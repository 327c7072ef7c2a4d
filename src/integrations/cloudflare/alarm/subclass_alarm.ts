import { assert } from "../../../base/assert.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import type { AlarmStorage, ObjectStorage } from "../platform.ts";
import { ObjectNote } from "../store/object_notes.ts";
import { AlarmAttempts } from "./alarm_attempts.ts";
import { type Budget, unlessHung } from "./budget.ts";
import type { AlarmTask, ObjectAlarm } from "./object_alarm.ts";

/** After a retry has reset the object, the other tasks resume this much later. */
const RESUME_MS = 1_000;

/**
 * Whether the subclass's alarm has fired. `getAlarm` then returns null, but the time stays stored
 * for a retry.
 *
 * - `none`: the time has not fired, or the subclass has set or deleted the alarm since.
 * - `hook`: the time has fired, and is deleted when `onAlarm` returns.
 * - `override`: the time has fired, and is deleted when the subclass's `alarm` returns.
 */
type Firing = "none" | "hook" | "override";

/**
 * The state of the call to `onAlarm`, which must run even if the subclass replaces a fired alarm.
 *
 * - `idle`: none is pending.
 * - `owed`: the subclass's `alarm` has begun for the time `atMs`, and `onAlarm` has not.
 * - `running`: `onAlarm` runs.
 * - `returned`: `onAlarm` has returned inside the subclass's `alarm`.
 */
type HookCall =
  | { readonly kind: "idle" | "running" | "returned" }
  | { readonly kind: "owed"; readonly atMs: number };

/**
 * The alarm that a subclass sets with `ctx.storage.setAlarm`, as one task of the platform's alarm.
 */
export class SubclassAlarm implements AlarmTask, AlarmStorage {
  readonly name = "onAlarm";
  /**
   * Whether the subclass overrides `alarm`, which the platform calls only when an invocation
   * begins.
   */
  needsOwnInvocation = false;
  readonly #note: ObjectNote<number>;
  readonly #attempts: AlarmAttempts;
  readonly #alarm: ObjectAlarm;
  readonly #onAlarm: () => void | Promise<void>;
  #storedMs = Infinity;
  #firing: Firing = "none";
  #call: HookCall = { kind: "idle" };
  /**
   * The fired alarm that the subclass has replaced. It applies again if the storage transaction
   * that replaced it rolls back.
   */
  #replaced: { readonly atMs: number; readonly firing: Firing } | null = null;

  constructor(
    storage: ObjectStorage,
    alarm: ObjectAlarm,
    onAlarm: () => void | Promise<void>,
    onError: (error: unknown) => void,
  ) {
    this.#attempts = new AlarmAttempts(storage, onError);
    this.#note = new ObjectNote(storage, "alarm");
    this.#alarm = alarm;
    this.#onAlarm = onAlarm;
  }

  get dueMs(): number {
    const owedMs = this.#call.kind === "owed" ? this.#call.atMs : Infinity;
    return Math.min(owedMs, Math.max(this.#storedMs, this.#attempts.retryAtMs));
  }

  get runsAlone(): boolean {
    return this.#attempts.endInResets && !this.isOwed;
  }

  /** Whether this invocation has yet to call `onAlarm`. */
  get isOwed(): boolean {
    return this.#call.kind === "owed";
  }

  /** Whether `onAlarm` runs. */
  get isRunning(): boolean {
    return this.#call.kind === "running";
  }

  /** Whether a reset of the object would repeat the current alarm. */
  get hasFired(): boolean {
    return this.#firing !== "none";
  }

  /** Reads the stored time. */
  load(): void {
    this.#storedMs = this.#note.read() ?? Infinity;
    this.#attempts.load(this.#storedMs);
  }

  /** Forgets the alarm, because storage is being deleted or belongs to another instance. */
  clear(): void {
    this.#storedMs = Infinity;
    this.#firing = "none";
    if (!this.isRunning) this.#call = { kind: "idle" };
    this.#replaced = null;
    this.#attempts.load(Infinity);
  }

  /** Whether the last attempt has failed, and its retry delay is not over. */
  awaitsRetry(): boolean {
    this.load();
    return !this.isRunning && this.#attempts.retryAtMs > PLATFORM_CLOCK.wallMs();
  }

  /**
   * Call it before the subclass's `alarm`, in which an alarm that is due then reads as unset.
   * Resolves with the number of earlier attempts at that alarm.
   */
  async beginInvocation(): Promise<number> {
    this.load();
    if (this.isRunning || this.#storedMs > PLATFORM_CLOCK.wallMs()) return 0;
    const retryCount = await this.#beginAttempt();
    if (retryCount === null || this.isRunning) return 0;
    this.#firing = "override";
    this.#call = { kind: "owed", atMs: this.#storedMs };
    return retryCount;
  }

  /** Call it when the subclass's `alarm` has returned. Returns whether that has unset the alarm. */
  overrideReturned(): boolean {
    this.#resumeIfRolledBack();
    if (this.#firing !== "override") return false;
    const isDone = this.#call.kind === "returned";
    if (isDone) this.#store(null);
    else this.#firing = "hook";
    return isDone;
  }

  /**
   * Call it when the subclass's `alarm` has thrown. The alarm is retried, even after
   * `super.alarm()`.
   */
  overrideFailed(): void {
    this.#resumeIfRolledBack();
    if (this.#firing === "override") {
      this.#attempts.fail(this.#storedMs);
      this.#firing = "hook";
    }
    this.#restUnlessRunning();
  }

  /** Call it after the subclass's `alarm`. */
  endInvocation(): void {
    // `onAlarm` has not run, because it is in the retry delay of an earlier throw.
    if (this.isOwed) this.#attempts.clear();
    this.#restUnlessRunning();
  }

  #restUnlessRunning(): void {
    if (this.isRunning) return;
    this.#firing = "none";
    this.#call = { kind: "idle" };
  }

  // deno-lint-ignore require-await -- like the platform's method, it rejects instead of throwing
  async getAlarm(): Promise<number | null> {
    if (this.hasFired) return null;
    const atMs = this.#note.read();
    // A rollback may have brought back the ringing alarm.
    return atMs === this.#replaced?.atMs ? null : atMs;
  }

  async setAlarm(time: number | Date): Promise<void> {
    const atMs = Number(time);
    if (!(atMs > 0 && atMs < Infinity)) {
      throw new TypeError(`Cannot set the alarm: expected a time after 1970, got ${atMs}`);
    }
    // Cloudflare stores an alarm's time in whole milliseconds.
    this.#replace(Math.trunc(atMs));
    // Why: `transactionSync` may roll the time back. This reads it after that, and before `loading`
    // sets the platform's alarm, which an object without a store would adopt after a restart.
    const rereading = Promise.resolve().then(() => this.load());
    const loading = this.#alarm.load();
    this.#alarm.skipRetryDelay(this);
    await Promise.all([rereading, loading]);
  }

  // deno-lint-ignore require-await -- like the platform's method, it rejects instead of throwing
  async deleteAlarm(): Promise<void> {
    if (this.#note.read() !== null) this.#replace(null);
  }

  /** Makes the alarm due if it is set, for a test that calls `alarm` next. */
  async makeDue(): Promise<void> {
    if (await this.getAlarm() !== null) this.#replace(PLATFORM_CLOCK.wallMs());
    this.#alarm.skipRetryDelay(this);
  }

  async run(budget: Budget): Promise<boolean> {
    if (this.needsOwnInvocation && !this.isOwed) budget.isSpent = true;
    else {
      budget.spend();
      const isStillDue = this.isOwed || await this.#beginAttempt() !== null;
      if (isStillDue) await this.ring();
    }
    return true;
  }

  /**
   * Calls `onAlarm` if the alarm is due, for a subclass that calls `alarm` inside a critical
   * section.
   */
  async ringIfDue(): Promise<void> {
    this.load();
    const isDue = this.isOwed || (!this.hasFired && this.dueMs <= PLATFORM_CLOCK.wallMs());
    if (isDue && !this.isRunning) await this.ring();
  }

  /** Calls `onAlarm`, and then unsets the alarm unless the subclass has set it again. */
  async ring(): Promise<void> {
    assert(!this.isRunning, "onAlarm runs once at a time");
    if (!this.isOwed && !this.hasFired) this.#firing = "hook";
    this.#call = { kind: "running" };
    try {
      await unlessHung(PLATFORM_CLOCK, this.#onAlarm);
      this.#resumeIfRolledBack();
      // A handler that has deleted all storage must leave none behind.
      const isUnchanged = this.hasFired && this.#note.read() !== null;
      if (this.#firing === "override") this.#call = { kind: "returned" };
      else if (isUnchanged) this.#store(null);
      this.load();
    } catch (error) {
      this.#resumeIfRolledBack();
      // The object was not reset, so this is retried like any other task.
      this.#attempts.clear();
      throw error;
    } finally {
      if (this.isRunning) this.#call = { kind: "idle" };
      if (this.#firing === "hook") this.#firing = "none";
    }
  }

  /**
   * Resolves with the number of earlier attempts, or null if a request has changed the alarm
   * meanwhile.
   */
  async #beginAttempt(): Promise<number | null> {
    // `storage.sync()` would wait for the caller's own transaction.
    if (this.#alarm.isInSection) return 0;
    const alarmMs = this.#storedMs;
    const isRetry = this.#attempts.retryAtMs > 0;
    // The platform runs no alarm during its own retry delay, which grows like this task's.
    if (isRetry) await this.#alarm.setSpare(RESUME_MS);
    const earlierCount = await this.#attempts.begin(alarmMs);
    return this.#storedMs === alarmMs ? earlierCount : null;
  }

  /**
   * Sets or deletes the alarm for the subclass. A new alarm has no attempts, even at the same time.
   */
  #replace(atMs: number | null): void {
    if (this.hasFired) this.#replaced = { atMs: this.#storedMs, firing: this.#firing };
    if (atMs === this.#replaced?.atMs) this.#replaced = null;
    this.#store(atMs);
    this.#attempts.load(this.#storedMs);
    this.#attempts.clear();
  }

  /**
   * If a rollback has undone the replacement of the ringing alarm, the running attempt still ends
   * it.
   */
  #resumeIfRolledBack(): void {
    const replaced = this.#replaced;
    this.#replaced = null;
    if (replaced === null || this.#note.read() !== replaced.atMs) return;
    this.load();
    this.#firing = replaced.firing;
  }

  #store(atMs: number | null): void {
    this.#note.write(atMs);
    this.#storedMs = atMs ?? Infinity;
    this.#firing = "none";
  }
}
