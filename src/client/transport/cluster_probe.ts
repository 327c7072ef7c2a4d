/** Finds out over the JSON API which cluster a server belongs to. */
import { ResponseHeader } from "../../proto/header.ts";
import { fromJson } from "../../proto/json.ts";
import { errorOf, type HttpResult, isFromStore, resultOf } from "./json_response.ts";

/** A request that changes nothing, and whose response has a header. */
export interface ClusterProbe {
  readonly path: string;
  readonly body: string;
  /** Whether to send it without a token, which the server might reject. */
  readonly isAnonymous?: boolean;
}

/** The result of {@linkcode requestClusterId}. */
export type ProbeOutcome = bigint | "hidden" | HttpResult;

/** No single request is open to every caller on every server, so the client tries them in turn. */
const PROBES: readonly ClusterProbe[] = [
  // Kvorum serves it to every user, also without a quorum.
  { path: "/v3/maintenance/status", body: "{}" },
  // Kvorum serves it without a login.
  { path: "/v3/auth/status", body: "{}", isAnonymous: true },
  // Some releases of etcd reserve both for root.
  { path: "/v3/cluster/member/list", body: "{}" },
  // A gateway may forward only the calls for keys.
  { path: "/v3/kv/range", body: '{"key":"AA==","serializable":true,"count_only":true}' },
];

/** The statuses with which a gateway refuses a path that it does not forward. */
const NOT_FORWARDED = [400, 401, 403, 404, 405];

/** The cluster ID in a JSON response, or zero if it has none. */
export function clusterIdOf({ header }: { readonly header?: object }): bigint {
  return header ? fromJson(ResponseHeader, header).clusterId : 0n;
}

/**
 * Returns a server's cluster ID, or "hidden" if a gateway forwards none of the requests for it, or
 * else the server's first response.
 * @throws {KvorumError} if the server is unavailable
 */
export async function requestClusterId(
  send: (probe: ClusterProbe) => Promise<HttpResult>,
): Promise<ProbeOutcome> {
  const responses: HttpResult[] = [];
  for (const probe of PROBES) {
    const response = await send(probe);
    responses.push(response);
    if (response.status === 200) {
      const clusterId = clusterIdOf(resultOf(response, probe.path, false));
      if (clusterId !== 0n) return clusterId;
    } else if (response.status >= 500) {
      const error = errorOf(response, false);
      if (error.retryable) throw error;
    }
  }
  return responses.every(isNotForwarded) ? "hidden" : responses[0];
}

function isNotForwarded(response: HttpResult): boolean {
  if (!NOT_FORWARDED.includes(response.status)) return false;
  const error = errorOf(response, false);
  return !isFromStore(error) || error.code === "UNIMPLEMENTED";
}
