import { type ClusterId, formatId, type MemberId, NO_MEMBER } from "../../base/ids.ts";
import type { InitialMember } from "../../backend/member/membership/identity.ts";
import { memberIdOf } from "../../backend/member/membership/member_id.ts";
import type { ReadMode } from "../../core/raft/options.ts";
import { CommandError } from "../../base/command_error.ts";
import { type FlagValues, partsOf } from "./flags.ts";
import { ETCD, ETCD_URLS, OWN, type ServeFlag } from "./serve_flag.ts";
import type { FlagNote } from "../../net/tls/settings.ts";
import { defaultHost, isWildcard, parseListenUrl, parseUrls } from "./listen_url.ts";
import {
  CLUSTER_ID_FLAG,
  NAMES_PEERS,
  parseExpectedClusterId,
  parsePeerUrls,
  PEERS_FLAG,
  peersIn,
} from "./peers_flag.ts";

/** Ref: etcd embed/config.go. */
const HEARTBEATS_PER_ELECTION_MIN = 5;
const ELECTION_TIMEOUT_MS_MAX = 50_000;
const READ_MODES = { "read-index": "readIndex", lease: "lease" } as const;

/** The flags for membership and consensus. */
export const CLUSTER_FLAGS: readonly ServeFlag[] = [
  PEERS_FLAG,
  CLUSTER_ID_FLAG,
  ETCD_URLS.text(
    "listen-peer-urls",
    "Comma-separated URLs to listen on for peers.",
    "http://localhost:2380",
  ),
  ETCD_URLS.text(
    "initial-advertise-peer-urls",
    "URLs at which the other members reach this one. If it listens on 0.0.0.0, the default " +
      "uses the machine's address instead of localhost.",
    "http://localhost:2380",
  ),
  ETCD.with({ needs: peersIn, guard: NAMES_PEERS }).text(
    "initial-cluster",
    "Names and peer URLs of the initial members, as NAME=URL,NAME=URL. Default: this " +
      "member alone",
  ),
  ETCD.text(
    "initial-cluster-token",
    "Bootstrap token that distinguishes clusters with the same URLs.",
    "etcd-cluster",
  ),
  ETCD.text(
    "initial-cluster-state",
    "Whether this member bootstraps a cluster (new) or joins a running one (existing).",
    "new",
  ),
  ETCD.number("heartbeat-interval", "Time (ms) between a leader's heartbeats.", 100, {
    least: 1,
    most: ELECTION_TIMEOUT_MS_MAX / HEARTBEATS_PER_ELECTION_MIN,
  }),
  ETCD.number(
    "election-timeout",
    "Time (ms) a follower waits for a heartbeat before starting an election.",
    1_000,
    {
      least: HEARTBEATS_PER_ELECTION_MIN,
      most: ELECTION_TIMEOUT_MS_MAX,
    },
  ),
  OWN.text(
    "read-mode",
    "How the leader confirms a linearizable read: read-index (contacts a majority) or " +
      "lease (faster, but unsafe if clocks drift or pause). Must match on all members.",
    "read-index",
  ),
  ETCD.number("max-learners", "Maximum number of learners (non-voting members) in the cluster.", 1),
  ETCD.boolean("strict-reconfig-check", "Reject membership changes that would lose quorum.", true),
];

/** The parsed cluster flags. */
export interface ClusterSettings {
  /** The URLs of `--peers`, or null without it. With it, there are no initial members. */
  readonly peers: readonly string[] | null;
  /** The only cluster that the member may belong to, or null. */
  readonly expectedClusterId: ClusterId | null;
  readonly listenPeerUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  readonly initialMembers: readonly InitialMember[];
  readonly memberId: MemberId;
  /** Whether peer URLs were given explicitly, rather than left at their defaults. */
  readonly namesMembers: boolean;
  readonly clusterToken: string;
  readonly joinsExisting: boolean;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  /** "lease" relies on the members' clocks; src/core/raft/README.md states the assumptions. */
  readonly readMode: ReadMode;
  readonly learnersMax: number;
  readonly isStrict: boolean;
}

