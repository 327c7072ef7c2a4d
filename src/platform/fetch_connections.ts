/**
 * Takes `fetch` off a dead HTTP/2 connection. Deno and Node.js send all requests to an origin
 * over one connection, and an aborted request does not close it. Browsers detect that themselves.
 *
 * Behind a load balancer, a connection that brings only errors is as good as dead.
 */
import type { Clock } from "../base/clock.ts";
import { http1Dispatcher } from "./node_dispatcher.ts";

/** A connection counts as dead once requests have failed for this long without a success. */
const DEAD_AFTER_MS = 2_000;
/**
 * How long Node.js stays on HTTP/1.1, which needs a connection for each request. By then it has
 * closed the dead connection, which it does 4 s after the last request there has ended.
 */
const FALLBACK_MS = 30_000;

interface HttpClient {
  close(): void;
}

interface DenoGlobal {
  createHttpClient?(options: { readonly caCerts?: string[] }): HttpClient;
}

/** The way to one origin, from when the last was given up. */
interface Route {
  /** `-Infinity` for the runtime's own connection. */
  readonly sinceMs: number;
  /** Deno's pool for this route. */
  readonly client?: HttpClient | undefined;
  /** For each kind of request, when the first was sent that no success has followed. */
  readonly waitingSinceMs: { localRead: number; other: number };
}

/** Chooses the connections of one owner's requests. It keeps the runtime's while those work. */
export class FetchConnections {
  readonly #clock: Clock;
  readonly #caCerts: string[] | undefined;
  /** By origin. An owner has few. */
  readonly #routes = new Map<string, Route>();
  #isClosed = false;

  /** @param caCerts Further certificate authorities, for the pools that it creates on Deno. */
  constructor(clock: Clock, caCerts?: string[]) {
    this.#clock = clock;
    this.#caCerts = caCerts;
  }

  /**
   * @param send Calls `fetch` for `url`, with these further options if there are any. If it aborts
   * the request, the reason must not be a `TypeError`, which means a network error.
   * @param isLocalRead Whether a server that is cut off from its cluster can serve the request. Its
   * success then does not keep a connection on which other requests fail.
   */
  async fetch(
    url: string,
    send: (init?: RequestInit) => Promise<Response>,
    isLocalRead = false,
  ): Promise<Response> {
    const { origin, protocol } = new URL(url);
    const route = this.#routeTo(origin);
    const { waitingSinceMs } = route;
    const kind = isLocalRead ? "localRead" : "other";
    waitingSinceMs[kind] = Math.min(waitingSinceMs[kind], this.#clock.nowMs());
    // Only TLS negotiates HTTP/2. Otherwise a request without a response closes its connection.
    let isReused = protocol === "https:";
    try {
      const response = await send(initOf(route));
      isReused = true;
      if (response.status < 500) waitingSinceMs[kind] = waitingSinceMs.localRead = Infinity;
      return response;
    } catch (error) {
      // The runtime does not reuse a connection that it has seen fail. A replacement may also fail
      // because it lacks a certificate or a protocol of the runtime's own route.
      if (error instanceof TypeError) this.#forget(origin, route);
      throw error;
    } finally {
      const waitedMs = this.#clock.nowMs() - waitingSinceMs[kind];
      if (isReused && waitedMs >= DEAD_AFTER_MS) this.#replace(origin, route);
    }
  }

  /** Gives up the connection to `url`, because a response has stopped arriving on it. */
  onSilence(url: string): void {
    const { origin } = new URL(url);
    const route = this.#routes.get(origin);
    // The other responses on a dead connection time out after it has been replaced.
    if (route && this.#clock.nowMs() - route.sinceMs >= DEAD_AFTER_MS) this.#replace(origin, route);
  }

  /** Closes the connections that it has made, once their requests have ended. */
  close(): void {
    this.#isClosed = true;
    for (const { client } of this.#routes.values()) client?.close();
    this.#routes.clear();
  }

  #routeTo(origin: string): Route {
    const known = this.#routes.get(origin);
    const isOwn = known?.sinceMs === -Infinity;
    if (known && (isOwn || known.client || this.#clock.nowMs() < known.sinceMs + FALLBACK_MS)) {
      return known;
    }
    const own = newRoute(-Infinity);
    this.#routes.set(origin, own);
    return own;
  }

  /** Returns to the runtime's own connections. */
  #forget(origin: string, route: Route): void {
    if (this.#routes.get(origin) !== route) return;
    this.#routes.delete(origin);
    route.client?.close();
  }

  #replace(origin: string, dead: Route): void {
    if (this.#isClosed || this.#routes.get(origin) !== dead) return;
    const caCerts = this.#caCerts;
    const deno: DenoGlobal | undefined = Reflect.get(globalThis, "Deno");
    const client = deno?.createHttpClient?.(caCerts ? { caCerts } : {});
    this.#routes.set(origin, newRoute(this.#clock.nowMs(), client));
    dead.client?.close();
  }
}

function newRoute(sinceMs: number, client?: HttpClient): Route {
  return { sinceMs, client, waitingSinceMs: { localRead: Infinity, other: Infinity } };
}

/** Deno gets a new pool. Node.js has one dispatcher, and so falls back to HTTP/1.1. */
function initOf({ sinceMs, client }: Route): RequestInit | undefined {
  if (sinceMs === -Infinity) return undefined;
  if (client !== undefined) return { client } as RequestInit;
  const dispatcher = http1Dispatcher();
  return dispatcher === null ? undefined : { dispatcher } as RequestInit;
}
