/**
 * A browser replica's client is connected to a worker, also while the page is offline. The replica
 * records the state of the worker's own connection here, which is the one that a user cares about.
 */
import type { ConnectionState, ConnectionStatus } from "../transport/connection_status.ts";

/** The event that a status dispatches when its upstream state changes. */
export const UPSTREAM_EVENT = "upstream";

const states = /* @__PURE__ */ new WeakMap<ConnectionStatus, ConnectionState>();

/** Records the state of the worker's connection to the cluster. */
export function setUpstreamState(status: ConnectionStatus, state: ConnectionState): void {
  if (states.get(status) === state) return;
  states.set(status, state);
  status.dispatchEvent(new Event(UPSTREAM_EVENT));
}

/** Returns the state of the worker's connection, or undefined for a directly connected client. */
export function upstreamStateOf(status: ConnectionStatus): ConnectionState | undefined {
  return states.get(status);
}
