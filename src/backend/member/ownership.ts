import type { LogStore } from "../../storage/log_store.ts";

/** An idle member checks its ownership at this interval. */
const CHECK_INTERVAL_MS = 1_000;
/**
 * Maximum actions waiting for a check. Further ones are dropped, and their messages or reads
 * retried.
 */
const WAITING_MAX = 10_000;

/**
 * Confirms that this process still owns its storage before it acts as the member.
 *
 * Safety: some storages let a second process open the same data, which fences the first one's
 * writes. Without writing, the first could still lead, or confirm a leader that the second helped
 * to depose, and reads would be stale. So every vote, acknowledgement and read confirmation waits
 * for an ownership check that started after it was produced.
 */
export class Ownership {
  readonly #storage: LogStore;
  readonly #nowMs: () => number;
  readonly #onFailed: (error: unknown) => void;
  #waiting: (() => void)[] = [];
  /** The check in progress. */
  #checking: Promise<void> | null = null;
  #isStopped = false;
  #checkedMs = 0;

  /** @param onFailed Called if the storage has another owner or the check fails. */
  constructor(storage: LogStore, nowMs: () => number, onFailed: (error: unknown) => void) {
    this.#storage = storage;
    this.#nowMs = nowMs;
    this.#onFailed = onFailed;
  }

  /**
   * Calls `act` once ownership at this moment is confirmed; synchronously if the storage holds a
   * lock.
   */
  confirmed(action: () => void): void {
    if (this.#isStopped) return;
    if (this.#checking === null) this.#check([action]);
    // Safety: the check in progress may predate this call, so the action waits for the next one.
    else if (this.#waiting.length < WAITING_MAX) this.#waiting.push(action);
  }

  /** How long the check in progress has taken so far, or 0 if there is none. */
  get checkingMs(): number {
    return this.#checking === null ? 0 : this.#nowMs() - this.#checkedMs;
  }

  /** Checks periodically, so that an idle member also notices a new owner. */
  tick(): void {
    if (this.#nowMs() - this.#checkedMs >= CHECK_INTERVAL_MS) this.confirmed(() => {});
  }

  /** Drops all pending and future actions. */
  stop(): void {
    this.#isStopped = true;
  }

  #check(actions: readonly (() => void)[]): void {
    this.#checkedMs = this.#nowMs();
    try {
      const check = this.#storage.checkOwnership();
      if (check === null) return actions.forEach((action) => action());
      this.#checking = check.then(() => {
        this.#checking = null;
        if (this.#isStopped) return;
        for (const action of actions) action();
        const next = this.#waiting;
        this.#waiting = [];
        if (next.length > 0) this.#check(next);
      }).catch(this.#onFailed);
    } catch (error) {
      this.#onFailed(error);
    }
  }
}
