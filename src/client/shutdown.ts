import type { Clock, Stoppable } from "../base/clock.ts";
import { waitAtMost } from "../platform/wait.ts";

/**
 * How long `close` waits for running functions and for revocations. Other leases expire by their
 * TTL.
 */
export const RELEASE_MS_MAX = 1_000;

/** Lets a client give up its locks and leaderships before its connection closes. */
export class Shutdown {
  /**
   * Each ends one session, after its running function if it has one, or awaits one last write. None
   * rejects for a failed request.
   */
  readonly releases: Set<(reason?: string) => Promise<void>> = new Set();
  /**
   * Set by a host that can end a session's lease when the process is gone, until `stop` is called.
   * It calls `onLost` if that may happen although the process runs again.
   */
  tieLease?: (lease: bigint, ttlMs: number, onLost: (reason: string) => void) => Stoppable;
  /** How often all sessions were ended, at a close or at a change of user. */
  releaseCount = 0;
  readonly #closing = new AbortController();
  /** When the client began to close, and when it stops waiting. */
  #wait: { readonly startMs: number; endMs: number } | null = null;

  /** Aborts when the client begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Ends the client's current sessions. The default reason is that the client is closed. */
  releaseAll(reason?: string): Promise<void>[] {
    this.releaseCount++;
    return [...this.releases].map((release) => release(reason));
  }

  /** Begins every release. Returns null if there is nothing to wait for. */
  begin(clock: Clock, reason: unknown): Promise<unknown> | null {
    const startMs = clock.nowMs();
    this.#wait ??= { startMs, endMs: startMs };
    this.extend(startMs + RELEASE_MS_MAX, Infinity);
    const releases = this.releaseAll();
    this.#closing.abort(reason);
    if (releases.length === 0) return null;
    return this.waitFor(clock, Promise.all(releases));
  }

  /** If the client is closing, lets it wait until `endMs`, but at most `totalMsMax` in all. */
  extend(endMs: number, totalMsMax: number): void {
    const wait = this.#wait;
    if (wait) wait.endMs = Math.max(wait.endMs, Math.min(endMs, wait.startMs + totalMsMax));
  }

  /** Waits for `work` until the closing client has only `reserveMs` left. */
  async waitFor(clock: Clock, work: Promise<unknown>, reserveMs = 0): Promise<void> {
    let endMs = -Infinity;
    while (this.#wait !== null && endMs < this.#wait.endMs) {
      endMs = this.#wait.endMs;
      await waitAtMost(clock, endMs - reserveMs - clock.nowMs(), work);
    }
  }
}
