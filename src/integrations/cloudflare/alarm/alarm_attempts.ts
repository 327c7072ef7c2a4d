import { backoffMs } from "../../../base/backoff.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import type { ObjectStorage } from "../platform.ts";
import { ObjectNote } from "../store/object_notes.ts";

/**
 * The delay doubles from the platform's first one. It has no jitter, since an object has one alarm.
 */
const RETRY = { minMs: 2_000, maxMs: 600_000 };
/** One reset may be a deployment. After this many attempts, the handler is the likely cause. */
const RESETS_MIN = 2;

interface Attempts {
  /**
   * The time of the alarm that they belong to. A finished alarm therefore needs no further write.
   */
  readonly alarmMs: number;
  readonly count: number;
  readonly retryAtMs: number;
  readonly hasThrown: boolean;
}

/**
 * Counts the attempts at a subclass's alarm, each before it starts, because it may reset the
 * object. The platform's own count starts again whenever the store sets the shared alarm.
 */
export class AlarmAttempts {
  readonly #storage: ObjectStorage;
  readonly #note: ObjectNote<Attempts>;
  readonly #onError: (error: unknown) => void;
  #current: Attempts | null = null;

  constructor(storage: ObjectStorage, onError: (error: unknown) => void) {
    this.#storage = storage;
    this.#note = new ObjectNote(storage, "alarm attempts");
    this.#onError = onError;
  }

  /** No attempt starts before this wall-clock time. */
  get retryAtMs(): number {
    return this.#current?.retryAtMs ?? 0;
  }

  /** Whether the handler appears to reset the object. */
  get endInResets(): boolean {
    return this.#current !== null && !this.#current.hasThrown && this.#current.count >= RESETS_MIN;
  }

  /** Reads the attempts at the alarm of this time, which is `Infinity` if none is set. */
  load(alarmMs: number): void {
    const stored = alarmMs === Infinity ? null : this.#note.read();
    this.#current = stored?.alarmMs === alarmMs ? stored : null;
  }

  /** Counts an attempt durably. Resolves with the number of earlier ones. */
  async begin(alarmMs: number): Promise<number> {
    const earlierCount = this.#current?.count ?? 0;
    this.#write(alarmMs, earlierCount + 1, { hasThrown: false });
    await this.#storage.sync();
    return earlierCount;
  }

  /** Records that the attempt has thrown, and starts its retry delay again. */
  fail(alarmMs: number): void {
    this.load(alarmMs);
    this.#write(alarmMs, this.#current?.count ?? 1, { hasThrown: true });
  }

  /** Deletes the attempts that were loaded or counted last. */
  clear(): void {
    if (this.#current !== null) this.#note.write(null, this.#onError);
    this.#current = null;
  }

  #write(alarmMs: number, count: number, { hasThrown }: Pick<Attempts, "hasThrown">): void {
    const delayMs = backoffMs(RETRY, count - 1);
    this.#current = { alarmMs, count, retryAtMs: PLATFORM_CLOCK.wallMs() + delayMs, hasThrown };
    // The handler must also run if storage is full, since it may free space.
    this.#note.write(this.#current, this.#onError);
  }
}
