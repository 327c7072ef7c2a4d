/**
 * A browser replica's client connects to a worker, so it stays connected while the page is offline.
 * A user interface needs the state of the worker's connection to the cluster, so the replica
 * records that state here.
 */
import type { KvorumError } from "./errors.ts";
import {
  type ConnectionState,
  type ConnectionStatus,
  REFUSAL_EVENT,
} from "./transport/connection_status.ts";

/**
 * The event that `client.status` dispatches when the worker's connection to the cluster changes.
 */
export const UPSTREAM_EVENT = "upstream";

const states = /* @__PURE__ */ new WeakMap<ConnectionStatus, ConnectionState>();

/**
 * Records the state of the worker's connection to the cluster.
 * @param refusal The error with which the cluster rejected the current user's worker.
 */
export function setUpstream(
  status: ConnectionStatus,
  state: ConnectionState,
  refusal?: KvorumError,
): void {
  const hasStateChanged = states.get(status) !== state;
  states.set(status, state);
  // Each retry fails with a new error object, which would make components render again.
  if (status.refusal?.message !== refusal?.message) {
    status.setRefusal(refusal);
    status.dispatchEvent(new Event(REFUSAL_EVENT));
  }
  if (hasStateChanged) status.dispatchEvent(new Event(UPSTREAM_EVENT));
}

/** Returns the state of the worker's connection, or undefined for a directly connected client. */
export function upstreamStateOf(status: ConnectionStatus): ConnectionState | undefined {
  return states.get(status);
}
