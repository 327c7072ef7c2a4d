import { type HeldLock, type KvorumClient, KvorumError } from "../../../client/mod.ts";
import { nextChange } from "../../../client/recipes/wait.ts";

/**
 * Watches the key of a lock or a leadership. A session notices a revocation or a deleted key only
 * at its next renewal, up to a third of its TTL later, while the next holder starts at once.
 */
export class HeldKey implements AsyncDisposable {
  /** Aborts when the key is deleted, or the lock is lost in another way. */
  readonly lost: AbortSignal;
  readonly #deleted = new AbortController();
  readonly #disposed = new AbortController();
  readonly #watching: Promise<void>;

  constructor(client: KvorumClient, held: Pick<HeldLock, "key" | "token" | "lost">) {
    this.lost = AbortSignal.any([held.lost, this.#deleted.signal]);
    this.#watching = this.#watch(client, held.key, held.token);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort();
    await this.#watching;
  }

  async #watch(client: KvorumClient, key: string, token: number): Promise<void> {
    const { signal } = this.#disposed;
    try {
      for (let startRevision = token + 1;;) {
        if (await nextChange(client, key, { without: "puts", startRevision, signal })) break;
        // Events may be missing, so only a read can tell.
        const { kvs: [kv], revision } = await client.range(key, { signal, deadlineMs: Infinity });
        if (kv?.createRevision !== token) break;
        startRevision = revision + 1;
      }
      this.#deleted.abort();
    } catch (error) {
      // Without the watch, the renewals still notice the loss.
      if (!signal.aborted && !(error instanceof KvorumError)) throw error;
    }
  }
}