/** With any of these flags, the IDs of a new cluster are derived as in etcd. */
const BOOTSTRAP_FLAGS = ["initial-cluster", "initial-cluster-token", "discovery-token"];

/**
 * Reads the flags of the member with this name.
 * @throws {CommandError}
 */
export async function parseCluster(
  flags: FlagValues,
  name: string,
  peers: readonly string[] | null = null,
): Promise<ClusterSettings> {
  const listenPeerUrls = parseUrls("listen-peer-urls", flags.get("listen-peer-urls"));
  const advertisePeerUrls = peers === null
    ? advertisedPeerUrls(flags, listenPeerUrls)
    : groupPeerUrls(flags, listenPeerUrls);
  const clusterToken = flags.get("discovery-token") || flags.get("initial-cluster-token");
  // Safety: unrelated servers with the default URL would have one cluster ID, and a client could
  // not tell them apart. A member that starts alone need not agree on its ID with another.
  const isAlone = !BOOTSTRAP_FLAGS.some((flag) => flags.isGiven(flag) && flags.get(flag) !== "");
  const idToken = isAlone ? crypto.randomUUID() : clusterToken;
  return {
    listenPeerUrls,
    advertisePeerUrls,
    peers,
    expectedClusterId: parseExpectedClusterId(flags, peers !== null),
    ...peers === null
      ? await parseMembers(flags, name, advertisePeerUrls, idToken)
      : { initialMembers: [], memberId: NO_MEMBER },
    namesMembers: flags.isGiven("initial-cluster") || flags.isGiven("initial-advertise-peer-urls"),
    clusterToken,
    joinsExisting: flags.oneOf("initial-cluster-state", ["new", "existing"]) === "existing",
    ...parseTiming(flags),
    readMode: READ_MODES[flags.oneOf("read-mode", ["read-index", "lease"])],
    learnersMax: flags.number("max-learners"),
    isStrict: flags.boolean("strict-reconfig-check"),
  };
}

/**
 * The peer URLs to advertise: those given, or else the default. A member that listens on a wildcard
 * address defaults to the machine's address. Ref: etcd embed/config.go,
 * UpdateDefaultClusterFromName.
 */
function advertisedPeerUrls(flags: FlagValues, listenUrls: readonly string[]): readonly string[] {
  const name = "initial-advertise-peer-urls";
  const host = flags.isGiven(name) || !isWildcard(listenUrls[0]) ? null : defaultHost();
  if (host === null) return parseUrls(name, flags.get(name));
  const { isSecure, port } = parseListenUrl(name, listenUrls[0]);
  return [`${isSecure ? "https" : "http"}://${host}:${port}`];
}

/**
 * The advertised peer URLs with `--peers`. They default to the listen URLs, except for a wildcard
 * address.
 */
function groupPeerUrls(flags: FlagValues, listenUrls: readonly string[]): readonly string[] {
  const name = "initial-advertise-peer-urls";
  if (flags.isGiven(name)) return parsePeerUrls(name, flags.get(name));
  if (isWildcard(listenUrls[0])) return advertisedPeerUrls(flags, listenUrls);
  return parsePeerUrls("listen-peer-urls", listenUrls.join());
}

function parseTiming(flags: FlagValues) {
  const heartbeatIntervalMs = flags.number("heartbeat-interval");
  const electionTimeoutMs = flags.number("election-timeout");
  const leastMs = HEARTBEATS_PER_ELECTION_MIN * heartbeatIntervalMs;
  if (electionTimeoutMs < leastMs) {
    throw new CommandError(
      `--election-timeout must be at least five heartbeat intervals (${leastMs}): it is ` +
        electionTimeoutMs,
    );
  }
  return { heartbeatIntervalMs, electionTimeoutMs };
}

/**
 * The members of `--initial-cluster`, which must include this one.
 * @throws {CommandError}
 */
