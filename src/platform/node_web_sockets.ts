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

/** This module's WebSockets to one URL. */
interface Uses {
  /** How many are in use. */
  count: number;
  /** How many have not shown a TCP socket yet. Below 0, other code has dialled the URL too. */
  unmatchedCount: number;
  /** The TCP sockets, also those of closed WebSockets. */
  readonly sockets: Set<TcpSocket>;
}

const usesByUrl = new Map<string, Uses>();
let isSubscribed = false;

/**
 * Call it in the turn that opens a WebSocket, and call the result when that is no longer in use.
 * The channel does not say which WebSocket owns a socket, so those of one URL are released
 * together, and not at all if one of them may belong to other code.
 * @param httpUrl The WebSocket's URL, with the scheme `http` or `https`.
 */
export function holdProcessFor(httpUrl: string): () => void {
  if (!globalThis.navigator?.userAgent?.startsWith("Node.js")) return () => {};
  if (!isSubscribed) {
    (globalThis as Globals).process?.getBuiltinModule?.("node:diagnostics_channel")
      ?.subscribe("undici:client:sendHeaders", onSentHeaders);
    isSubscribed = true;
  }
  const uses = usesByUrl.get(httpUrl) ?? { count: 0, unmatchedCount: 0, sockets: new Set() };
  usesByUrl.set(httpUrl, uses);
  uses.count++;
  uses.unmatchedCount++;
  let isHeld = true;
  return () => {
    if (!isHeld) return;
    isHeld = false;
    if (--uses.count > 0) return;
    usesByUrl.delete(httpUrl);
    if (uses.unmatchedCount >= 0) { for (const socket of uses.sockets) socket.unref(); }
  };
}

function onSentHeaders({ request, socket }: SentHeaders): void {
  // With HTTP/2, other requests share the socket.
  if (request.upgrade !== "websocket" || socket.alpnProtocol === "h2") return;
  const uses = usesByUrl.get(`${request.origin}${request.path}`);
  if (uses === undefined) return;
  uses.unmatchedCount--;
  uses.sockets.add(socket);
  socket.once("close", () => uses.sockets.delete(socket));
}
