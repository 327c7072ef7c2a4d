/** Keeps outside clients from a store whose authentication is disabled. */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { CallContext } from "../call_context.ts";
import type { BidiStream, Served } from "../contract.ts";
import { ForwardingStream } from "../forwarding_stream.ts";
import { TEXT_HEADERS } from "../gateway/not_found.ts";
import { errorResponse } from "../gateway/responses.ts";
import type { HttpServiceSet } from "../served_api.ts";
import type { FetchHandler, Route } from "../serving_stack.ts";

/** What a host knows of its store's authentication. */
export interface AuthStatus {
  /** False also while the host does not know. */
  readonly isEnabled: boolean;
  /** Brings `isEnabled` up to date. Resolves with false if the host cannot learn it now. */
  refresh(): Promise<boolean>;
  /** The error for a client while authentication is disabled. */
  refusal(): RpcError;
}

/** Why a host serves no client while `refresh` resolves with false. */
export const STATUS_UNKNOWN = "this server does not know yet whether authentication is enabled";

/**
 * Responds with 403 while authentication is disabled, and with 503 while that is unknown.
 * @param retry Serves a request once authentication has turned out to be enabled.
 */
export function requireAuthentication(status: AuthStatus, retry: FetchHandler): Route {
  return (_path, request) =>
    // Another server may have just enabled it.
    status.isEnabled ? null : status.refresh().then((isKnown) => {
      if (status.isEnabled) return retry(request);
      return isKnown ? errorResponse(status.refusal()) : respondWhileUnknown();
    }, (error) => {
      if (error instanceof RpcError) return errorResponse(error);
      throw error;
    });
}

function respondWhileUnknown(): Response {
  const text = `Not serving: ${STATUS_UNKNOWN}.\n`;
  return new Response(text, { status: 503, headers: { ...TEXT_HEADERS, "retry-after": "1" } });
}

/**
 * Refuses calls, and ends streams, while authentication is disabled.
 *
 * Safety: authentication can be disabled after a request has passed
 * {@linkcode requireAuthentication}. A server that lags learns that while it identifies the caller,
 * and a stream that was opened without a login would gain full access.
 */
export function withoutAnonymousAccess(
  status: AuthStatus,
  services: HttpServiceSet,
): HttpServiceSet {
  return { ...services, served: services.served.map((one) => whileEnabled(status, one)) };
}

function whileEnabled(status: AuthStatus, one: Served): Served {
  const admit = () => {
    if (!status.isEnabled) throw status.refusal();
  };
  switch (one.shape) {
    case "serverStream":
      return {
        ...one,
        async *serve(request: object, context: CallContext) {
          admit();
          for await (const response of one.serve(request, context)) {
            if (!status.isEnabled) throw interruption(status);
            yield response;
          }
        },
      };
    case "bidiStream":
      return {
        ...one,
        serve(context: CallContext) {
          admit();
          return new ClosingStream(one.serve(context), status);
        },
      };
    default:
      return {
        ...one,
        serve: (request, context, encoded) =>
          status.isEnabled
            ? one.serve(request, context, encoded)
            : Promise.reject(status.refusal()),
      };
  }
}

/** A stream that ends in place of its first response with authentication disabled. */
class ClosingStream extends ForwardingStream<object, object> {
  readonly #status: AuthStatus;

  constructor(inner: BidiStream<object, object>, status: AuthStatus) {
    super(inner);
    this.#status = status;
  }

  override take(): object | null {
    if (this.#status.isEnabled) return super.take();
    this.end(interruption(this.#status));
    return null;
  }
}

/** Ends a stream so that its client resumes it, on a server that may still serve that client. */
function interruption(status: AuthStatus): RpcError {
  return new RpcError(GrpcCode.UNAVAILABLE, status.refusal().message);
}

/** The refusal of a store whose authentication is disabled. */
export function disabledError(): RpcError {
  return new RpcError(
    GrpcCode.PERMISSION_DENIED,
    "kvorum: authentication is disabled, so this store serves no requests; pass rootPassword or " +
      "allowUnauthenticated as an option",
  );
}
