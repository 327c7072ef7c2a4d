/**
 * The listeners of a server. An `HttpPort` serves HTTP/1.1, HTTP/2 and gRPC on the URLs of one
 * flag, {@linkcode ClientPorts} groups those for clients, and `client_handler.ts` connects them to
 * a backend. Access rules, JWTs and the dashboard's files are also here.
 */
import { notFound } from "../../../api/gateway/responses.ts";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { pathOf } from "../../../api/request_url.ts";
import { guardCalls, guardPages } from "../../../api/cors/origin_guard.ts";
import { OriginPolicy } from "../../../api/cors/origin_policy.ts";
import type { Http2Event } from "../../../net/http2/error_code.ts";
import { type AllHandlers, type ListenerHandlers, mapHandlers } from "./listener_handlers.ts";
import { type BoundUrl, HttpPort, type PortHandlers, respondWhileStarting } from "./http_port.ts";
import type { ConnectionLimit } from "../../../net/sockets/connection_limit.ts";
import { forHosts, rejectPage, withoutOrigin } from "./client_access.ts";
import type { Logger } from "../monitoring/log.ts";
import { failureLog, logHttp2Event, tlsLog } from "../monitoring/log_events.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import { isOutside, outsideAddress } from "../../../host/membership/open_access.ts";

type Listening = Pick<
  ServeOptions["clientPort"],
  "listenUrls" | "listenHttpUrls" | "listenMetricsUrls" | "http2" | "trustedProxies"
>;

/**
 * The client ports: one for all protocols or separate ones for gRPC and HTTP, and one for metrics.
 */
export class ClientPorts implements AsyncDisposable {
  readonly #main: HttpPort;
  readonly #http: HttpPort;
  readonly #metrics: HttpPort;
  readonly #isSplit: boolean;
  #onOutsideClient: ((address: string) => void) | null = null;
  #hasGate = false;
  #closing: Promise<unknown> | null = null;

  private constructor(main: HttpPort, http: HttpPort, metrics: HttpPort, isSplit: boolean) {
    this.#main = main;
    this.#http = http;
    this.#metrics = metrics;
    this.#isSplit = isSplit;
  }

  /**
   * Binds all ports.
   * @throws {CommandError} if one cannot be bound; the others are then released
   */
  static async bind(
    options: Pick<ServeOptions, "clientTls"> & { readonly clientPort: Listening },
    logger: Logger,
    connections: ConnectionLimit,
  ): Promise<ClientPorts> {
    const { listenHttpUrls, listenMetricsUrls, http2 } = options.clientPort;
    const common = {
      clock: PLATFORM_CLOCK,
      connections,
      http2,
      trustedProxies: options.clientPort.trustedProxies,
      tls: options.clientTls?.files ?? null,
      onFailure: failureLog(logger, "client"),
      onTlsEvent: tlsLog(logger, "client"),
      onEvent: (event: Http2Event) => logHttp2Event(logger, event),
    };
    const isSplit = listenHttpUrls.length > 0;
    await using stack = new AsyncDisposableStack();
    const main = stack.use(
      await HttpPort.bind("listen-client-urls", options.clientPort.listenUrls, {
        ...common,
        protocols: isSplit ? ["h2"] : ["h2", "http/1.1"],
      }),
    );
    const bindHttp = async (flag: string, urls: readonly string[]) =>
      stack.use(await HttpPort.bind(flag, urls, { ...common, protocols: ["h2", "http/1.1"] }));
    const http = await bindHttp("listen-client-http-urls", listenHttpUrls);
    const metrics = await bindHttp("listen-metrics-urls", listenMetricsUrls);
    stack.move();
    // These ports have no gRPC, so they serve probes over HTTP/2 from the start.
    for (const port of [http, metrics]) port.open();
    return new ClientPorts(main, http, metrics, isSplit);
  }

  get #clientUrls(): readonly BoundUrl[] {
    return [...this.#main.urls, ...this.#http.urls];
  }

