/**
 * Refuses a request that is meant for another cluster. A client names its cluster if a gateway
 * keeps it from requesting the server's cluster ID before a write.
 */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { CLUSTER_ID_PARAMETER, OWN_CLUSTER_FIELD } from "../../proto/request_identity.ts";
import { invalidRequest } from "../errors.ts";
import { queryOf } from "../request_url.ts";
import type { HttpServiceSet } from "../served_api.ts";
import { errorResponse } from "./responses.ts";

/**
 * Returns the refusal, or null if the server may execute the request.
 * @throws {RpcError} if the request's cluster ID is malformed
 */
export function refuseOtherCluster({ url }: Request, api: HttpServiceSet): Response | null {
  const text = url.includes("?") ? queryOf(url).get(CLUSTER_ID_PARAMETER) : null;
  if (text === null) return null;
  if (!/^[1-9]\d{0,19}$/.test(text)) throw invalidRequest(`malformed ${CLUSTER_ID_PARAMETER}`);
  const ownId = api.upstreamClusterId?.() || api.host.clusterId;
  if (ownId === 0n || ownId === BigInt(text)) return null;
  // Why not UNAVAILABLE: a gateway may replace a 503 with its own page, or avoid the server.
  const message = "kvorum: the request names another cluster";
  const error = new RpcError(GrpcCode.FAILED_PRECONDITION, message);
  return errorResponse(error, { [OWN_CLUSTER_FIELD]: String(ownId) });
}
