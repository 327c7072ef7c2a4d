/**
 * Audit logging for services whose calls do not pass through a `Guard`: those of a read replica.
 */
import { remoteOf } from "../base/remote.ts";
import { GrpcCode, RpcError } from "../base/rpc_error.ts";
import { DATABASES_PATH } from "../proto/database.ts";
import type { FeedRequest, FeedResponse } from "../proto/feed.ts";
import type { WatchRequest, WatchResponse } from "../proto/watch.ts";
import type { Auditor } from "./audit.ts";
import { ANONYMOUS_CONTEXT, type CallContext } from "./call_context.ts";
import type { BidiStream, Served } from "./contract.ts";
import { rpcError } from "./errors.ts";
import { auditCall, auditStream } from "./auth/guard.ts";
import { ForwardingStream } from "./forwarding_stream.ts";
import type { HttpServiceSet } from "./served_api.ts";

/** Requests of one stream that may queue behind a pending one. */
const WAITING_MAX = 10_000;

/** Reports every call to `auditor`, in the same format as a member. */
export function auditedBackend(services: HttpServiceSet, auditor: Auditor): HttpServiceSet {
  const route = async (path: string, request: Request) => {
    const context = { ...ANONYMOUS_CONTEXT, remote: remoteOf(request) };
    const response = await services.kvConnect.route(path, request);
    const [name, , method] = path.slice(DATABASES_PATH.length).split("/");
    const code = [401, 403].includes(response.status)
      ? GrpcCode.PERMISSION_DENIED
      : GrpcCode.UNKNOWN;
    const error = response.ok ? undefined : new RpcError(code, await response.clone().text());
    auditor.record(`Database/${method || "open"}`, "", { name }, context, error);
    return response;
  };
  const served = services.served.map((one) => audited(one, auditor));
  return { ...services, served, kvConnect: { route } };
}

function audited(one: Served, auditor: Auditor): Served {
  const { name } = one.rpc;
  switch (one.shape) {
    case "serverStream":
      return { ...one, serve: auditStream(auditor, name, one.serve) };
    case "bidiStream":
      return {
        ...one,
        serve(context: CallContext) {
          const user = auditor.nameOf(context.caller);
          const record: RecordCall = (request, error) =>
            auditor.record(name, user, request, context, error);
          return new AuditedStream(one.serve(context), record);
        },
      };
    default:
      return { ...one, serve: auditCall(auditor, name, one.serve) };
  }
}

type RecordCall = (request: object, error?: RpcError) => void;
type Opening = Partial<WatchRequest & FeedRequest>;
type Opened = Partial<WatchResponse & FeedResponse>;

/**
 * Reports each watch or feed once it is accepted or rejected. Requests are sent one at a time:
 * otherwise a local response could overtake one from the cluster and be logged for the wrong
 * request.
 */
class AuditedStream extends ForwardingStream<Opening, Opened> {
  readonly #record: RecordCall;
  readonly #waiting: Opening[] = [];
  #pending: object | undefined;

  constructor(inner: BidiStream<Opening, Opened>, record: RecordCall) {
    super(inner);
    this.#record = record;
  }

  override send(request: Opening): void {
    if (this.#waiting.push(request) > WAITING_MAX) throw rpcError("too many requests");
    this.#sendWaiting();
  }

  override take(): Opened | null {
    const response = super.take();
    if (this.#pending !== undefined && (response?.created || response?.opened)) {
      // A rejected watch carries its error in Go's format.
      const reason = response.cancelReason?.replace(/^rpc error: .*? desc = /, "");
      this.#recordPending(reason ? new RpcError(GrpcCode.UNKNOWN, reason) : null);
      this.#sendWaiting();
    }
    return response;
  }

  override end(failure?: RpcError | null): void {
    super.end(failure);
    this.#recordPending(this.failure);
  }

  #recordPending(error: RpcError | null): void {
    if (this.#pending !== undefined) this.#record(this.#pending, error ?? undefined);
    this.#pending = undefined;
  }

  #sendWaiting(): void {
    for (let request; this.#pending === undefined && (request = this.#waiting.shift());) {
      this.#pending = request.createRequest ?? request.openRequest;
      super.send(request);
    }
  }
}