  /** The client URLs that other machines can use without a client certificate. */
  get exposedUrls(): readonly string[] {
    return this.#clientUrls.filter(({ isExposed }) => isExposed).map(({ url }) => url);
  }

  /** Whether any listener must refuse clients while authentication is disabled. */
  needsGate({ allowsUnauthenticated }: { readonly allowsUnauthenticated: boolean }): boolean {
    return !allowsUnauthenticated && this.exposedUrls.length > 0;
  }

  /** Installs the handlers, behind the origin and host checks. */
  serve({ open, gated, pages: rules, traffic }: AllHandlers): void {
    this.#main.traffic = this.#http.traffic = traffic;
    this.#hasGate = gated !== null;
    const pages = new OriginPolicy(rules);
    const { hosts = [] } = rules;
    const guarded = (handler: FetchHandler) => guardPages(handler, pages, rejectPage);
    const nothing = (request: Request) => Promise.resolve(notFound(pathOf(request.url)));
    const httpOf = ({ bytes, fetch }: ListenerHandlers): PortHandlers => ({
      grpc: () => null,
      bytes: withoutOrigin(hosts, bytes),
      fetch: forHosts(hosts, guarded(fetch)),
    });
    const mainOf = (handlers: ListenerHandlers): PortHandlers => ({
      ...this.#isSplit ? { fetch: guarded(nothing) } : httpOf(handlers),
      grpc: guardCalls(handlers.grpc, pages),
    });
    const watched = { ...open, fetch: this.#reportingOutsideClients(open.fetch) };
    const exposed = gated ?? watched;
    this.#main.serve(mainOf(watched), mainOf(exposed));
    this.#http.serve(httpOf(watched), httpOf(exposed));
    // The metrics port speaks for the whole server, which is ready if any listener serves clients.
    const { probes } = this.#clientUrls.every(({ isExposed }) => isExposed) ? exposed : open;
    const probe = guarded(async (request) => {
      const path = pathOf(request.url);
      return await probes(path, request) ?? notFound(path);
    });
    this.#metrics.serve({ grpc: () => null, fetch: probe });
  }

  #reportingOutsideClients(fetch: FetchHandler): FetchHandler {
    return (request) => {
      const address = this.#onOutsideClient && outsideAddress(request);
      if (address !== null) this.#onOutsideClient?.(address);
      return fetch(request);
    };
  }

  /** Serves the metrics, which an operator needs most while a member cannot start serving. */
  serveMetrics(handlers: AllHandlers): void {
    const fetch = async (request: Request) => {
      const path = pathOf(request.url);
      const metrics = path === "/metrics" ? await handlers.open.probes(path, request) : null;
      return metrics ?? await respondWhileStarting(request);
    };
    const probes = (_path: string, request: Request) => fetch(request);
    this.serve(
      mapHandlers(handlers, () => ({ grpc: () => null, bytes: () => null, fetch, probes })),
    );
  }

  /**
   * Reports each request of a client on another machine, except probes and those that a gate
   * checks. Null ends the reports.
   */
  watchOutsideClients(listener: ((address: string) => void) | null): void {
    this.#onOutsideClient = listener;
    this.#main.onGrpcCall = listener && ((path, address) => {
      if (!this.#hasGate && isOutside(address) && !path.startsWith("/grpc.")) listener(address);
    });
  }

  /** Serves peers at these paths of the main port. */
  servePeers(paths: readonly string[], fetch: FetchHandler): void {
    this.#main.divert(paths, fetch);
  }

  /** Starts serving HTTP/2 and gRPC on the main port. */
  open(): void {
    this.#main.open();
  }

  /** Drains the requests in flight and closes all ports. Idempotent. */
  async close(): Promise<void> {
    const ports = [this.#main, this.#http, this.#metrics];
    this.#closing ??= Promise.all(ports.map((port) => port[Symbol.asyncDispose]()));
    await this.#closing;
  }

  /** The same as {@linkcode ClientPorts.close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
