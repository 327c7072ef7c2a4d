import { assert } from "../../../base/assert.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import type { AlarmStorage, ObjectStorage } from "../platform.ts";
import { ObjectNote } from "../store/object_notes.ts";
import { type Budget, unlessHung } from "./budget.ts";
import type { AlarmTask, ObjectAlarm } from "./object_alarm.ts";

/** The alarm that a subclass sets with `ctx.storage.setAlarm`, as one task of the platform's alarm. */
export class SubclassAlarm implements AlarmTask, AlarmStorage {
  readonly name = "onAlarm";
  /** Whether the subclass overrides `alarm`, which the platform calls only when an invocation begins. */
  needsOwnInvocation = false;
  /** Whether `onAlarm` runs. */
  isRunning = false;
  readonly #note: ObjectNote<number>;
  readonly #alarm: ObjectAlarm;
  readonly #onAlarm: () => void | Promise<void>;
  #storedMs = Infinity;
  /** The time that was due when this invocation began, until `onAlarm` has been called for it. */
  #owedMs = Infinity;
  /** Whether the alarm has fired, and the subclass has not set or deleted it since. */
  #isRinging = false;

  constructor(storage: ObjectStorage, alarm: ObjectAlarm, onAlarm: () => void | Promise<void>) {
    this.#note = new ObjectNote(storage, "alarm");
    this.#alarm = alarm;
    this.#onAlarm = onAlarm;
  }

  get dueMs(): number {
    return Math.min(this.#owedMs, this.#storedMs);
  }

  /** Whether this invocation has yet to call `onAlarm`. */
  get isOwed(): boolean {
    return this.#owedMs < Infinity;
  }

  /** Reads the stored time. */
  load(): void {
    this.#storedMs = this.#note.read() ?? Infinity;
  }

  /** Forgets the alarm, because storage is being deleted. */
  clear(): void {
    this.#storedMs = this.#owedMs = Infinity;
  }

  /** Call it before the subclass's `alarm`, in which an alarm that is due then reads as unset. */
  beginInvocation(): void {
    this.load();
    if (this.isRunning || this.#storedMs > PLATFORM_CLOCK.wallMs()) return;
    this.#owedMs = this.#storedMs;
    this.#isRinging = true;
  }

  /** Call it after the subclass's `alarm`. If that has failed, the alarm stays set. */
  endInvocation(): void {
    this.#owedMs = Infinity;
    this.#isRinging &&= this.isRunning;
  }

  // deno-lint-ignore require-await -- like the platform's method, it rejects instead of throwing
  async getAlarm(): Promise<number | null> {
    return this.#isRinging ? null : this.#note.read();
  }

  async setAlarm(time: number | Date): Promise<void> {
    const atMs = Number(time);
    if (!(atMs > 0 && atMs < Infinity)) {
      throw new TypeError(`Cannot set the alarm: expected a time after 1970, got ${atMs}`);
    }
    this.#store(atMs);
    const loading = this.#alarm.load();
    this.#alarm.skipRetryDelay(this);
    await loading;
  }

  // deno-lint-ignore require-await -- like the platform's method, it rejects instead of throwing
  async deleteAlarm(): Promise<void> {
    if (this.#note.read() !== null) this.#store(null);
  }

  /** Makes the alarm due if it is set, for a test that calls `alarm` next. */
  async makeDue(): Promise<void> {
    if (await this.getAlarm() !== null) this.#store(PLATFORM_CLOCK.wallMs());
    this.#alarm.skipRetryDelay(this);
  }

  async run(budget: Budget): Promise<boolean> {
    if (this.needsOwnInvocation && !this.isOwed) budget.isSpent = true;
    else {
      budget.spend();
      await this.ring();
    }
    return true;
  }

  /** Calls `onAlarm`, and then unsets the alarm unless the subclass has set it again. */
  async ring(): Promise<void> {
    assert(!this.isRunning, "onAlarm runs once at a time");
    if (!this.isOwed) this.#isRinging = true;
    this.#owedMs = Infinity;
    this.isRunning = true;
    try {
      await unlessHung(PLATFORM_CLOCK, this.#onAlarm);
      // A handler that has deleted all storage must leave none behind.
      if (this.#isRinging) await this.deleteAlarm();
      this.load();
    } finally {
      this.isRunning = this.#isRinging = false;
    }
  }

  #store(atMs: number | null): void {
    this.#note.write(atMs);
    this.#storedMs = atMs ?? Infinity;
    this.#isRinging = false;
  }
}
