import { lookup } from "node:dns/promises";
import type { BytesLookup, PortLookup } from "../../../api/cors/origin_guard.ts";
import type { PortHandler } from "../../../net/http1/port_handler.ts";
import { versionResponse } from "../../../api/probes.ts";
import { pathOf } from "../../../api/request_url.ts";
import { ByteBudget } from "../../../base/byte_budget.ts";
import type { Clock } from "../../../base/clock.ts";
import {
  DEFAULT_HTTP2_LIMITS,
  type Http2Limits,
  UNREAD_BYTES_MAX,
} from "../../../net/http2/limits.ts";
import type { TrustedProxies } from "../../../net/sockets/trusted_proxies.ts";
import type { RequestHead } from "../../../net/http2/request_head.ts";
import { remoteOf, setRemote } from "../../../base/remote.ts";
import {
  type Http2Options,
  type Http2Served,
  serveHttp2Connection,
} from "../../../net/http2/serve.ts";
import { OpenRequests } from "../../../net/http2/open_requests.ts";
import { ResponseBudget } from "../../../net/http2/response_budget.ts";
import type { ConnectionCount, ConnectionLimit } from "../../../net/sockets/connection_limit.ts";
import { listenDualStack } from "../../../net/sockets/dual_stack.ts";
import { Http1Server } from "../../../net/http1/server.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { type ListenUrl, parseListenUrl } from "../../flags/listen_url.ts";
import { NETWORK } from "../../../net/sockets/network.ts";
import {
  closeQuietly,
  type Listener,
  remoteOfSocket,
  type Socket,
} from "../../../net/sockets/socket.ts";
import { CountedSocket, type Traffic } from "../../../net/sockets/counted_socket.ts";
import { SocketPipe } from "../../../net/sockets/socket_pipe.ts";
import type { TlsFiles } from "../../../net/tls/settings.ts";
import { type TlsHandlers, TlsListener } from "../../../net/tls/tls_listener.ts";
import { isOutside } from "../../../host/membership/open_access.ts";
import { respondNotReady } from "./starting.ts";
import { listenPrivately } from "../../../net/sockets/unix_socket.ts";

/** Enough of the HTTP/2 connection preface to tell it from HTTP/1.1. Ref: RFC 9113 §3.4. */
const PREFACE_START = "PRI";
/** The time that a new connection has to reveal its protocol. */
const FIRST_BYTES_TIMEOUT_MS = 30_000;
/** At the connection limit, this many connections that have sent nothing yet stay open. */
const SILENT_KEPT = 32;
/** How long an HTTP/2 client may wait for the port to open: grpc-go's own connect timeout. */
const OPEN_TIMEOUT_MS = 20_000;

const FORWARDED_FOR = "x-forwarded-for";

type Address = Omit<ListenUrl, "url">;

/** The handlers of a port. */
export interface PortHandlers {
  readonly grpc: PortLookup;
  /**
   * A fast path for HTTP/2 requests that bypasses `fetch`.
   *
   * @default {none}
   */
  readonly bytes?: BytesLookup;
  readonly fetch: PortHandler;
}

/** A URL that a port listens on. */
export interface BoundUrl {
  readonly url: string;
  /** Whether it accepts connections from other machines, without a client certificate. */
  readonly isExposed: boolean;
}

/** Options of {@linkcode HttpPort}. */
export interface HttpPortOptions {
  readonly clock: Clock;
  /** The protocols that are served, the preferred first. */
  readonly protocols: readonly ("h2" | "http/1.1")[];
  /** The limits of one HTTP/2 connection, and the drain time at shutdown. */
  readonly http2: Partial<Http2Limits>;
  /** Shared with the process's other ports. */
  readonly connections: ConnectionLimit;
  /**
   * This many connections are accepted even at the connection limit.
   *
   * @default 0
   */
  readonly reservedConnections?: number;
  /**
   * The proxies that name their clients.
   *
   * @default {none}
   */
  readonly trustedProxies?: TrustedProxies | null;
  /** The certificates for `https`. */
  readonly tls: TlsFiles | null;
  /** Receives failed TLS handshakes and certificate reloads. */
  readonly onTlsEvent: Omit<TlsHandlers, "onConnection">;
  /** Called when accepting starts to fail, and with null when it works again. */
  readonly onFailure: (error: Error | null) => void;
  /** Receives errors on HTTP/2 connections. */
  readonly onEvent?: Http2Options["onEvent"];
}

