// @ts-types="@types/react"
import { useMemo } from "react";
import { messageOf } from "../../base/error_message.ts";
import type { KvorumClient } from "../../client/client.ts";
import { connect } from "../../client/connect.ts";
import { aborted } from "../../client/recipes/wait.ts";
import {
  type LiveState,
  type LiveStore,
  loading,
  settled,
  TaskStore,
} from "../stores/live_store.ts";
import type { ConnectOptions } from "../../client/transport/open_transport.ts";
import { checkUserId } from "../../client/transport/token_bearer.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { useLatest } from "./use_latest.ts";
import { useStore } from "./use_store.ts";

/** Options of {@linkcode useClient}: those of `connect` that a page needs. */
export type UseClientOptions = Omit<ConnectOptions, "transport" | "clock" | "prng"> & {
  /**
   * The signed-in user, or null for none, which connects nothing. Each user gets a client of their
   * own, which accepts only scoped tokens with this subject.
   */
  readonly userId?: string | null | undefined;
};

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
    const { endpoints, options: { userId, ...options } } = latest();
    if (userId === null) return set(settled(null));
    const { token } = options;
    const invalid = Promise.withResolvers<never>();
    const nextToken = async () => {
      const { token = "" } = latest().options;
      const text = typeof token === "function" ? await token() : token;
      try {
        checkUserId(userId, String(text));
      } catch (cause) {
        if (typeof userId !== "string") {
          invalid.reject(new TypeError(`Invalid userId: expected a string, got ${typeof userId}`));
        }
        // Just after a sign-in, the function may still return the previous user's token. The client
        // retries an ordinary error.
        throw new Error(messageOf(cause), { cause });
      }
      return text;
    };
    const checksToken = typeof token === "function" || !!token && userId !== undefined;
    const client = connect(endpoints, {
      ...options,
      ...checksToken && { token: nextToken },
    });
    set(settled(client));
    await Promise.race([aborted(signal), invalid.promise]).finally(() => client.close());
  });
}