export async function parseMembers(
  flags: FlagValues,
  name: string,
  ownUrls: readonly string[],
  token: string,
): Promise<{ initialMembers: InitialMember[]; memberId: MemberId }> {
  const text = flags.get("initial-cluster") || ownUrls.map((url) => `${name}=${url}`).join(",");
  return await membersIn(text, name, ownUrls, token);
}

/**
 * The same for a list in the format of that flag.
 * @throws {CommandError}
 */
export async function membersIn(
  text: string,
  name: string,
  ownUrls: readonly string[],
  token: string,
): Promise<{ initialMembers: InitialMember[]; memberId: MemberId }> {
  const urlsOf = new Map<string, string[]>();
  for (const part of partsOf(text)) {
    const at = part.indexOf("=");
    if (at < 0) {
      throw new CommandError(`--initial-cluster must be NAME=URL,NAME=URL: it has "${part}"`);
    }
    // A member that has not started yet has no name in the output of `etcdctl member add`.
    const member = part.slice(0, at).trim() || part.slice(at + 1);
    const urls = parseUrls("initial-cluster", part.slice(at + 1));
    urlsOf.set(member, [...urlsOf.get(member) ?? [], ...urls]);
  }
  const own = urlsOf.get(name);
  if (own === undefined || [...own].sort().join() !== [...ownUrls].sort().join()) {
    throw new CommandError(
      own === undefined
        ? `--initial-cluster does not include this member: add ${name}=${ownUrls[0]}`
        : `--initial-cluster gives ${name} as ${own.join()} and --initial-advertise-peer-urls as ` +
          `${ownUrls.join()}: make them the same`,
    );
  }
  const initialMembers: InitialMember[] = [];
  for (const [member, peerUrls] of urlsOf) {
    const id = await memberIdOf(peerUrls, token);
    initialMembers.push({ id, name: member, peerUrls, isLearner: false });
  }
  return { initialMembers, memberId: await memberIdOf(ownUrls, token) };
}

/**
 * Returns warnings for flags that contradict the stored membership, which takes precedence.
 *
 * @param memberId This member's stored ID.
 * @param members The stored members.
 * @throws {CommandError} if the flags are those of another member. Safety: a member that runs
 * twice, from its data and from a copy, could vote twice.
 */
export function noteKnownMembers(
  settings: Pick<ClusterSettings, "namesMembers" | "initialMembers" | "advertisePeerUrls">,
  memberId: MemberId,
  members: readonly Pick<InitialMember, "id" | "name" | "peerUrls">[],
): FlagNote[] {
  const own = members.find(({ id }) => id === memberId);
  // A joining member learns the membership from the cluster.
  if (!settings.namesMembers || own === undefined) return [];
  const { advertisePeerUrls, initialMembers } = settings;
  const other = members.find(({ id, peerUrls }) =>
    id !== memberId && peerUrls.some((url) => advertisePeerUrls.includes(url))
  );
  if (other !== undefined) {
    throw new CommandError(
      `The data directory belongs to member ${formatId(memberId)} (${own.name}), but ` +
        `--initial-advertise-peer-urls is the address of member ${
          formatId(other.id)
        } (${other.name}): give ` +
        "each member its own --data-dir, and never run a copy of one",
    );
  }
  const notes: FlagNote[] = [];
  const known = members.flatMap(({ peerUrls }) => peerUrls);
  if (advertisePeerUrls.some((url) => !own.peerUrls.includes(url))) {
    notes.push({
      msg: "--initial-advertise-peer-urls ignored: the stored peer URLs differ",
      data: own.peerUrls.join(),
      flag: advertisePeerUrls.join(),
      "to-change-it": `kvorum member update ${
        formatId(memberId)
      } --peer-urls ${advertisePeerUrls.join()}`,
    });
  }
  const others = initialMembers.flatMap(({ peerUrls }) => peerUrls)
    .filter((url) => !known.includes(url) && !advertisePeerUrls.includes(url));
  if (others.length > 0) {
    notes.push({
      msg: "--initial-cluster ignored: the stored membership differs",
      data: known.join(),
      flag: others.join(),
      "to-change-it": "kvorum member add, remove or update",
    });
  }
  return notes;
}
