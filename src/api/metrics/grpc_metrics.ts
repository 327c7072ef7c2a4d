import { getOrInsert } from "../../base/maps.ts";
import { GrpcCode } from "../../base/rpc_error.ts";
import type { GrpcCall } from "../../net/http2/grpc/handler.ts";
import type { RpcShape } from "../../proto/rpc.ts";
import type { Cell, Counter, Labels, Metrics } from "./metric.ts";

/** The `grpc_type` label of each shape. */
const TYPES: Readonly<Record<RpcShape, string>> = {
  unary: "unary",
  serverStream: "server_stream",
  unaryStream: "bidi_stream",
  bidiStream: "bidi_stream",
};

/** The format of etcd clients' API version. Anything else is counted as "unknown". */
const API_VERSION = /^\d\.\d{1,2}$/;

/** Counts calls and messages, under the names of Go's gRPC middleware. */
export class GrpcMetrics {
  readonly #started: Counter;
  readonly #handled: Counter;
  readonly #received: Counter;
  readonly #sent: Counter;
  readonly #requests: Counter;

  constructor(metrics: Metrics) {
    this.#started = metrics.counter(
      "grpc_server_started_total",
      "Requests and streams started, on any protocol.",
    );
    this.#handled = metrics.counter(
      "grpc_server_handled_total",
      "Requests and streams completed, by status code.",
    );
    this.#received = metrics.counter(
      "grpc_server_msg_received_total",
      "gRPC messages received from clients.",
    );
    this.#sent = metrics.counter("grpc_server_msg_sent_total", "gRPC messages sent to clients.");
    this.#requests = metrics.counter(
      "etcd_server_client_requests_total",
      "Client requests by API version.",
    );
  }

  /** Creates the meter of the method `/service/method`. */
  meterOf(path: string, shape: RpcShape): MethodMeter {
    const labels = methodLabels(path, shape);
    const started = this.#started.cell(labels);
    const received = this.#received.cell(labels);
    const sent = this.#sent.cell(labels);
    const requests = cached((version) =>
      this.#requests.cell({
        client_api_version: version,
        type: shape === "unary" ? "unary" : "stream",
      })
    );
    const handled = cached((code) => this.#handled.cell({ grpc_code: code, ...labels }));
    return {
      started: (call) => {
        started.value++;
        const version = call?.metadata("client-api-version") ?? "";
        requests(API_VERSION.test(version) ? version : "unknown").value++;
      },
      received: () => void received.value++,
      sent: () => void sent.value++,
      ended: (code) => {
        handled(CODE_NAMES[code]).value++;
      },
    };
  }
}

/** The labels of the method `/service/method`. */
export function methodLabels(path: string, shape: RpcShape): Labels {
  const [, service, method] = path.split("/");
  return { grpc_method: method, grpc_service: service, grpc_type: TYPES[shape] };
}

/** Counts the calls of one method. */
export interface MethodMeter {
  started(call?: GrpcCall): void;
  received(): void;
  sent(): void;
  ended(code: GrpcCode): void;
}

/** The codes' names in Go, by number. */
export const CODE_NAMES: readonly string[] = Object.keys(GrpcCode).map((name) => {
  if (name === "OK") return name;
  if (name === "CANCELLED") return "Canceled";
  return name.toLowerCase().replaceAll(/(?:^|_)(.)/g, (_, letter) => letter.toUpperCase());
});

/** Memoizes `make`. */
function cached(make: (key: string) => Cell): (key: string) => Cell {
  const cells = new Map<string, Cell>();
  return (key) => getOrInsert(cells, key, make);
}
