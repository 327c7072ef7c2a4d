import { remoteOf } from "../../base/remote.ts";
import { GrpcCode } from "../../base/rpc_error.ts";
import { httpStatus } from "../gateway/status.ts";
import type { BytesLookup } from "../cors/origin_guard.ts";
import type { HttpServiceSet } from "../served_api.ts";
import type { CallMeter, EndCall } from "./metered_calls.ts";

/** The metric label of each method. Safety: a label never comes from the request's path. */
const METHODS = { snapshot_read: "SnapshotRead", atomic_write: "AtomicWrite", watch: "Watch" };

/**
 * Records the count and duration of KV Connect requests, under the service label `kvconnect`. A
 * watch is timed only until its first response.
 */
export class KvConnectMeter {
  readonly #starters: ReadonlyMap<string, (address: string) => EndCall>;

  constructor(meter: CallMeter) {
    const methods = Object.entries({ ...METHODS, "": "Open" });
    this.#starters = new Map(
      methods.map(([key, name]) => [key, meter.unary(`/kvconnect/${name}`)]),
    );
  }

  /** Meters requests that arrive through `fetch`. */
  routes(kvConnect: HttpServiceSet["kvConnect"]): HttpServiceSet["kvConnect"] {
    return {
      route: async (path, request) => {
        const end = this.#start(path, remoteOf(request).address);
        let status = 500;
        try {
          const response = await kvConnect.route(path, request);
          status = response.status;
          return response;
        } finally {
          end(codeOf(status));
        }
      },
    };
  }

  /** Meters requests that take the faster HTTP/2 path. */
  bytes(lookup: BytesLookup): BytesLookup {
    return (head) => {
      const handler = lookup(head);
      return handler && (async (body, head) => {
        const end = this.#start(head.path, "");
        const response = await handler(body, head);
        end(codeOf(Number(response.fields[0].value)));
        return response;
      });
    };
  }

  #start(path: string, address: string): EndCall {
    const method = path.slice(path.lastIndexOf("/") + 1);
    return (this.#starters.get(method) ?? this.#starters.get("")!)(address);
  }
}

function codeOf(status: number): GrpcCode {
  if (status < 400) return GrpcCode.OK;
  return Object.values(GrpcCode).find((code) => httpStatus(code) === status) ??
    (status < 500 ? GrpcCode.INVALID_ARGUMENT : GrpcCode.UNKNOWN);
}
