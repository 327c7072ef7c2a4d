/** Finds out over the JSON API which cluster a server belongs to. */
import { ResponseHeader } from "../../proto/header.ts";
import { fromJson } from "../../proto/json.ts";
import type { KvorumError } from "../errors.ts";
import { errorOf, type HttpResult, isFromStore, tryResultOf } from "./json_response.ts";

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

/** The statuses with which a gateway refuses a path, or serves its own page there. */
const NOT_FORWARDED = [200, 400, 401, 403, 404, 405];

/** The cluster ID in a JSON response, or zero if it has none. */
export function clusterIdOf({ header }: { readonly header?: object }): bigint {
  return header ? fromJson(ResponseHeader, header).clusterId : 0n;
}

/**
 * Returns a server's cluster ID, or "hidden" if a gateway forwards no request for it that the
 * client may make, or else the response that best explains the failure.
 * @param send Its second argument says that a gateway has reported an outage for an earlier probe.
 * @throws {KvorumError} if the server is unavailable
 */
export async function requestClusterId(
  send: (probe: ClusterProbe, mayBeDown: boolean) => Promise<HttpResult>,
): Promise<ProbeOutcome> {
  let storeResponse: HttpResult | undefined;
  let gatewayResponse: HttpResult | undefined;
  let outage: KvorumError | undefined;
  let hasReachedStore = false;
  for (const probe of PROBES) {
    const response = await send(probe, outage !== undefined);
    const { status } = response;
    const result = tryResultOf(response, probe.path);
    if (result !== null) {
      const clusterId = clusterIdOf(result);
      if (clusterId !== 0n) return clusterId;
      storeResponse ??= response;
      continue;
    }
    const error = errorOf(response, false);
    const isOutage = status >= 500 && error.retryable;
    if (isFromStore(error)) {
      if (isOutage) throw error;
      if (error.code === "PERMISSION_DENIED") hasReachedStore = true;
      else if (error.code !== "UNIMPLEMENTED") storeResponse ??= response;
    } else if (isOutage) {
      // HAProxy also sends 503 for a path without a backend, so a later probe may succeed.
      outage ??= error;
    } else if (!NOT_FORWARDED.includes(status)) gatewayResponse ??= response;
  }
  if (storeResponse === undefined && outage !== undefined && !hasReachedStore) throw outage;
  return storeResponse ?? gatewayResponse ?? "hidden";
}
