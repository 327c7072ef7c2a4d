import { checkBasePath } from "../../api/base_path.ts";
import { withSite } from "../../api/site/site.ts";
import { socketRoutes } from "../../api/http_protocols.ts";
import { setRemote } from "../../base/remote.ts";
import { upgradeToWebSocket } from "../../net/channel/web_socket_upgrade.ts";
import { OutsideAccess } from "./outside_access.ts";
import { createServices } from "../../api/services/services.ts";
import type { StoreOptions } from "../../backend/serverless/options.ts";
import { type LocalStore, openInstance } from "./instance.ts";
import { currentRequestScope } from "./request_scope.ts";

/** One instance of a serverless store. */
export interface Store extends LocalStore {
  /**
   * Serves other clients: the JSON API, Kvorum's WebSocket protocol, the dashboard and probes.
   * Responds with 403 while authentication is disabled, unless `allowUnauthenticated` is set.
   *
   * Pass on the `info` of `Deno.serve`: failed logins are throttled by its `remoteAddr`.
   */
  readonly fetch: (request: Request, info?: object) => Promise<Response>;
}

/**
 * Opens a store whose log is a shared database, and creates it on first use. Any number of
 * instances can open the same store, and each may freeze or die at any time.
 *
 * @throws {TypeError} if an option is invalid
 * @throws {KvorumError} with code `UNAVAILABLE` if the database cannot be reached in time, or
 * `FAILED_PRECONDITION` if it rejects the credentials or a statement
 * @throws {StoreDataError} if the stored data is corrupt or requires a newer release
 *
 * @example Usage
 * ```ts
 * import { openStore } from "@kvorum/kvorum/serverless";
 *
 * using kv = await Deno.openKv(":memory:");
 * await using store = await openStore({ kv });
 * await store.client.put("greeting", "hello");
 * ```
 */
export async function openStore(options: StoreOptions): Promise<Store> {
  checkBasePath(options?.basePath);
  const [store, { access }] = await openInstance(options, (log, serviceOptions) => {
    const services = createServices(log, serviceOptions);
    const access = new OutsideAccess(log, services, options, {
      sockets: socketRoutes(upgradeToWebSocket),
      dashboard: withSite,
    });
    return { services, outside: access.stack, access };
  });
  const checkScope = currentRequestScope();
  return Object.assign(store, {
    fetch(request: Request, info?: object) {
      const error = checkScope?.();
      if (error) return Promise.resolve(new Response(`${error.message}\n`, { status: 500 }));
      const address = (info as { remoteAddr?: { hostname?: string } })?.remoteAddr?.hostname;
      if (address !== undefined) setRemote(request, { address, certificateName: "" });
      return access.fetch(request);
    },
  });
}
