import { CommandError } from "../../base/command_error.ts";
import type { ClusterId } from "../../base/ids.ts";
import type { TlsSettings } from "../../net/tls/settings.ts";
import { parseClusterId } from "../../host/membership/peers/ids.ts";
import { type FlagValues, type Guard, partsOf } from "./flags.ts";
import { type Needs, OWN, type ServeFlag } from "./serve_flag.ts";
import { isHttps } from "./listen_url.ts";

/** The guard of etcd's flags that tell a member its peers. */
export const NAMES_PEERS: Guard = {
  ifEmpty: "warn",
  effect: "an empty member forms a cluster of its own, unless another setting names peers",
};

/** The flag with which members manage their own membership. */
export const PEERS_FLAG: ServeFlag = OWN.with({ needs: peersIn, guard: { ifEmpty: "pass" } }).text(
  "peers",
  "Comma-separated peer URLs of all members; give every member the same list. The " +
    "members then form a cluster automatically, admit new members, and readmit a member " +
    "that has lost its data. Requires a peer secret or peer certificates.",
);

/** Pins a member to a cluster. Why not `--cluster-id`: scripts already use `ETCD_CLUSTER_ID`. */
export const CLUSTER_ID_FLAG: ServeFlag = OWN.with({ guard: { ifEmpty: "pass" } }).text(
  "expected-cluster-id",
  "Hexadecimal ID of the only cluster that this member may belong to, as kvorum status shows " +
    "it. The member then never forms a cluster. Set it after the first start. Requires --peers.",
);

/** The needs of a list of peers, each of which is a URL or NAME=URL. */
export function peersIn(list: string): Needs {
  return { peerUrls: partsOf(list).map((part) => part.replace(/^[^=]*=/, "")) };
}

/** Flags that conflict with `--peers`, because they form or join a cluster in another way. */
const RIVAL_FLAGS = ["initial-cluster", "discovery-token", "join"];

/** The name of a given flag that conflicts with `--peers`, if any. */
function rivalOf(flags: FlagValues): string | undefined {
  return flags.boolean("secure") ? "secure" : RIVAL_FLAGS.find((name) => flags.get(name));
}

/**
 * Reads the URLs of a member with `--peers`. They may have the path of a reverse proxy.
 *
 * @throws {CommandError} if one is invalid
 */
export function parsePeerUrls(flag: string, text: string): string[] {
  const urls = partsOf(text);
  if (urls.length === 0) throw new CommandError(`--${flag} needs at least one URL`);
  for (const url of urls) {
    if (/^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url)) continue;
    throw new CommandError(
      `Invalid URL "${url}" in --${flag}: expected http://host:port or https://host:port`,
    );
  }
  return urls;
}

/**
 * Reads `--peers`. Returns null without it.
 *
 * @param isEmpty Whether its variable or its key is empty, which `flags` treats as unset.
 * @throws {CommandError} if it is invalid, or contradicts another flag
 */
export function parsePeers(flags: FlagValues, isEmpty: boolean): string[] | null {
  // Safety: an empty value, such as an unset shell variable, counts as given and is rejected below.
  // It would otherwise start a cluster of one.
  if (!flags.isGiven("peers")) {
    if (!isEmpty) return null;
    throw new CommandError("ETCD_PEERS or the key peers is empty: list the peer URLs, or unset it");
  }
  const rival = rivalOf(flags);
  if (rival !== undefined) {
    throw new CommandError(`Give either --peers (ETCD_PEERS) or --${rival}, not both`);
  }
  if (flags.get("initial-cluster-state") === "existing") {
    throw new CommandError("--peers decides whether to join: remove --initial-cluster-state");
  }
  if (!flags.isGiven("name") || flags.get("name") === "") {
    throw new CommandError("--peers requires a --name that no other member has");
  }
  return parsePeerUrls("peers", flags.get("peers"));
}

/**
 * Reads `--expected-cluster-id`. Returns null if it is absent or empty, as at the first start.
 *
 * @throws {CommandError} if it is invalid, or another flag contradicts it
 */
export function parseExpectedClusterId(flags: FlagValues, hasPeers: boolean): ClusterId | null {
  const text = flags.get("expected-cluster-id");
  if (text === "") return null;
  if (!hasPeers) throw new CommandError("--expected-cluster-id requires --peers");
  if (flags.boolean("force-new-cluster")) {
    throw new CommandError(
      "--force-new-cluster gives the cluster a new ID: remove --expected-cluster-id first",
    );
  }
  const id = parseClusterId(text);
  if (id !== null) return id;
  throw new CommandError(
    `--expected-cluster-id must be the hexadecimal ID that kvorum status shows: it is "${text}"`,
  );
}

/**
 * Safety: only the last occurrence of a flag counts, and one URL is a cluster of one.
 * @throws {CommandError} if `--peers` is repeated
 */
export function refuseRepeatedPeers(args: readonly string[]): void {
  if (args.filter((arg) => /^--?peers(=|$)/.test(arg)).length < 2) return;
  throw new CommandError(
    "--peers is given more than once: list all URLs in one flag, separated by commas",
  );
}

/**
 * Safety: any process that a member with `--peers` accepts as a peer can become a voter.
 *
 * @param urls Where the member listens for peers, and where it dials them.
 * @throws {CommandError} unless a secret or a private CA authenticates the peers
 */
export function requirePeerAuthentication(
  secrets: readonly string[],
  tls: TlsSettings | null,
  urls: readonly string[],
): void {
  if (secrets.length > 0) return;
  const { requiresClientCert, trustedCaFile, isSelfSigned } = tls?.files ?? {};
  if (requiresClientCert && trustedCaFile && !isSelfSigned && urls.every(isHttps)) return;
  throw new CommandError(
    "--peers requires authenticated peers: set ETCD_PEER_SECRET or --peer-secret-file, or use " +
      "only https:// peer URLs with --peer-client-cert-auth and --peer-trusted-ca-file",
  );
}
