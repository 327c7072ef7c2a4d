import type { ClientPortSettings } from "./client_port_flags.ts";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import type { FlagValues } from "./flags.ts";
import { OWN, OWN_FILE, type ServeFlag } from "./serve_flag.ts";
import { parseListenUrl } from "./listen_url.ts";
import { readBounded } from "./bounded_file.ts";
import { decodeTextFile } from "../../platform/text_file.ts";

const SECRET_FILE = OWN_FILE.with({
  guard: {
    ifEmpty: "refuse",
    unless: ["peer-secret", "secure", "join"],
    aliases: ["peer-secret"],
  },
});

/** The flags that authenticate peers by a secret. */
export const PEER_SECRET_FLAGS: readonly ServeFlag[] = [
  OWN.with({ guard: { ifEmpty: "refuse", unless: ["peer-secret-file", "secure", "join"] } }).text(
    "peer-secret",
    "Secret that peers must present. Required if a peer URL is also a client URL. Prefer " +
      "$ETCD_PEER_SECRET: other users can see flags in the process list.",
  ),
  SECRET_FILE.text("peer-secret-file", "File that contains the peer secret."),
];

/** Checks that only the peer port's TLS listener makes. */
const CERTIFICATE_FLAGS = ["peer-cert-allowed-cn", "peer-cert-allowed-hostname"];

/** Where peers are served, and what they present. */
export interface SharedPortSettings {
  /** The first is presented and all are accepted. Empty if peers present none. */
  readonly peerSecrets: readonly string[];
  /** The listen peer URLs that are not client URLs. */
  readonly ownPeerUrls: readonly string[];
  /** Whether the client port serves peers, too. */
  readonly sharesPort: boolean;
}

/**
 * Reads the flags.
 * @throws {CommandError}
 */
export function parseSharedPort(
  flags: FlagValues,
  listenPeerUrls: readonly string[],
  { listenUrls, listenHttpUrls }: ClientPortSettings,
): SharedPortSettings {
  const clients = new Set(listenUrls.map(addressOf));
  const ownPeerUrls = listenPeerUrls.filter((url) =>
    isEphemeral(url) || !clients.has(addressOf(url))
  );
  const sharesPort = ownPeerUrls.length < listenPeerUrls.length;
  const peerSecrets = readSecrets(flags);
  const settings = { peerSecrets, ownPeerUrls, sharesPort };
  if (!sharesPort) return settings;
  const refuse = (reason: string) =>
    new CommandError(`--listen-peer-urls shares a port with --listen-client-urls, ${reason}`);
  if (flags.boolean("peer-client-cert-auth") || CERTIFICATE_FLAGS.some((name) => flags.get(name))) {
    throw refuse("where peer certificates cannot be required (--secure, --peer-client-cert-auth)");
  }
  if (listenHttpUrls.length > 0) throw refuse("which --listen-client-http-urls limits to gRPC");
  if (peerSecrets.length === 0) {
    throw refuse("so peers must authenticate: set ETCD_PEER_SECRET or --peer-secret-file");
  }
  return settings;
}

/** Port 0 gives each listener a port of its own. */
function isEphemeral(url: string): boolean {
  const { port, path } = parseListenUrl("listen-peer-urls", url);
  return port === 0 && !path;
}

function addressOf(url: string): string {
  const { hostname, port, isSecure, path } = parseListenUrl("listen-peer-urls", url);
  return `${isSecure} ${hostname} ${port} ${path}`;
}

function readSecrets(flags: FlagValues): string[] {
  const path = flags.get("peer-secret-file");
  let text = flags.get("peer-secret");
  if (path === "" && text === "") return [];
  if (path !== "" && text !== "") {
    throw new CommandError("Give either --peer-secret or --peer-secret-file, not both");
  }
  try {
    text ||= decodeTextFile(readBounded(path), "the file");
  } catch (error) {
    throw new CommandError(`Cannot read --peer-secret-file ${path}: ${reasonOf(error)}`);
  }
  const secrets = text.split(/[\s,]+/).filter((secret) => secret !== "");
  if (secrets.length === 0) throw new CommandError("The peer secret is empty");
  return secrets;
}