/**
 * Serves HTTP/1.1 with WebSockets, and HTTP/2 with gRPC, on the URLs of one flag. A connection's
 * first bytes select the protocol. Until handlers are installed, HTTP/1.1 requests get status 503.
 *
 * HTTP/2 clients are held without a server preface until {@linkcode HttpPort.open}. A gRPC client
 * treats the preface as readiness and sends calls at once. If it were refused instead, it would
 * back off for seconds, during which a rolling restart may stop the next member.
 */
export class HttpPort implements AsyncDisposable {
  /** Where the bytes of new connections are counted. */
  traffic: Traffic | null = null;
  /** The URLs of the flag, once they are bound. */
  readonly urls: BoundUrl[] = [];
  readonly #options: HttpPortOptions;
  readonly #count: ConnectionCount;
  readonly #http1: Http1Server | null;
  readonly #listeners: Listener[] = [];
  readonly #http2 = new Set<Http2Served>();
  /** The memory limit for unread request data, shared by the port's HTTP/2 connections. */
  readonly #unread = new ByteBudget(UNREAD_BYTES_MAX);
  /** The memory limit for responses that HTTP/2 clients have not read. */
  readonly #responses = new ResponseBudget();
  /** The HTTP/2 requests in flight. */
  readonly #requests = new OpenRequests();
  /** Connections in their TLS handshake, without a known protocol, or waiting for `open`. */
  readonly #silent = new Map<object, Pick<Socket, "close">>();
  /** The tasks that shutdown waits for. */
  readonly #work = new Set<Promise<void>>();
  /** Resumes each HTTP/2 client that waits for `open`; null once the port is open. */
  #waiting: Set<() => void> | null = new Set();
  #handlers: PortHandlers = { grpc: () => null, fetch: respondWhileStarting };
  #exposedHandlers: PortHandlers = this.#handlers;
  #diverted: { readonly paths: readonly string[]; readonly fetch: PortHandler } | null = null;
  #isClosing = false;
  #cannotAccept = false;
  /** Receives the method and the address of each gRPC call. */
  onGrpcCall: ((path: string, address: string) => void) | null = null;

