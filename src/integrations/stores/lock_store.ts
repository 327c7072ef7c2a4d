import { isCached, listen } from "../../platform/page_events.ts";
import { pause } from "../../platform/wait.ts";
import { linkSignals, withSignals } from "../../client/calls/signals.ts";
import type { KvorumClient } from "../../client/client.ts";
import { isOutage } from "../../client/errors.ts";
import { SESSION_RETRY_MS } from "../../client/limits.ts";
import { lock, type LockOptions } from "../../client/recipes/locks/lock_call.ts";
import type { Fenced } from "../../client/recipes/sessions/hold.ts";
import { SessionLostError } from "../../client/recipes/sessions/session.ts";
import { aborted } from "../../client/recipes/wait.ts";
import { type LiveStore, loading, settled, TaskStore } from "./live_store.ts";
import { UPSTREAM_EVENT, upstreamStateOf } from "../../client/upstream.ts";
import { untilWritten } from "./writes/locked_writes.ts";
import { checkOptions } from "../../platform/options.ts";

const CONNECTION_EVENTS = ["connected", UPSTREAM_EVENT];

/** Options of {@linkcode lockStore}: those of `lock`, except `signal`. */
export type LockStoreOptions = Omit<LockOptions, "signal">;

/**
 * Returns a store that waits for a lock, and holds it while it has subscribers. Its value has the
 * fencing token, and is null unless the lock is held. Before it releases the lock, it waits for the
 * pending writes that were given this value as `lock`.
 *
 * An outage before the lock is held sets `error`, and the store retries unless it has `deadlineMs`.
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
): LiveStore<Fenced | null> {
  checkOptions(options, { ttlSeconds: "any", deadlineMs: "any", mode: "any", label: "any" });
  return new TaskStore<Fenced | null>(client.clock, null, async (set, unsubscribed) => {
    const { signal, abort, release } = linkSignals(unsubscribed);
    const onUserChange = () => abort(new SessionLostError("the user has changed"));
    client.status.addEventListener("userchange", onUserChange);
    let pageLeft = Promise.withResolvers<void>();
    const hiding = listen("pagehide", () => pageLeft.resolve());
    const showing = listen("pageshow", (event) => {
      if (isCached(event)) pageLeft = Promise.withResolvers();
    });
    let wasHeld = false;
    const hold = async (held: Fenced) => {
      held.signal.throwIfAborted();
      wasHeld = true;
      // Safety: `lock` rejects only after its clean-up, when another client may hold the lock
      // already. So the loss is reported as soon as the signal aborts.
      held.signal.addEventListener("abort", () => set(settled(null, held.signal.reason)));
      set(settled(held));
      await aborted(held.signal);
      await untilWritten(client, held.key, pageLeft.promise);
      throw held.signal.reason;
    };
    // After an outage, the store may wait long for another holder, and must not show the old error.
    const clearOutage = () => {
      const state = upstreamStateOf(client.status) ?? client.status.state;
      if (!wasHeld && state === "connected") set(loading(null));
    };
    for (const type of CONNECTION_EVENTS) client.status.addEventListener(type, clearOutage);
    try {
      while (true) {
        await lock(client, name, { ...options, signal }, hold).catch((error) => {
          const mayRetry = !wasHeld && options.deadlineMs === undefined;
          const isOver = signal.aborted || client.status.ended.aborted;
          if (!mayRetry || isOver || !isOutage(error)) throw error;
          set(settled(null, error));
        });
        await withSignals(
          [signal, client.status.ended],
          (over) => pause(client.clock, SESSION_RETRY_MS, over),
        );
        clearOutage();
      }
    } finally {
      client.status.removeEventListener("userchange", onUserChange);
      for (const type of CONNECTION_EVENTS) client.status.removeEventListener(type, clearOutage);
      hiding.stop();
      showing.stop();
      release();
    }
  });
}
