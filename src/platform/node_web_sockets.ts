/**
 * Opens the WebSockets of clients and members, and works around two habits of Node.js:
 *
 * - It waits without a timeout for a server to confirm a close, which keeps the process alive. It
 *   reveals the TCP socket only on diagnostics channels. Bun waits for half a minute, and Deno
 *   offers no way to end its wait.
 * - It puts all WebSockets to a server on one HTTP/2 connection, even a dead one.
 */
import { http1Dispatcher } from "./node_dispatcher.ts";

/** A released socket is destroyed once it has sent nothing for this long. */
const LINGER_MS = 2_000;

interface TcpSocket {
  readonly alpnProtocol?: unknown;
  unref(): void;
  setTimeout(idleMs: number, onIdle: () => void): void;
  destroy(): void;
}

/** A message of the channels. Only that of sent headers has a socket. */
interface Message {
  readonly request: { readonly upgrade: unknown };
  readonly socket: TcpSocket;
}

interface Channels {
  subscribe(channel: string, listener: (message: Message) => void): void;
}

interface Globals {
  readonly process?: { getBuiltinModule?(name: string): Channels | undefined };
}

/** A WebSocket, and the function to call when it is no longer in use. */
export interface ReleasableSocket {
  readonly socket: WebSocket;
  readonly release: () => void;
}

/** The TCP socket of each upgrade request that `openReleasable` has seen, once it has one. */
const tcpSockets = /* @__PURE__ */ new WeakMap<object, TcpSocket | null>();
/** The upgrade requests of the running call of `openReleasable`. */
let created: object[] | null = null;
let isSubscribed = false;

/**
 * Opens a WebSocket that keeps no process alive after its release. Node creates the upgrade request
 * within the constructor, which tells it from those of other code. Without that, nothing happens.
 */
export function openReleasable(url: string, protocols?: string[]): ReleasableSocket {
  // The program may still use a socket that its wrapper of the class has seen.
  if (Object.getPrototypeOf(WebSocket) !== EventTarget) {
    return { socket: new WebSocket(url, protocols), release() {} };
  }
  if ("terminate" in WebSocket.prototype) {
    const socket = new WebSocket(url, protocols);
    return { socket, release: () => terminateWhenStuck(socket) };
  }
  if (!isSubscribed && globalThis.navigator?.userAgent?.startsWith("Node.js")) {
    subscribe("undici:request:create", onCreated);
    subscribe("undici:client:sendHeaders", onSentHeaders);
    isSubscribed = true;
  }
  const requests: object[] = [];
  function release(): void {
    for (const request of requests) {
      const socket = tcpSockets.get(request);
      if (!socket) continue;
      tcpSockets.delete(request);
      socket.unref();
      // An unfinished write keeps the process alive all the same. This timer does not.
      socket.setTimeout(LINGER_MS, () => socket.destroy());
    }
  }
  function track<T>(request: () => T): T {
    created = requests;
    try {
      return request();
    } finally {
      created = null;
    }
  }
  const dispatcher = url.startsWith("wss:") ? http1Dispatcher(track) : null;
  // Only Node.js gets the object, which it accepts in place of the protocols.
  const init = dispatcher === null ? protocols : { protocols, dispatcher } as unknown as string[];
  return { socket: track(() => new WebSocket(url, init)), release };
}

/** Ends a WebSocket of Bun once it has sent nothing for a while. */
function terminateWhenStuck(socket: WebSocket): void {
  const { readyState, bufferedAmount } = socket;
  if (readyState === WebSocket.CLOSED) return;
  const timer = setTimeout(() => {
    if (socket.bufferedAmount < bufferedAmount) terminateWhenStuck(socket);
    else (socket as unknown as { terminate(): void }).terminate();
  }, LINGER_MS);
  (timer as unknown as { unref(): void }).unref();
}

function subscribe(channel: string, listener: (message: Message) => void): void {
  (globalThis as Globals).process?.getBuiltinModule?.("node:diagnostics_channel")
    ?.subscribe(channel, listener);
}

function onCreated({ request }: Message): void {
  if (created === null || request.upgrade !== "websocket") return;
  created.push(request);
  tcpSockets.set(request, null);
}

function onSentHeaders({ request, socket }: Message): void {
  // With HTTP/2, other requests share the socket.
  if (tcpSockets.has(request) && socket.alpnProtocol !== "h2") tcpSockets.set(request, socket);
}