  private constructor(options: HttpPortOptions, http1: Http1Server | null) {
    this.#options = options;
    this.#count = options.connections.port(
      options.reservedConnections ?? 0,
      () => this.#closeIdle(),
    );
    this.#http1 = http1;
  }

  /**
   * Binds every URL of a flag.
   *
   * @throws {CommandError} naming the flag, the address and the cause; nothing stays bound
   */
  static async bind(
    flag: string,
    urls: readonly string[],
    options: HttpPortOptions,
  ): Promise<HttpPort> {
    const respond: PortHandler = (request, isSecure) => port.#fetch(request, isSecure, false);
    const http1 = options.protocols.includes("http/1.1")
      ? new Http1Server(respond, options.clock)
      : null;
    const port: HttpPort = new HttpPort(options, http1);
    const addresses = urls.map((url) => parseListenUrl(flag, url));
    for (const address of addresses) {
      try {
        await port.#listen(address, addresses.some((other) => isCounterpart(other, address)));
      } catch (error) {
        await port[Symbol.asyncDispose]();
        if (error instanceof CommandError) throw error;
        throw new CommandError(`Cannot listen on ${address.url} (--${flag}): ${reasonOf(error)}`);
      }
    }
    return port;
  }

  /** @param isShared Whether this address is listed with both `http` and `https`. */
  async #listen(address: ListenUrl, isShared: boolean): Promise<void> {
    const { hostname: name, path } = address;
    // As in Go's net.Listen, prefer IPv4: if `localhost` meant ::1, clients of 127.0.0.1 would be
    // refused.
    const hostname = path === null ? (await lookup(name, { order: "ipv4first" })).address : "";
    await listenDualStack(hostname, (hostname) => this.#bind({ ...address, hostname }, isShared));
    this.urls.push({ url: address.url, isExposed: this.#isExposed(hostname, address.isSecure) });
  }

  /**
   * Safety: the listener's address decides, and never the client's. A proxy on this machine gives
   * every client a loopback address.
   *
   * @param hostname The IP address of the listener, or "" for a Unix socket.
   */
  #isExposed(hostname: string, isSecure: boolean): boolean {
    return isOutside(hostname) && !(isSecure && this.#options.tls?.requiresClientCert === true);
  }

  async #bind({ hostname, port, isSecure, path }: Address, isShared: boolean): Promise<void> {
    const { tls, onTlsEvent, protocols } = this.#options;
    const onFailure = (error: Error) => this.#noteAccept(error);
    if (isSecure && tls !== null) {
      const onConnection = (socket: Socket) => this.#run(this.#serveConnection(socket, hostname));
      const address = { hostname, port, protocols, takesPlain: isShared };
      const handlers = {
        ...onTlsEvent,
        onConnection,
        onFailure,
        count: this.#count,
        silent: this.#silent,
      };
      this.#listeners.push(await TlsListener.listen(address, tls, handlers));
    } else if (!isShared) {
      const handlers = {
        onConnection: (socket: Socket) => this.#accept(socket, hostname),
        onFailure,
      };
      this.#listeners.push(
        path === null
          ? await NETWORK.listen({ hostname, port }, handlers)
          : await listenPrivately(path, handlers),
      );
    }
  }

  /**
   * Replaces the handlers.
   * @param exposed Serves the connections to exposed URLs.
   */
  serve(handlers: PortHandlers, exposed: PortHandlers = handlers): void {
    this.#handlers = handlers;
    this.#exposedHandlers = exposed;
  }

  #handlersOf(isExposed: boolean): PortHandlers {
    return isExposed ? this.#exposedHandlers : this.#handlers;
  }

  /** Routes requests for these paths to `fetch`, regardless of the other handlers. */
  divert(paths: readonly string[], fetch: PortHandler): void {
    this.#diverted = { paths, fetch };
  }

  #fetch(request: Request, isSecure: boolean, isExposed: boolean): Promise<Response> {
    const client = this.#options.trustedProxies
      ?.clientOf(remoteOf(request), request.headers.get(FORWARDED_FOR) ?? "");
    if (client !== undefined) setRemote(request, client);
    const diverted = this.#diverted?.paths.includes(pathOf(request.url)) ? this.#diverted : null;
    return (diverted ?? this.#handlersOf(isExposed)).fetch(request, isSecure);
  }

  /** Starts serving HTTP/2, including the connections that are waiting. */
  open(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const resume of waiting) resume();
  }

  /** Tracks a task for shutdown. It must not reject. */
  #run(task: Promise<void>): void {
    this.#work.add(task);
    task.finally(() => this.#work.delete(task));
  }

  #accept(socket: Socket, hostname: string): void {
    if (!this.#count.enter()) return closeQuietly(socket);
    this.#run(this.#serveConnection(socket, hostname).finally(() => this.#count.leave()));
  }

  /** Reports when accepting starts to fail and, with null, when it works again. */
  #noteAccept(error: Error | null): void {
    if (this.#cannotAccept !== (error !== null)) this.#options.onFailure(error);
    this.#cannotAccept = error !== null;
  }

  /** @param hostname The address of the listener that has accepted the connection. */
  async #serveConnection(accepted: Socket, hostname: string): Promise<void> {
    if (this.#isClosing) return closeQuietly(accepted);
    this.#noteAccept(null);
    const socket = this.traffic === null ? accepted : new CountedSocket(accepted, this.traffic);
    this.#silent.set(socket, socket);
    const timer = this.#options.clock.after(FIRST_BYTES_TIMEOUT_MS, () => closeQuietly(socket));
    const first = await firstBytes(socket);
    timer.stop();
    const speaksHttp2 = first !== null && isHttp2(first) && this.#options.protocols.includes("h2");
    if (speaksHttp2) await this.#untilOpen(socket);
    this.#silent.delete(socket);
    const isExposed = this.#isExposed(hostname, socket.isSecure === true);
    if (first === null || this.#isClosing) closeQuietly(socket);
    else if (speaksHttp2) await this.#serveHttp2(socket, first, isExposed);
    else if (this.#http1 === null) closeQuietly(socket);
    // Not awaited, because the first bytes would then stay in memory.
    else return this.#http1.take(socket, first, isExposed ? this.#fetchExposed : undefined);
  }

  readonly #fetchExposed: PortHandler = (request, isSecure) => this.#fetch(request, isSecure, true);

  /** Frees descriptors by closing unused connections. Returns whether it closed any. */
  #closeIdle(): boolean {
    if (this.#silent.size <= SILENT_KEPT) return this.#http1?.closeIdle() ?? false;
    // A real client sends its first bytes promptly, so the oldest are closed.
    const surplus = [...this.#silent.values()].slice(0, -SILENT_KEPT);
    for (const socket of surplus) closeQuietly(socket);
    return true;
  }

  /** Waits for `open`, and closes the connection on a timeout. */
  async #untilOpen(socket: Socket): Promise<void> {
    const waiting = this.#waiting;
    if (waiting === null) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    waiting.add(resolve);
    const timer = this.#options.clock.after(OPEN_TIMEOUT_MS, () => {
      closeQuietly(socket);
      resolve();
    });
    await promise;
    timer.stop();
    waiting.delete(resolve);
  }

  async #serveHttp2(socket: Socket, first: Uint8Array, isExposed: boolean): Promise<void> {
    const { clock, http2, trustedProxies, onEvent = () => {} } = this.#options;
    const remote = remoteOfSocket(socket);
    const clientOf = (head: RequestHead) =>
      trustedProxies?.clientOf(remote, forwardedForIn(head)) ?? remote;
    const served = serveHttp2Connection(new SocketPipe(socket, first), {
      grpc: (path, head) => {
        this.onGrpcCall?.(path, remote.address);
        return this.#handlersOf(isExposed).grpc(path, head);
      },
      bytes: (head) => this.#handlersOf(isExposed).bytes?.(head) ?? null,
      fetch: (request) => {
        setRemote(request, remote);
        return this.#fetch(request, socket.isSecure === true, isExposed);
      },
      remoteOf: clientOf,
      clock,
      limits: http2,
      unread: this.#unread,
      waiting: this.#responses,
      open: this.#requests,
      onEvent,
    });
    this.#http2.add(served);
    await served.closed;
    this.#http2.delete(served);
  }

  /**
   * Stops accepting, lets requests in flight finish within the drain time, and closes all
   * connections.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    const { drainMs = DEFAULT_HTTP2_LIMITS.drainMs } = this.#options.http2;
    this.#isClosing = true;
    this.open();
    for (const listener of this.#listeners) this.#run(listener.close());
    for (const socket of this.#silent.values()) closeQuietly(socket);
    await Promise.all([
      ...[...this.#http2].map((served) => served.shutdown()),
      this.#http1?.shutdown(drainMs),
      ...this.#work,
    ]);
  }
}

function forwardedForIn({ fields }: RequestHead): string {
  return fields.filter(({ name }) => name === FORWARDED_FOR).map(({ value }) => value).join();
}

/** Whether two addresses differ only in their use of TLS. */
function isCounterpart(one: Address, other: Address): boolean {
  return one.path === null && one.hostname === other.hostname && one.port === other.port &&
    one.isSecure !== other.isSecure;
}

