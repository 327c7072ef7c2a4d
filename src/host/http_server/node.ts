import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { setRemote } from "../../base/remote.ts";
import { Http1Connection } from "../../net/http1/connection.ts";
import { isWebSocketUpgrade } from "../../net/websocket/handshake.ts";
import { acceptWebSocket } from "../../net/websocket/upgrade.ts";
import { canonicalAddress } from "../../net/x509/ip_address.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { offerUpgrade } from "../../net/channel/web_socket_upgrade.ts";
import { logError } from "../../platform/warnings.ts";
import { type FetchTarget, socketLimits } from "./fetch_target.ts";
import { headersOf, restoreConnection } from "./node_upgrade.ts";

/** The interval between checks for a stalled client, until its connection is a WebSocket. */
const CHECK_MS = 1_000;

const BODY_WAS_READ = "kvorum: the request body was already read; call Kvorum's request handler " +
  "before body-parsing middleware such as express.json()";

/** Listeners for a `node:http` or `node:https` server. */
export interface NodeHandlers {
  /** Listens to the server's `request` event. */
  readonly request: (request: IncomingMessage, response: ServerResponse) => void;
  /** Listens to the server's `upgrade` event. */
  readonly upgrade: (request: IncomingMessage, socket: Duplex, head: Uint8Array) => void;
}

/**
 * Returns the listeners that serve `target` on a `node:http` server. Call them for all requests, or
 * only for the paths that your own routes leave. Close `target` to end its WebSockets.
 *
 * @example Usage
 * ```ts
 * import { createServer } from "node:http";
 * import { nodeHandlers } from "@kvorum/kvorum/http-server";
 * import { openStore } from "@kvorum/kvorum/serverless";
 *
 * using kv = await Deno.openKv(":memory:");
 * await using store = await openStore({ kv });
 * const { request, upgrade } = nodeHandlers(store);
 * const server = createServer(request).on("upgrade", upgrade);
 * await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
 * await new Promise((resolve) => server.close(resolve));
 * ```
 */
export function nodeHandlers(target: FetchTarget): NodeHandlers {
  const limits = socketLimits();
  const fetchWithUpgrade = (request: Request) => {
    if (isWebSocketUpgrade(request)) {
      offerUpgrade(request, (protocol) => acceptWebSocket(request, { ...limits, protocol }));
    }
    return target.fetch(request);
  };
  return {
    request(incoming, outgoing) {
      respond(target, incoming, outgoing).catch((error) => {
        outgoing.destroy();
        logError(error);
      });
    },
    upgrade(incoming, socket, head) {
      try {
        takeOver(
          incoming.readableDidRead ? refuseReadBody : fetchWithUpgrade,
          incoming,
          socket,
          head,
        );
      } catch (error) {
        socket.destroy();
        logError(error);
      }
    },
  };
}

async function respond(
  target: FetchTarget,
  incoming: IncomingMessage,
  outgoing: ServerResponse,
): Promise<void> {
  const disconnect = new AbortController();
  const wasRead = incoming.readableDidRead;
  const request = toRequest(incoming, disconnect.signal);
  if (request === null) return void outgoing.writeHead(400).end("Bad request\n");
  const address = canonicalAddress(incoming.socket.remoteAddress ?? "");
  setRemote(request, { address, certificateName: "" });
  outgoing.once("close", () => {
    // Naming the request keeps it alive: in Node.js its signal stops working once it is collected.
    if (!outgoing.writableFinished && !request.signal.aborted) disconnect.abort();
  });
  const { status, headers, body } = await (wasRead ? refuseReadBody() : target.fetch(request));
  outgoing.writeHead(status, Object.fromEntries(headers));
  if (body === null || request.method === "HEAD") await body?.cancel();
  else await writeBody(body, outgoing, disconnect.signal);
  outgoing.end();
}

/** Safety: a body that was read appears empty, and an empty transaction succeeds. */
function refuseReadBody(): Promise<Response> {
  const body = { error: BODY_WAS_READ, message: BODY_WAS_READ, code: 13 };
  return Promise.resolve(Response.json(body, { status: 500 }));
}

/** Returns null if the method, the host or a header is not valid for a `Request`. */
function toRequest(incoming: IncomingMessage, signal: AbortSignal): Request | null {
  const { method = "GET", url = "/", socket } = incoming;
  const host = incoming.headers.host ?? "localhost";
  if (!url.startsWith("/") || /[/?#@\\]/.test(host)) return null;
  const scheme = "encrypted" in socket && socket.encrypted ? "https" : "http";
  const body = method === "GET" || method === "HEAD" ? null : bodyOf(incoming);
  const init = { method, headers: headersOf(incoming), body, signal, duplex: "half" };
  try {
    return new Request(`${scheme}://${host}${url}`, init);
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/**
 * Why not `Readable.toWeb`: cancelling that stream closes the socket before the response is sent.
 */
function bodyOf(incoming: IncomingMessage): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Uint8Array> = incoming.iterator({ destroyOnReturn: false });
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done) controller.close();
        else controller.enqueue(new Uint8Array(value));
      },
      // The rest is discarded. This is not awaited, because a pending read may never finish.
      cancel: () => void chunks.return!().then(() => incoming.resume(), logError),
    },
    { highWaterMark: 0 },
  );
}

/** Writes with backpressure. A disconnect cancels the body, which ends a watch. */
async function writeBody(
  body: ReadableStream<Uint8Array>,
  outgoing: ServerResponse,
  disconnect: AbortSignal,
): Promise<void> {
  outgoing.flushHeaders();
  const sink = new WritableStream<Uint8Array>({
    async write(chunk) {
      if (outgoing.write(chunk) || disconnect.aborted) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      outgoing.on("drain", resolve).on("close", resolve);
      await promise;
      outgoing.off("drain", resolve).off("close", resolve);
    },
  });
  try {
    await body.pipeTo(sink, { signal: disconnect });
  } catch (error) {
    if (!disconnect.aborted) throw error;
  }
}

/**
 * Serves the one request of a connection that `node:http` has let go. It need not be a WebSocket:
 * Java's HTTP client, for one, offers `Upgrade: h2c` on ordinary requests.
 */
function takeOver(
  handler: (request: Request) => Promise<Response>,
  incoming: IncomingMessage,
  stream: Duplex,
  head: Uint8Array,
): void {
  const { socket, preread } = restoreConnection(incoming, stream, head);
  const options = { clock: PLATFORM_CLOCK, handler, onError: logError };
  const connection = new Http1Connection(socket, preread, options);
  // Safety: a second request on this connection would bypass the application's own routing.
  connection.leave();
  const checks = PLATFORM_CLOCK.every(CHECK_MS, () => connection.check(PLATFORM_CLOCK.nowMs()));
  connection.closed.then(() => checks.stop());
  connection.serve();
}
