/** Keeps a request of Node.js off HTTP/2, whose one connection it would reuse even when dead. */

interface Dispatcher {
  dispatch(options: object, handler: object): boolean;
}

interface Globals {
  readonly process?: { readonly versions?: { readonly undici?: string } };
}

/** Node.js 26 has the first release of undici that negotiates HTTP/2 by default. */
const HTTP2_UNDICI = 8;

/**
 * Returns a value for the option `dispatcher` of `fetch` and `WebSocket` that allows only HTTP/1.1.
 * Returns null where the runtime needs none. The caller must already have touched one of those
 * globals, or `Request`, because Node.js loads undici on demand.
 *
 * It wraps the process's dispatcher, which may hold the program's proxy or certificates.
 */
export function http1Dispatcher(): object | null {
  const version = (globalThis as Globals).process?.versions?.undici ?? "0";
  const isNode = globalThis.navigator?.userAgent?.startsWith("Node.js");
  if (!isNode || parseInt(version) < HTTP2_UNDICI) return null;
  const current: Dispatcher | undefined = Reflect.get(
    globalThis,
    Symbol.for("undici.globalDispatcher.2"),
  );
  if (current === undefined) return null;
  const dispatch = (options: object, handler: object) =>
    current.dispatch({ ...options, allowH2: false }, handler);
  return new Proxy(current, {
    get: (_, name) => name === "dispatch" ? dispatch : Reflect.get(current, name),
  });
}
