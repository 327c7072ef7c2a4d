/** Finds out over the JSON API which cluster a server belongs to. */
import { ResponseHeader } from "../../proto/header.ts";
import { fromJson } from "../../proto/json.ts";
import { errorOf, type HttpResult, isFromStore, resultOf, tryResultOf } from "./json_response.ts";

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

/** Sends one probe to a server. */
type SendProbe = (probe: ClusterProbe) => Promise<HttpResult>;

/**
 * Returns a server's cluster ID, or "hidden" if a gateway forwards none of the requests for it, or
 * else the server's first response.
 * @throws {KvorumError} if the server is unavailable, or its gateway serves a page instead
 */
export async function requestClusterId(send: SendProbe): Promise<ProbeOutcome> {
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

/**
 * Like {@linkcode requestClusterId}, for a gateway that has responded with 5xx or its own page. It
 * may do so only for the paths that it does not forward, so any probe may then show the ID. All are
 * sent together, because a gateway whose server is down can take seconds for each.
 *
 * The caller must cancel the probes that are still in flight afterwards.
 * @param ownId The client's cluster. Safety: past a failed probe, no other ID counts, because the
 * client could take it for a restore.
 */
export async function requestClusterIdAtOnce(
  send: SendProbe,
  ownId: bigint,
): Promise<ProbeOutcome> {
  const sent = new Map(PROBES.map((probe) => [probe, send(probe)]));
  const shownId = Promise.any([...sent].map(async ([{ path }, response]) => {
    const isOwn = clusterIdOf(resultOf(await response, path, false)) === ownId;
    return isOwn ? ownId : Promise.reject(new Error("The response is not the client's cluster's"));
  })).catch((error) => {
    // All probes have failed, and `requestClusterId` reports the first failure.
    if (error instanceof AggregateError) return null;
    throw error;
  });
  const [first] = PROBES;
  const clusterId = isGatewayFailure(await sent.get(first)!, first.path) ? await shownId : null;
  return clusterId ?? await requestClusterId((probe) => sent.get(probe)!);
}

/** Whether a gateway has responded to a probe with 5xx or its own page. */
export function isGatewayFailure(response: HttpResult, path: string): boolean {
  if (response.status === 200) return tryResultOf(response, path) === null;
  return response.status >= 500 && !isFromStore(errorOf(response, false));
}

function isNotForwarded(response: HttpResult): boolean {
  if (!NOT_FORWARDED.includes(response.status)) return false;
  const error = errorOf(response, false);
  return !isFromStore(error) || error.code === "UNIMPLEMENTED";
}
