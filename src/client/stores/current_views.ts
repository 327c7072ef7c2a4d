/**
 * Waits until a client's key and list stores show every write that has completed.
 *
 * Why: responses overtake events, so a lock can be granted before the previous holder's last write
 * shows. An edit of the shown value would then undo that write.
 */
import { pause } from "../../platform/wait.ts";
import { withSignals } from "../calls/signals.ts";
import type { KvorumClient } from "../client.ts";
import { KvorumError } from "../errors.ts";
import type { KeyRange } from "../kv/key_range.ts";
import { SESSION_RETRY_MS } from "../limits.ts";
import { isTransient } from "../recipes/sessions/hold.ts";
import { aborted } from "../recipes/wait.ts";

/** The stored keys that a view's subscribers have been told of. */
interface Position {
  readonly revision: number;
  readonly keyCount: number;
}

/** By the client's status, which its wrappers share. */
const running = /* @__PURE__ */ new WeakMap<object, Set<ViewProgress>>();

/** Resolves when no view of a client shows an outdated value, or when the signal aborts. */
export async function untilViewsAreCurrent(
  { status }: KvorumClient,
  signal: AbortSignal,
): Promise<void> {
  await Promise.all([...running.get(status) ?? []].map((view) => view.untilCurrent(signal)));
}

/** How far one running view has followed its range. */
export class ViewProgress {
  readonly #client: KvorumClient;
  readonly #range: KeyRange;
  readonly #stopped: AbortSignal;
  #position: Position | "loading" | "failed" = "loading";
  /** Aborts at the next report. Null while no caller waits for one. */
  #reported: AbortController | null = null;

  constructor(client: KvorumClient, range: KeyRange, stopped: AbortSignal) {
    this.#client = client;
    this.#range = range;
    this.#stopped = stopped;
    const views = running.get(client.status) ?? new Set();
    running.set(client.status, views.add(this));
    stopped.addEventListener("abort", () => views.delete(this));
  }

  /** Records what the view shows now. */
  report(position: Position | "loading" | "failed"): void {
    this.#position = position;
    this.#reported?.abort();
    this.#reported = null;
  }

  /** Resolves when the view is current, has failed or has stopped, or when the signal aborts. */
  untilCurrent(signal: AbortSignal): Promise<void> {
    return withSignals([signal, this.#stopped], async (ended) => {
      // A busy range is never unchanged, but its view passes the revision of the first comparison.
      let targetRevision = Infinity;
      while (!ended.aborted && this.#position !== "failed") {
        const position = this.#position;
        const reported = (this.#reported ??= new AbortController()).signal;
        if (position !== "loading") {
          if (position.revision >= targetRevision) return;
          const revision = await this.#revisionIfChanged(position, ended);
          if (revision === null) return;
          targetRevision = Math.min(targetRevision, revision);
        }
        await withSignals([ended, reported], aborted);
      }
    });
  }

  /** Returns the store's revision, or null if the range has no change for the view to await. */
  async #revisionIfChanged(since: Position, signal: AbortSignal): Promise<number | null> {
    const options = { minModRevision: since.revision + 1, keysOnly: true, limit: 1, signal };
    while (!signal.aborted) {
      try {
        const { kvs, count, revision } = await this.#client.range(this.#range, options);
        // `count` ignores the filter. Without a put, only a delete can have changed it.
        return kvs.length === 0 && count === since.keyCount ? null : revision;
      } catch (error) {
        // The view loses its permission too, and reports that itself.
        if (error instanceof KvorumError && error.code === "PERMISSION_DENIED") return null;
        if (!isTransient(error, signal)) throw error;
        await pause(this.#client.clock, SESSION_RETRY_MS, signal);
      }
    }
    return null;
  }
}
