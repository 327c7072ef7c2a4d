import { createCallServices } from "../../api/services/services.ts";
import type { StoreOptions } from "../../backend/serverless/options.ts";
import { type LocalStore, openInstance } from "./instance.ts";

/**
 * Like `openStore`, for an instance without `fetch`. A bundler then leaves out the HTTP protocols,
 * so use it in a page. Instances of both kinds can share a store.
 *
 * With `openStore` in a page, `fetch` serves the API but not the dashboard. A bundler includes the
 * dashboard only with the export condition `worker` or `workerd`, which Wrangler sets.
 *
 * @example Usage
 * ```ts
 * import { openLocalStore } from "@kvorum/kvorum/serverless";
 *
 * using kv = await Deno.openKv(":memory:");
 * await using store = await openLocalStore({ kv });
 * await store.client.put("greeting", "hello");
 * ```
 */
export async function openLocalStore(
  options: Omit<StoreOptions, "allowUnauthenticated" | "basePath" | "cors">,
): Promise<LocalStore> {
  const [store] = await openInstance(
    options,
    (log, serviceOptions) => ({ services: createCallServices(log, serviceOptions) }),
  );
  return store;
}
