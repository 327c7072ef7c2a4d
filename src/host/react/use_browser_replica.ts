// @ts-types="@types/react"
import { useEffect, useMemo } from "react";
import { aborted } from "../../client/recipes/wait.ts";
import {
  type LiveState,
  type LiveStore,
  loading,
  settled,
  TaskStore,
} from "../../client/stores/live_store.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { type BrowserReplica, openBrowserReplica } from "../browser/browser_replica.ts";
import type { BrowserReplicaOptions } from "../browser/options.ts";
import { useStore } from "./use_store.ts";

const OPENING = /* @__PURE__ */ loading(null);

/**
 * Opens a browser replica, and closes it when the component unmounts. Call it once, near the root.
 *
 * The replica reopens when an option changes. Function options such as `token` are exempt: the
 * replica calls their latest version. To retry after an error, or to open it after a sign-out,
 * mount the component again.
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
  options: BrowserReplicaOptions,
): LiveState<BrowserReplica | null> {
  const id = JSON.stringify(options, (_, value) => typeof value === "function" ? true : value);
  const latest = useMemo(() => ({ options }), [id]);
  useEffect(() => {
    latest.options = options;
  });
  return useStore(useMemo(() => replicaStore(() => latest.options), [latest]), OPENING);
}

/**
 * @param latest Returns the latest render's options. Only their functions may differ between calls.
 */
function replicaStore(latest: () => BrowserReplicaOptions): LiveStore<BrowserReplica | null> {
  return new TaskStore<BrowserReplica | null>(PLATFORM_CLOCK, null, async (set, signal) => {
    const { token, onError } = latest();
    const replica = await openBrowserReplica({
      ...latest(),
      ...typeof token === "function" && { token: () => (latest().token as typeof token)() },
      ...onError && { onError: (error) => latest().onError?.(error) },
      onStatus: (status) => latest().onStatus?.(status),
    });
    set(settled(replica));
    await aborted(signal);
    await replica.close();
  });
}
