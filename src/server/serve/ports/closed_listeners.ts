/**
 * Keeps clients from the exposed listeners of a server while authentication is disabled, unless the
 * operator has set `--allow-unauthenticated`. It applies the library's rule to gRPC too.
 */
import {
  type AuthStatus,
  requireAuthentication,
  STATUS_UNKNOWN,
} from "../../../api/auth/closed_access.ts";
import type { GrpcLookup } from "../../../api/grpc/handlers.ts";
import { HEALTH_HANDLERS } from "../../../api/grpc/health.ts";
import type { NamedChecks } from "../../../api/probes.ts";
import { pathOf } from "../../../api/request_url.ts";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import { GrpcCode, RpcError } from "../../../base/rpc_error.ts";
import * as ChannelCode from "../../../proto/multiplex/channel_code.ts";
import type { Logger } from "../monitoring/log.ts";
import type { ListenerHandlers } from "./listener_handlers.ts";
import { closeSocket, isClientSocket } from "./starting.ts";

/** Each refusal fits the 123 bytes of a WebSocket's close reason. */
const REFUSAL =
  "kvorum: authentication is disabled; restart the server with --auth-root-password-file or " +
  "--allow-unauthenticated";
/** The refusal of a read replica, which cannot enable authentication itself. */
export const REPLICA_REFUSAL =
  "kvorum: authentication is disabled; give the cluster --auth-root-password-file, or this " +
  "replica --allow-unauthenticated";

const HEALTH_METHODS: ReadonlyMap<string, unknown> = new Map(HEALTH_HANDLERS);

/** The authentication that a server's exposed listeners require. */
export interface ListenerGate {
  readonly status: AuthStatus;
  /** Calls the listener after authentication may have changed. */
  observe(listener: () => void): void;
}

/** The gate of a host of the library, with a refusal that names flags instead of options. */
export function listenerGate(
  host: AuthStatus,
  observe: ListenerGate["observe"],
  refusal: string = REFUSAL,
): ListenerGate {
  const status: AuthStatus = {
    get isEnabled() {
      return host.isEnabled;
    },
    refresh: () => host.refresh(),
    refusal: () => new RpcError(GrpcCode.PERMISSION_DENIED, refusal),
  };
  return { status, observe };
}

/** The check that fails `/readyz` while clients are refused, which stops a rolling upgrade. */
export function accessChecks({ status }: ListenerGate): NamedChecks {
  return { "client_access": () => status.isEnabled ? null : status.refusal().message };
}

/** The same handlers, which serve only probes while authentication is disabled. */
export function behindGate(
  { status }: ListenerGate,
  { grpc, bytes, fetch, probes }: ListenerHandlers,
): ListenerHandlers {
  const refuse = requireAuthentication(status, fetch);
  return {
    grpc: gatedCalls(status, grpc),
    bytes: (head) => status.isEnabled ? bytes(head) : null,
    probes,
    async fetch(request) {
      if (status.isEnabled) return await fetch(request);
      if (isClientSocket(request)) return await admitSocket(status, fetch, request);
      const path = pathOf(request.url);
      return await (probes(path, request) ?? refuse(path, request) ?? fetch(request));
    },
  };
}

function gatedCalls(status: AuthStatus, grpc: GrpcLookup): GrpcLookup {
  return (path) => {
    const handler = grpc(path);
    if (status.isEnabled || handler === null || HEALTH_METHODS.has(path)) return handler;
    return handler.kind === "unary"
      ? {
        kind: "unary",
        handle: (bytes, call) => admit(status).then(() => handler.handle(bytes, call)),
      }
      : { kind: "stream", handle: (call) => admit(status).then(() => handler.handle(call)) };
  };
}

/** A rejected upgrade carries no reason, so a refused WebSocket is accepted and then closed. */
async function admitSocket(
  status: AuthStatus,
  fetch: FetchHandler,
  request: Request,
): Promise<Response> {
  try {
    await admit(status);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const isRefused = error.code === GrpcCode.PERMISSION_DENIED;
    const code = isRefused ? ChannelCode.Forbidden : ChannelCode.Unavailable;
    return closeSocket(request, code, error.message);
  }
  return await fetch(request);
}

/**
 * Waits for the current status, because another server may have just enabled authentication.
 * @throws {RpcError} unless it is enabled
 */
async function admit(status: AuthStatus): Promise<void> {
  const isKnown = await status.refresh();
  if (status.isEnabled) return;
  throw isKnown ? status.refusal() : new RpcError(GrpcCode.UNAVAILABLE, STATUS_UNKNOWN);
}

/**
 * Logs that these URLs refuse clients: now, and whenever authentication is disabled again.
 * @param isKnown False if the status is first known at its next change, as on a read replica.
 */
export function logRefusals(
  { status, observe }: ListenerGate,
  urls: readonly string[],
  logger: Logger,
  isKnown = true,
): void {
  let wasEnabled = true;
  const check = () => {
    if (wasEnabled && !status.isEnabled) {
      const fields = { urls: urls.join(), error: status.refusal().message };
      logger.log("error", "server/auth", "refusing clients", fields);
    }
    wasEnabled = status.isEnabled;
  };
  observe(check);
  if (isKnown) check();
}
