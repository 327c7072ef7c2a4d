/** A network namespace, in which a test can listen beyond loopback without exposing a server. */
import { isAllowed } from "../support/own_mounts.ts";

/** An address of that network which does not count as loopback. */
export const OUTSIDE = "192.0.2.1";
export const OWN_NETWORK = ["unshare", "--user", "--map-root-user", "--net"];
export const SET_UP = `ip link set lo up && ip address add ${OUTSIDE} dev lo`;

/** Whether this user may create such a network. It needs no root. */
export function canHaveOwnNetwork(): Promise<boolean> {
  return isAllowed(OWN_NETWORK, SET_UP);
}
