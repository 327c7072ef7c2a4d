// @ts-types="@types/react"
import { useMemo } from "react";
import { backoffMs } from "../../base/backoff.ts";
import { isOutage, KvorumError } from "../../client/errors.ts";
import { aborted } from "../../client/recipes/wait.ts";
import {
  type LiveState,
  type LiveStore,
  loading,
  settled,
  TaskStore,
} from "../stores/live_store.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { PLATFORM_PRNG } from "../../platform/prng.ts";
import { pause } from "../../platform/wait.ts";
import { type BrowserReplica, openBrowserReplica } from "../../host/browser/browser_replica.ts";
import type { BrowserReplicaOptions } from "../../host/browser/options.ts";
import { useLatest } from "./use_latest.ts";
import { useStore } from "./use_store.ts";

const OPENING = /* @__PURE__ */ loading(null);
/** Each attempt starts a worker, so they are rarer than a client's attempts to connect. */
const REOPEN = { minMs: 1_000, maxMs: 10_000 };

/**
 * Opens a browser replica, and closes it when the component unmounts. Call it once, near the root.
 *
 * The replica reopens when an option changes. Function options such as `token` are exempt: the
 * replica calls their latest version. If the cluster is unreachable and the user has no stored
 * copy, the hook sets `error` and retries. After another error or a sign-out, it stays closed until
 * an option changes. So pass `userId`, with null while no user is signed in: that opens nothing.
 * With a `userId`, the hook also retries after `PERMISSION_DENIED`.
 *
 * @example Count cards, also offline
 * ```ts
 * import { useBrowserReplica, useList } from "@kvorum/kvorum/react";
 *
 * export function Count({ token }: { token: () => Promise<string> }) {
 *   const replica = useBrowserReplica({ worker: "/worker.js", endpoints: ["/kv"], token });
 *   return useList(replica.value?.client, { prefix: "cards/" }).value.length;
 * }
 * ```
 */
export function useBrowserReplica(
  options: Omit<BrowserReplicaOptions, "userId"> & { readonly userId?: string | null | undefined },
): LiveState<BrowserReplica | null> {
  const latest = useLatest(options as BrowserReplicaOptions);
  return useStore(useMemo(() => replicaStore(latest), [latest]), OPENING);
}

/**
 * @param latest Returns the latest render's options. Only their functions may differ between calls.
 */
function replicaStore(latest: () => BrowserReplicaOptions): LiveStore<BrowserReplica | null> {
  return new TaskStore<BrowserReplica | null>(PLATFORM_CLOCK, null, async (set, signal) => {
    if (latest().userId === null) return set(settled(null));
    for (let failures = 0; !signal.aborted; failures++) {
      let replica: BrowserReplica;
      try {
        replica = await openLatest(latest);
      } catch (error) {
        // Just after a sign-in, the token function may still return the previous user's token.
        const mayBeEarly = latest().userId !== undefined && error instanceof KvorumError &&
          error.code === "PERMISSION_DENIED";
        if (!isOutage(error) && !mayBeEarly) throw error;
        set(settled(null, error as Error));
        await pause(PLATFORM_CLOCK, backoffMs(REOPEN, failures, PLATFORM_PRNG), signal);
        continue;
      }
      set(settled(replica));
      await aborted(signal);
      await replica.close();
    }
  });
}

function openLatest(latest: () => BrowserReplicaOptions): Promise<BrowserReplica> {
  const { token, onError } = latest();
  return openBrowserReplica({
    ...latest(),
    ...typeof token === "function" && { token: () => (latest().token as typeof token)() },
    ...onError && { onError: (error) => latest().onError?.(error) },
    onStatus: (status) => latest().onStatus?.(status),
  });
}
