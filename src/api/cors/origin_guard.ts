/**
 * CORS: rejects requests from web origins that `OriginPolicy` does not allow, and adds the CORS
 * headers to the other responses. Ref: the Fetch standard's CORS protocol.
 */
import type { PortHandler } from "../../net/http1/port_handler.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { BytesHandler } from "../../net/http2/bytes_exchange.ts";
import type { GrpcHandler } from "../../net/http2/grpc/handler.ts";
import type { RequestHead } from "../../net/http2/request_head.ts";
import { MULTIPLEX_PATH } from "../../proto/multiplex/numbers.ts";
import type { FetchHandler } from "../serving_stack.ts";
import { errorResponse } from "../gateway/responses.ts";
import type { GrpcLookup } from "../grpc/handlers.ts";
import { routeOf } from "../base_path.ts";
import { requestOrigin } from "./request_origin.ts";
import { OriginPolicy } from "./origin_policy.ts";

/** The error for a denied origin. It is short enough for a WebSocket close reason. */
export const ORIGIN_DENIED = "kvorum: this web origin is not allowed; add it to --cors";

/** The methods and headers that etcd allows, plus those that our client sends. */
const ANY_ORIGIN_HEADERS = /* @__PURE__ */ headersFor("*");

/** Headers that keep other sites from embedding a response as an image, script or frame. */
const SAME_ORIGIN_HEADERS: Readonly<Record<string, string>> = {
  "cross-origin-resource-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

function headersFor(origin: string): Record<string, string> {
  return {
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
    "access-control-allow-origin": origin,
    "access-control-allow-headers":
      "accept, content-type, authorization, last-event-id, grpc-metadata-hasleader, " +
      "kvorum-request-identity",
  };
}

/** Finds the handler of a gRPC call by its method and headers. */
export type PortLookup = (path: string, head: RequestHead) => GrpcHandler | null;

/** Finds a request's fast-path handler, or returns null to use the fetch handler. */
export type BytesLookup = (head: RequestHead) => BytesHandler | null;

/** Creates the response for a denied origin. */
type Refuse = (request: Request) => Response;

/**
 * Passes requests from programs and from allowed origins to `handler`. Every handler on a client
 * port is wrapped in this, so none checks origins.
 */
export function guardPages(
  handler: FetchHandler,
  policy: OriginPolicy,
  refuse: Refuse = rejectOrigin,
): PortHandler {
  return async (request, isSecure) => {
    // Every preflight succeeds, so that the actual request can fail with an error that the page can
    // read.
    if (request.method === "OPTIONS") return new Response(null, { headers: ANY_ORIGIN_HEADERS });
    const page = requestOrigin(request, isSecure);
    if (page === null && !policy.allowsAll) return await handler(request);
    if (page !== null && !policy.allows(page, request.url, isSecure)) {
      return isReachabilityProbe(request) ? new Response(null, { status: 204 }) : refuse(request);
    }
    const response = await handler(request);
    // The runtime owns the headers of an upgrade response.
    if (response.status !== 101) addCorsHeaders(response, request.headers.get("origin"), policy);
    return response;
  };
}

/**
 * Whether a cross-origin request only probes that the server is reachable, as the client does after
 * it abandons a connection. A probe has no `Origin` header, so without this exception even an
 * allowed page would log a 403. Safety: a probe reaches no handler, and the page cannot read the
 * response.
 */
function isReachabilityProbe(request: Request): boolean {
  const { method, headers } = request;
  return method === "HEAD" && routeOf(request) === MULTIPLEX_PATH &&
    headers.get("sec-fetch-mode") === "no-cors" && headers.get("sec-fetch-site") !== "same-origin";
}

/**
 * {@linkcode guardPages} for an application's own web server, where the URL shows whether TLS is in
 * use.
 */
export function guardOrigins(
  handler: FetchHandler,
  allowed: readonly string[] | OriginPolicy,
): FetchHandler {
  const policy = allowed instanceof OriginPolicy ? allowed : new OriginPolicy({ origins: allowed });
  const guarded = guardPages(handler, policy);
  return (request) => guarded(request, request.url.startsWith("https:"));
}

function addCorsHeaders({ headers }: Response, origin: string | null, policy: OriginPolicy): void {
  const corsHeaders = policy.allowsAll
    ? ANY_ORIGIN_HEADERS
    : origin === null
    ? SAME_ORIGIN_HEADERS
    : headersFor(origin);
  for (const [name, value] of Object.entries(corsHeaders)) headers.set(name, value);
  if (!policy.allowsAll) headers.append("vary", "origin");
}

/**
 * A 403 that any page may read. Without CORS headers, a browser would report only "Failed to
 * fetch".
 */
export function rejectOrigin(request: Request): Response {
  const response = routeOf(request).startsWith("/v3")
    ? errorResponse(new RpcError(GrpcCode.PERMISSION_DENIED, ORIGIN_DENIED))
    : new Response(`${ORIGIN_DENIED}\n`, { status: 403 });
  response.headers.set("access-control-allow-origin", "*");
  response.headers.set("x-content-type-options", "nosniff");
  return response;
}

/**
 * The origin check for gRPC. A browser can send a call, although it cannot read the trailers, and a
 * proxy may forward its `Origin`.
 */
export function guardCalls(grpc: GrpcLookup, policy: OriginPolicy): PortLookup {
  return (path, { origin, scheme, authority }) => {
    const isAllowed = origin === "" ||
      policy.allows(origin, `${scheme}://${authority}`, scheme === "https");
    return isAllowed ? grpc(path) : REFUSED;
  };
}

const REFUSED: GrpcHandler = {
  kind: "stream",
  handle: () => Promise.reject(new RpcError(GrpcCode.PERMISSION_DENIED, ORIGIN_DENIED)),
};
