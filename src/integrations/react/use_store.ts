// @ts-types="@types/react"
import { useSyncExternalStore } from "react";
import type { LiveStore } from "../stores/live_store.ts";

const subscribeToNothing = () => () => {};

/**
 * Subscribes a component to a store.
 * @param fallback A constant state to return without a store, on the server and during hydration.
 */
export function useStore<S>(
  store: Pick<LiveStore<unknown>, "subscribe"> & { getSnapshot(): S } | null | undefined,
  fallback: NoInfer<S>,
): S {
  const getFallback = () => fallback;
  return useSyncExternalStore(
    store?.subscribe ?? subscribeToNothing,
    store?.getSnapshot ?? getFallback,
    getFallback,
  );
}
