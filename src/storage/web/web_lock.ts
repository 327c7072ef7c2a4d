/**
 * What the browser storage adapters share: an exclusive `WebLock`, and the translation of browser
 * errors in `web_error.ts`.
 */
import { holdLock } from "../../platform/page.ts";
import { StorageLockedError, StorageTakenError } from "../errors.ts";
import { isWebKit } from "./early_commit.ts";

/**
 * How long to wait for the lock. After a reload, the previous worker holds it for up to two seconds
 * in Chromium.
 */
const LOCK_TIMEOUT_MS = 3_000;

/**
 * A lock among all tabs and workers of an origin (Web Locks API). The browser releases it when its
 * holder ends for any reason.
 *
 * Why a page keeps it in the back/forward cache: a member cannot resume without it. Chromium evicts
 * that page when another requests the lock, and Firefox does not cache it. WebKit releases the
 * lock.
 */
export class WebLock {
  readonly #name: string;
  #release: (() => void) | null = null;
  #lost: AbortSignal | null = null;

  constructor(name: string) {
    this.#name = name;
  }

  /** Takes the lock. `what` names the protected data in errors. */
  async lock(what: string): Promise<void> {
    const signal = AbortSignal.timeout(LOCK_TIMEOUT_MS);
    try {
      await new Promise<void>((resolve, reject) => {
        holdLock(this.#name, { signal, keepsInCache: !isWebKit() }, (lost) => {
          this.#lost = lost;
          resolve();
          return new Promise<void>((release) => this.#release = release);
        }).catch(reject);
      });
    } catch (error) {
      if (!signal.aborted) throw error;
      throw new StorageLockedError(
        `Cannot open ${what}: another tab or worker is using it. Close that one first`,
      );
    }
  }

  /** Null, or a rejection once another tab or worker may have taken the lock. */
  check(what: string): Promise<void> | null {
    if (!this.#lost?.aborted) return null;
    const error = new StorageTakenError(what);
    if (this.#lost.reason === "suspended") {
      error.message = `Lost ownership of ${what}: the page was in the back/forward cache. ` +
        "No acknowledged write is lost. Open it again";
    }
    return Promise.reject(error);
  }

  /** Releases the lock if it is held. */
  unlock(): void {
    this.#release?.();
    this.#release = null;
  }
}
