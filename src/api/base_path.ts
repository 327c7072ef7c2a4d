/**
 * Serves a handler below a path. Deno upgrades only the request object that it created, so a
 * handler cannot be given a copy with a shorter URL. Instead, a map records each request's base
 * path.
 */
import { TEXT_HEADERS } from "./gateway/not_found.ts";
import { pathOf } from "./request_url.ts";

const basePaths = /* @__PURE__ */ new WeakMap<Request, string>();

/**
 * Validates the option `basePath`.
 * @returns the path as it appears in a request's URL, without a final slash
 * @throws {TypeError} if it is not a path from the root
 */
export function checkBasePath(basePath: string = ""): string {
  if (typeof basePath !== "string" || !/^(\/[^/\\?#*]+)*\/?$/.test(basePath)) {
    throw new TypeError(`Invalid option basePath: must be a path such as /kv, got "${basePath}"`);
  }
  return new URL(`http://host${basePath}`).pathname.replace(/\/$/, "");
}

/** Passes the requests below `basePath` to `handler`, and responds to all others with 404. */
export function withBasePath(
  basePath: string | undefined,
  handler: (request: Request) => Promise<Response>,
): (request: Request) => Promise<Response> {
  const base = checkBasePath(basePath);
  if (base === "") return handler;
  return (request) => {
    if (`${pathOf(request.url)}/`.startsWith(`${base}/`)) {
      basePaths.set(request, base);
      return handler(request);
    }
    const text = `kvorum: this path is not below basePath ${base}; ` +
      "a router must pass the request on unchanged\n";
    return Promise.resolve(new Response(text, { status: 404, headers: TEXT_HEADERS }));
  };
}

/** The base path of the handler that serves a request, or "" for the root. */
export function basePathOf(request: Request): string {
  return basePaths.get(request) ?? "";
}

/** The path of a request below its handler's base path. */
export function routeOf(request: Request): string {
  return pathOf(request.url).slice(basePathOf(request).length) || "/";
}
