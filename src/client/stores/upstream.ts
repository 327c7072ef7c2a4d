/**
 * A browser replica's client is connected to a worker, also while the page is offline. The replica
 * records the state of the worker's own connection here, which is the one that a user cares about.
 */
import type { ConnectionState, ConnectionStatus } from "../transport/connection_status.ts";

/** The event that a status dispatches when its upstream state changes. */
export const UPSTREAM_EVENT = "upstream";

/** The worker's connection to the cluster. */
export interface Upstream {
  readonly state: ConnectionState;
  /** Why the cluster does not let a worker open for the current user, or null. */
  readonly refusal: Error | null;
}

const upstreams = /* @__PURE__ */ new WeakMap<ConnectionStatus, Upstream>();

/** Records the state of the worker's connection to the cluster. */
export function setUpstream(status: ConnectionStatus, upstream: Upstream): void {
  const last = upstreams.get(status);
  if (last?.state === upstream.state && last.refusal?.message === upstream.refusal?.message) return;
  upstreams.set(status, upstream);
  status.dispatchEvent(new Event(UPSTREAM_EVENT));
}

/** Returns the worker's connection, or undefined for a directly connected client. */
export function upstreamOf(status: ConnectionStatus): Upstream | undefined {
  return upstreams.get(status);
}
