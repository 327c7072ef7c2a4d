/**
 * Releases up to 0.8.0 ignored `ETCD_PEERS` and the configuration key `peers`. Scripts often keep
 * their `--initial-cluster` or their clients' endpoints in that variable, and must keep working.
 */
import type { FlagValues } from "./flags.ts";
import { rivalOf } from "./peers_flag.ts";

/** Flags that show that a server is meant to have peers. */
const PEERING_FLAGS = [
  "listen-peer-urls",
  "initial-advertise-peer-urls",
  "peer-secret",
  "peer-secret-file",
];

/** The warning for a setting that {@linkcode ignoresPeers} selects. */
export const PEERS_IGNORED: string =
  "ETCD_PEERS or the key peers ignored: other settings name the cluster, or none gives this " +
  "member a peer URL or a peer secret";

/**
 * Whether to ignore a `peers` setting that is not from the command line. It is ignored if it
 * conflicts with another flag, or if the server has no other setting for peers.
 */
export function ignoresPeers(flags: FlagValues, args: readonly string[]): boolean {
  const isArgument = args.some((arg) => /^--?peers(=|$)/.test(arg));
  if (!flags.isGiven("peers") || isArgument) return false;
  return rivalOf(flags) !== undefined || !PEERING_FLAGS.some((name) => flags.isGiven(name));
}
