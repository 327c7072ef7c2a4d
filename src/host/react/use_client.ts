// @ts-types="@types/react"
import { useMemo } from "react";
import type { KvorumClient } from "../../client/client.ts";
import { connect } from "../../client/connect.ts";
import { aborted } from "../../client/recipes/wait.ts";
import {
  type LiveState,
  type LiveStore,
  loading,
  settled,
  TaskStore,
} from "../../client/stores/live_store.ts";
import type { ConnectOptions } from "../../client/transport/open_transport.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { useLatest } from "./use_latest.ts";
import { useStore } from "./use_store.ts";

/** Options of {@linkcode useClient}: those of `connect` that a page needs. */
export type UseClientOptions = Omit<ConnectOptions, "transport" | "clock" | "prng">;

type Endpoints = string | URL | readonly (string | URL)[];

const NOT_MOUNTED = /* @__PURE__ */ loading(null);

/**
 * Connects when the component mounts, and closes the client when it unmounts. Call it once, near
 * the root. During server-side rendering and hydration the value is null, and nothing connects.
 *
 * A change of the endpoints or of an option replaces the client. Function options such as `token`
 * are exempt: the client calls their latest version. An invalid argument sets `error`.
 *
 * @example Count cards
 * ```ts
 * import { useClient, useList } from "@kvorum/kvorum/react";
 *
 * export function Count({ token }: { token: () => Promise<string> }) {
 *   const { value: client } = useClient("/kv", { token });
 *   return useList(client, { prefix: "cards/" }).value.length;
 * }
 * ```
 */
export function useClient(
  endpoints: string | URL | readonly (string | URL)[],
  options: UseClientOptions = {},
): LiveState<KvorumClient | null> {
  const latest = useLatest({ endpoints, options });
  return useStore(useMemo(() => clientStore(latest), [latest]), NOT_MOUNTED);
}

function clientStore(
  latest: () => { endpoints: Endpoints; options: UseClientOptions },
): LiveStore<KvorumClient | null> {
  return new TaskStore<KvorumClient | null>(PLATFORM_CLOCK, null, async (set, signal) => {
    const { endpoints, options } = latest();
    const { token } = options;
    const client = connect(endpoints, {
      ...options,
      ...typeof token === "function" && { token: () => (latest().options.token as typeof token)() },
    });
    set(settled(client));
    await aborted(signal);
    await client.close();
  });
}
