/**
 * Releases up to 0.8.0 ignored `ETCD_PEERS` and the configuration key `peers`. Scripts often keep
 * their `--initial-cluster` or their clients' endpoints in that variable, and must keep working.
 */
import { type FlagValues, partsOf } from "./flags.ts";
import { rivalOf } from "./peers_flag.ts";

const PEER_URL_FLAGS = ["listen-peer-urls", "initial-advertise-peer-urls"];
const CLIENT_URL_FLAGS = ["listen-client-urls", "advertise-client-urls"];
/** A server needs one of these flags to use its list of peers. */
export const AUTHENTICATION_FLAGS: readonly string[] = [
  "peer-secret",
  "peer-secret-file",
  "peer-trusted-ca-file",
];

/** The warning for a setting that {@linkcode ignoresPeers} selects. */
export const PEERS_IGNORED: string =
  "ETCD_PEERS or the key peers ignored: other settings name the cluster, the list is empty or " +
  "has a client URL of this server, or the server has no peer secret. Unset the list, or to " +
  "form a cluster with it, list the peer URLs and set a peer secret";

/**
 * Whether to ignore a `peers` setting that is not from the command line. It is ignored if it
 * conflicts with another flag, or if it cannot be meant as the list of this member's peers.
 */
export function ignoresPeers(flags: FlagValues, args: readonly string[]): boolean {
  const isArgument = args.some((arg) => /^--?peers(=|$)/.test(arg));
  if (!flags.isGiven("peers") || isArgument) return false;
  const listed = addressesIn(flags.get("peers"));
  if (rivalOf(flags) !== undefined || listed.length === 0) return true;
  const isListed = (name: string) => addressesIn(flags.get(name)).some((it) => listed.includes(it));
  // Safety: if members ignored a list that is meant as their peers, each would start its own
  // cluster.
  if (PEER_URL_FLAGS.some((name) => flags.isGiven(name) && isListed(name))) return false;
  if (CLIENT_URL_FLAGS.some(isListed)) return true;
  return !AUTHENTICATION_FLAGS.some((name) => flags.isGiven(name));
}

/** The error for empty storage, if {@linkcode mayMeanCluster} holds. */
export const PEERS_AMBIGUOUS: string =
  "Cannot start a new cluster of one member: ETCD_PEERS or the key peers is empty, or lists a " +
  "client URL of this server. To form a cluster, list the peer URLs. To run alone, unset the list";

/**
 * Whether a server that is set up for peers has an unused list that may be a mistake.
 *
 * Safety: each empty server would then start its own cluster, and report that it is ready.
 *
 * @param isEmpty Whether the variable or key is present but empty. `flags` treats that as unset.
 */
export function mayMeanCluster(flags: FlagValues, isEmpty: boolean): boolean {
  const isGiven = (name: string) => flags.isGiven(name);
  const expectsPeers = PEER_URL_FLAGS.some(isGiven) && AUTHENTICATION_FLAGS.some(isGiven);
  if (!expectsPeers || rivalOf(flags) !== undefined) return false;
  return isEmpty || isGiven("peers") && partsOf(flags.get("peers")).length !== 1;
}

/** The URLs of a list in a comparable form: without schemes, and with `localhost` resolved. */
function addressesIn(list: string): string[] {
  return partsOf(list).map((url) => url.replace(/^\w+:\/\/|\/$/g, ""))
    .map((address) => address.replace(/^localhost:/, "127.0.0.1:"));
}
