import { checkBasePath } from "../../api/base_path.ts";
import { withSite } from "../../api/site/site.ts";
import { socketRoutes } from "../../api/http_protocols.ts";
import { createServices, type Services } from "../../api/services/services.ts";
import { ServingStack } from "../../api/serving_stack.ts";
import { frameBytesMaxFor } from "../../api/websocket/limits.ts";
import { REQUEST_BYTES_LIMIT } from "../../base/limits.ts";
import { setRemote } from "../../base/remote.ts";
import { KvorumClient } from "../../client/client.ts";
import { type ConnectOptions, openTransport } from "../../client/transport/open_transport.ts";
import { upgradeToWebSocket } from "../../net/channel/web_socket_upgrade.ts";
import { Login } from "../../proto/login.ts";
import { forCaller } from "./caller_error.ts";
import {
  type ExtendedDatabase,
  settingsOf,
  type StoreOptions,
} from "../../backend/serverless/options.ts";
import { InsideClients } from "./inside_clients.ts";
import { currentRequestScope, scopedTransport } from "./request_scope.ts";
import { OutsideAccess } from "./outside_access.ts";
import { applyRootPassword } from "./root_user.ts";
import { SharedLog } from "../../backend/serverless/shared_log.ts";

/** One instance of a serverless store. */
export interface Store extends AsyncDisposable {
  /** A client inside this instance. It has full access and needs no login. */
  readonly client: KvorumClient;
  /**
   * Serves other clients: the JSON API, Kvorum's WebSocket protocol, the dashboard and probes. Responds
   * with 403 while authentication is disabled, unless `allowUnauthenticated` is set.
   *
   * Pass on the `info` of `Deno.serve`: failed logins are throttled by its `remoteAddr`.
   */
  readonly fetch: (request: Request, info?: object) => Promise<Response>;
  /**
   * Resolves when the instance has stopped: with its failure, or with undefined after `close`. After a
   * failure, its clients' calls, watches and recipes reject with `FAILED_PRECONDITION` and that `cause`.
   */
  readonly closed: Promise<Error | undefined>;
  /** The time (ms since 1970) before which no lease that this instance knows expires, or null. */
  readonly nextDueMs: number | null;
  /**
   * Expires the leases that are due. Every request does so too, so a host needs it only to delete keys
   * on time while the instance sleeps.
   *
   * @throws {KvorumError} if the database is unavailable or rejects the write
   */
  runDue(): Promise<void>;
  /**
   * Creates another client inside this instance. It has the rights of `user` or `token`, or full access
   * if the options name neither. Close it before the store.
   *
   * @throws {TypeError} if the options name credentials that are empty or undefined
   */
  connect(options?: ConnectOptions): KvorumClient;
  /** Closes its clients and all connections, and stops the instance. Exiting without it is safe. */
  close(): Promise<void>;
}

/**
 * Opens a store whose log is a shared database, and creates it on first use. Any number of instances
 * can open the same store, and each may freeze or die at any time.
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
  const settings = settingsOf(options);
  checkBasePath(options.basePath);
  let store: Store | null = null;
  const clients = new InsideClients();
  try {
    const log = await SharedLog.open({
      ...settings,
      onEvent(event) {
        // `closed` resolves only after the database has closed, which may take long.
        if (event.type === "failed") clients.fail(event.error);
        settings.onEvent(event);
      },
    });
    const services = createServices(log, {
      // The log enforces the limit, with an error that names it.
      requestBytesMax: REQUEST_BYTES_LIMIT,
      onInternalError: (error) =>
        settings.onEvent({ type: "internalError", error: error.cause ?? error }),
    });
    store = serveStore(log, services, clients, { ...options, database: settings.database });
    await applyRootPassword(log, services, options.rootPassword, settings.onEvent);
    return store;
  } catch (error) {
    await store?.close();
    throw forCaller("open the store", error);
  }
}

function serveStore(
  log: SharedLog,
  services: Services,
  clients: InsideClients,
  options: StoreOptions & { readonly database: ExtendedDatabase },
): Store {
  const { clock, prng } = log;
  const inside = new ServingStack(services, [], {
    frameBytesMax: frameBytesMaxFor(REQUEST_BYTES_LIMIT),
    callBytesMax: 2 * REQUEST_BYTES_LIMIT,
    // A connection in memory cannot break silently, so neither end needs a timer.
    silenceCheckMs: Infinity,
  });
  const outside = new OutsideAccess(log, services, options, {
    sockets: socketRoutes(upgradeToWebSocket),
    dashboard: withSite,
  });
  const checkScope = currentRequestScope();
  const { tabs } = options.database;
  const connectInside = (given: ConnectOptions = {}) => {
    const caller = callerOf(given);
    const { transport, ...settings } = openTransport(
      () => inside.sockets.connect(caller),
      { clock, prng, silenceTimeoutMs: Infinity, ...given },
      null,
      { advice: () => "check that the store's database responds" },
    );
    const scoped = checkScope === null ? transport : scopedTransport(transport, checkScope);
    const client = new KvorumClient(scoped, settings);
    // A transport from the options leads to another store.
    if (given.transport !== undefined) return client;
    if (tabs) client.shutdown.tieLease = (...lease) => tabs.tie(...lease);
    clients.add(transport);
    return client;
  };
  const client = connectInside();
  const stopServing = () => [outside.stack, inside].forEach((stack) => stack.close());
  const close = async () => {
    try {
      await client.close();
    } finally {
      clients.close();
      stopServing();
      await log.close();
    }
  };
  return {
    client,
    fetch(request, info) {
      const error = checkScope?.();
      if (error) return Promise.resolve(new Response(`${error.message}\n`, { status: 500 }));
      const address = (info as { remoteAddr?: { hostname?: string } })?.remoteAddr?.hostname;
      if (address !== undefined) setRemote(request, { address, certificateName: "" });
      return outside.fetch(request);
    },
    closed: log.closed.finally(stopServing),
    get nextDueMs() {
      return log.nextDueMs;
    },
    runDue: () =>
      log.runDue().catch((error) => {
        throw clients.failure ?? forCaller("expire leases", error);
      }),
    connect: connectInside,
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** Safety: a client with credentials never has full access, even if they are missing or not checked. */
function callerOf(options: ConnectOptions): number {
  if (!["user", "password", "token"].some((name) => name in options)) return Login.Internal;
  if (options.user || options.token) return Login.Anonymous;
  throw new TypeError("Cannot connect: user or token must not be empty; omit both for full access");
}
