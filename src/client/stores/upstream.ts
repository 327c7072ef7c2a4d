/**
 * A browser replica's client connects to a worker, so it stays connected while the page is offline.
 * A user interface needs the state of the worker's connection to the cluster, so the replica
 * records that state here.
 */
import type { ConnectionState, ConnectionStatus } from "../transport/connection_status.ts";

/**
 * The event that `client.status` dispatches when the worker's connection to the cluster changes.
 */
export const UPSTREAM_EVENT = "upstream";

/** The worker's connection to the cluster. */
export interface Upstream {
  readonly state: ConnectionState;
  /** The error with which the cluster rejected the current user's worker, or null. */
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
