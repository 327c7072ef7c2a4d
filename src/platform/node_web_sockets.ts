/**
 * Lets Node.js exit although a server never confirms the close of a WebSocket. Node's `WebSocket`
 * waits for that without a timeout, and reveals its TCP socket only on diagnostics channels.
 */

interface TcpSocket {
  readonly alpnProtocol?: unknown;
  unref(): void;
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
export function openReleasable(url: string): ReleasableSocket {
  // The program may still use a socket that its wrapper of the class has seen.
  if (Object.getPrototypeOf(WebSocket) !== EventTarget) {
    return { socket: new WebSocket(url), release() {} };
  }
  if (!isSubscribed && globalThis.navigator?.userAgent?.startsWith("Node.js")) {
    subscribe("undici:request:create", onCreated);
    subscribe("undici:client:sendHeaders", onSentHeaders);
    isSubscribed = true;
  }
  const requests: object[] = [];
  function release(): void {
    for (const request of requests) tcpSockets.get(request)?.unref();
  }
  created = requests;
  try {
    return { socket: new WebSocket(url), release };
  } finally {
    created = null;
  }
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
