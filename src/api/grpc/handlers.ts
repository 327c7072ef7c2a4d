/**
 * etcd's services over gRPC. This file maps method names to handlers, which `shapes.ts` implements
 * on top of `net/http2/grpc/`.
 */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import type { GrpcHandler } from "../../net/http2/grpc/handler.ts";
import type { Served } from "../contract.ts";
import { type OnInternalError, reported } from "../errors.ts";
import { GrpcMetrics, type MethodMeter } from "../metrics/grpc_metrics.ts";
import { Metrics } from "../metrics/metric.ts";
import type { ServedApi } from "../served_api.ts";
import {
  endOf,
  serveBidiStream,
  serveServerStream,
  serveUnaryStream,
  unaryHandler,
} from "./shapes.ts";
import { HEALTH_HANDLERS } from "./health.ts";
import { MessageWriter } from "./message_writer.ts";

/**
 * Finds the handler of a full method name such as `/etcdserverpb.KV/Range`. Returns `null` for an
 * unknown method of a known service.
 */
export type GrpcLookup = (path: string) => GrpcHandler | null;

/** Options of {@linkcode createGrpcHandlers}. */
interface GrpcOptions {
  readonly services: ServedApi;
  /** Receives the counts of calls and messages. */
  readonly metrics?: Metrics;
  /** Receives unexpected errors. The client sees only "internal error". */
  readonly onInternalError?: OnInternalError;
}

/** Creates the handlers of all methods of the services. */
export function createGrpcHandlers(options: GrpcOptions): GrpcLookup {
  const { services, metrics = new Metrics(), onInternalError = () => {} } = options;
  const counts = new GrpcMetrics(metrics);
  const writer = new MessageWriter(services.slices);
  const handlers = new Map<string, GrpcHandler>(HEALTH_HANDLERS);
  for (const served of services.served) {
    const { name } = served.rpc;
    const meter = counts.meterOf(name, served.shape);
    handlers.set(
      name,
      served.shape === "unary"
        ? unaryHandler(served, meter, onInternalError, writer, services.logins)
        : streamHandler(served, meter, onInternalError, writer, services),
    );
  }
  // Null stands for malformed names, which the HTTP/2 layer rejects.
  const known = new Set<string | null>([null]);
  for (const name of handlers.keys()) known.add(serviceOf(name));
  return (path) => handlers.get(path) ?? (known.has(serviceOf(path)) ? null : UNKNOWN_SERVICE);
}

/** The service part of a full method name, or null if the name is malformed. */
function serviceOf(path: string): string | null {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? null : path.slice(1, slash);
}

/** Rejects a call to an unknown service, with grpc-go's text. */
const UNKNOWN_SERVICE: GrpcHandler = {
  kind: "stream",
  handle({ path }) {
    const message = `unknown service ${serviceOf(path)}`;
    return Promise.reject(new RpcError(GrpcCode.UNIMPLEMENTED, message));
  },
};

/** A call that gRPC carries as a stream. */
type ServedStream = Exclude<Served, { readonly shape: "unary" }>;

function streamHandler(
  served: ServedStream,
  meter: MethodMeter,
  onInternalError: OnInternalError,
  writer: MessageWriter,
  services: ServedApi,
): GrpcHandler {
  return {
    kind: "stream",
    async handle(call) {
      meter.started(call);
      try {
        switch (served.shape) {
          case "serverStream":
            await serveServerStream(call, served, writer, meter, services.logins);
            break;
          case "unaryStream":
            await serveUnaryStream(call, served, writer, meter, services);
            break;
          case "bidiStream":
            await serveBidiStream(call, served, writer, meter, services);
        }
        meter.ended(endOf(call));
      } catch (thrown) {
        // A cancelled call cannot send a status.
        if (call.cancelled !== null) return meter.ended(endOf(call));
        const error = reported(thrown, call.path, onInternalError);
        meter.ended(error.code);
        throw error;
      }
    },
  };
}
