/** Keeps a request of Node.js off HTTP/2, whose one connection it would reuse even when dead. */

interface Handler {
  /** Absent if the request comes from undici 6 or 7, whose classes a program may have installed. */
  onResponseError?(response: { readonly rawHeaders?: unknown } | null, error: Failure): void;
}

interface Failure extends Error {
  readonly code?: string;
}

interface Dispatcher {
  dispatch(options: object, handler: Handler): boolean;
}

/** How a server that speaks only HTTP/2 fails a request: it closes, or sends frames or an alert. */
const REFUSAL = /SocketError|Parser|RESET|PROTOCOL/;

/**
 * Returns a value for the option `dispatcher` of `fetch` and `WebSocket` that allows only HTTP/1.1.
 * Returns null where the runtime needs none. The caller must already have touched one of those
 * globals, or `Request`, because Node.js loads undici on demand.
 *
 * It wraps the process's dispatcher, which may hold the program's proxy or certificates.
 *
 * @param onRefused For a request that is safe to repeat, called if the server may lack HTTP/1.1.
 * It must call `repeat`, which sends the request again and allows HTTP/2.
 */
export function http1Dispatcher(onRefused?: (repeat: () => void) => void): object | null {
  if (!globalThis.navigator?.userAgent?.startsWith("Node.js")) return null;
  const current = globalDispatcher(2);
  if (current === undefined) return null;
  const dispatch = (options: object, handler: Handler) => {
    // Only the first interface accepts such a handler. Node.js keeps that one on HTTP/1.1.
    if (!handler.onResponseError) {
      return (globalDispatcher(1) ?? current).dispatch(options, handler);
    }
    const first: Handler = Object.create(handler);
    first.onResponseError = (response, error) => {
      if (onRefused && !response?.rawHeaders && REFUSAL.test(error.name + error.code)) {
        onRefused(() => current.dispatch(options, handler));
      } else handler.onResponseError?.call(first, response, error);
    };
    return current.dispatch({ ...options, allowH2: false }, first);
  };
  return new Proxy(current, {
    get: (_, name) => name === "dispatch" ? dispatch : Reflect.get(current, name),
  });
}

/** The process's dispatcher for a version of undici's interface. */
function globalDispatcher(version: 1 | 2): Dispatcher | undefined {
  return Reflect.get(globalThis, Symbol.for(`undici.globalDispatcher.${version}`));
}