/** Reads enough bytes to identify the protocol. Returns null if the connection closes first. */
async function firstBytes(socket: Socket): Promise<Uint8Array | null> {
  const buffer = new Uint8Array(4_096);
  let length = 0;
  try {
    while (length === 0 || length < PREFACE_START.length && isHttp2(buffer.subarray(0, length))) {
      const read = await socket.read(buffer.subarray(length));
      if (read === null) return null;
      length += read;
    }
    return buffer.subarray(0, length);
  } catch {
    // The client disconnected, or the timeout closed the socket.
    return null;
  }
}

/** Whether `bytes` match the start of the HTTP/2 preface, as far as they reach. */
function isHttp2(bytes: Uint8Array): boolean {
  for (let i = 0; i < PREFACE_START.length && i < bytes.length; i++) {
    if (bytes[i] !== PREFACE_START.charCodeAt(i)) return false;
  }
  return true;
}

/**
 * Serves HTTP while the member opens its storage. `/livez` succeeds, so that a supervisor can tell
 * a slow start from a hang.
 */
export function respondWhileStarting(request: Request): Promise<Response> {
  const path = pathOf(request.url);
  if (path === "/livez") return Promise.resolve(new Response("ok\n"));
  if (path === "/version") return Promise.resolve(versionResponse());
  if (path !== "/health") {
    return Promise.resolve(respondNotReady(request, "the server is starting"));
  }
  const health = { health: "false", reason: "STARTING" };
  return Promise.resolve(Response.json(health, { status: 503, headers: { "retry-after": "1" } }));
}
