/**
 * Lets Node.js exit although a server never confirms the close of a WebSocket. Node's `WebSocket`
 * waits for that without a timeout, and reveals its TCP socket only on a diagnostics channel.
 */

interface TcpSocket {
  readonly alpnProtocol?: unknown;
  unref(): void;
  once(event: "close", listener: () => void): void;
}

/** A message of the channel. */
interface SentHeaders {
  readonly request: { readonly origin: unknown; readonly path: string; readonly upgrade: unknown };
  readonly socket: TcpSocket;
}

interface Globals {
  readonly process?: {
    getBuiltinModule?(name: string): {
      subscribe(channel: string, listener: (message: SentHeaders) => void): void;
    } | undefined;
  };
}

/**
 * For each URL, how many WebSockets are in use, and the TCP sockets of those and of closed ones.
 */
const usesByUrl = new Map<string, { count: number; readonly sockets: Set<TcpSocket> }>();
let isSubscribed = false;

/**
 * Call it in the turn that opens a WebSocket, and call the result when that is no longer in use.
 * The channel does not say which WebSocket owns a socket, so those of one URL are released
 * together.
 * @param httpUrl The WebSocket's URL, with the scheme `http` or `https`.
 */
export function holdProcessFor(httpUrl: string): () => void {
  if (!globalThis.navigator?.userAgent?.startsWith("Node.js")) return () => {};
  if (!isSubscribed) {
    (globalThis as Globals).process?.getBuiltinModule?.("node:diagnostics_channel")
      ?.subscribe("undici:client:sendHeaders", onSentHeaders);
    isSubscribed = true;
  }
  const uses = usesByUrl.get(httpUrl) ?? { count: 0, sockets: new Set() };
  usesByUrl.set(httpUrl, uses);
  uses.count++;
  let isHeld = true;
  return () => {
    if (!isHeld) return;
    isHeld = false;
    if (--uses.count > 0) return;
    usesByUrl.delete(httpUrl);
    for (const socket of uses.sockets) socket.unref();
  };
}

function onSentHeaders({ request, socket }: SentHeaders): void {
  // With HTTP/2, other requests share the socket.
  if (request.upgrade !== "websocket" || socket.alpnProtocol === "h2") return;
  const sockets = usesByUrl.get(`${request.origin}${request.path}`)?.sockets;
  if (sockets === undefined) return;
  sockets.add(socket);
  socket.once("close", () => sockets.delete(socket));
}
