import { isCached, listen } from "../../platform/page_events.ts";
import { linkSignals } from "../calls/signals.ts";
import type { KvorumClient } from "../client.ts";
import { lock, type LockOptions } from "../recipes/locks/lock_call.ts";
import type { Held } from "../recipes/sessions/hold.ts";
import { SessionLostError } from "../recipes/sessions/session.ts";
import { aborted } from "../recipes/wait.ts";
import { type LiveStore, settled, TaskStore } from "./live_store.ts";
import { untilWritten } from "./locked_writes.ts";

/** Options of {@linkcode lockStore}: those of `lock`, except `signal`. */
export type LockStoreOptions = Omit<LockOptions, "signal">;

/**
 * Returns a store that waits for a lock, and holds it while it has subscribers. Its value has the
 * fencing token, and is null unless the lock is held. Before it releases the lock, it waits for the
 * pending writes that were given this value as `lock`.
 *
 * A lost lock sets `error` to a `SessionLostError`. The store does not reacquire the lock, because
 * another holder may have changed the data that the user is editing.
 *
 * @example Hold a lock while an editor is open
 * ```ts
 * import { lockStore } from "@kvorum/kvorum/stores";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const editing = lockStore(cluster.client, "locks/card-1");
 * const changed = Promise.withResolvers<void>();
 * const unsubscribe = editing.subscribe(changed.resolve);
 * await changed.promise;
 * console.log("fencing token", editing.getSnapshot().value?.token);
 * unsubscribe();
 * ```
 */
export function lockStore(
  client: KvorumClient,
  name: string,
  options: LockStoreOptions = {},
): LiveStore<Held | null> {
  return new TaskStore<Held | null>(client.clock, null, async (set, unsubscribed) => {
    const { signal, abort, release } = linkSignals(unsubscribed);
    const onUserChange = () => abort(new SessionLostError("the user has changed"));
    client.status.addEventListener("userchange", onUserChange);
    let pageLeft = Promise.withResolvers<void>();
    const hiding = listen("pagehide", () => pageLeft.resolve());
    const showing = listen("pageshow", (event) => {
      if (isCached(event)) pageLeft = Promise.withResolvers();
    });
    try {
      await lock(client, name, { ...options, signal }, async (held) => {
        held.signal.throwIfAborted();
        // Safety: `lock` rejects only after its clean-up, when another client may hold the lock
        // already. So the loss is reported as soon as the signal aborts.
        held.signal.addEventListener("abort", () => set(settled(null, held.signal.reason)));
        set(settled(held));
        await aborted(held.signal);
        await untilWritten(client, held.key, pageLeft.promise);
        throw held.signal.reason;
      });
    } finally {
      client.status.removeEventListener("userchange", onUserChange);
      hiding.stop();
      showing.stop();
      release();
    }
  });
}
