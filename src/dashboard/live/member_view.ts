import { formatId } from "../../base/ids.ts";
import type { ReadReplicaStatus } from "../../host/browser/mod.ts";
import { type ReplicaView, unheard } from "../picture/moment.ts";
import type { LiveMember } from "./live_member.ts";
import type { Member } from "../../client/mod.ts";

/** The name of this tab's read replica. */
const OWN_NAME = "tab";

/** A member of a running cluster. */
export interface MemberView extends ReplicaView {
  /** Its name in full. `name` is shortened for the visualization. */
  readonly fullName: string;
  /** Its client URL; empty for this tab's read replica. */
  readonly url: string;
  /** Whether it is unreachable because it refuses this page. */
  readonly isForbidden: boolean;
  /** The size of its keys and their history; null if unknown. */
  readonly dbBytes: number | null;
  /** Its storage quota; 0 if it has none or that is unknown. */
  readonly quotaBytes: number;
  /** How many entries it has yet to apply. */
  readonly lagEntries: number;
  /** How many read replicas follow it; null if unknown. */
  readonly readReplicaCount: number | null;
}

/** A member's last reported state. `names` has the names of all members. */
export function viewOf(
  { name, fullName }: Pick<MemberView, "name" | "fullName">,
  { status, isReachable, isForbidden, url, readReplicaCount }: LiveMember,
  names: ReadonlyMap<bigint, string>,
): MemberView {
  return {
    name,
    fullName,
    url,
    isForbidden,
    state: isReachable === null ? "starting" : isReachable ? "running" : "unreachable",
    role: status?.isLeader ? "leader" : status?.isLearner ? "learner" : "follower",
    term: status?.raftTerm ?? 0,
    leader: names.get(status?.leader ?? 0n) ?? null,
    commitIndex: status?.raftIndex ?? 0,
    appliedIndex: status?.raftAppliedIndex ?? 0,
    lastIndex: status?.raftIndex ?? 0,
    revision: status?.revision ?? 0,
    tail: [],
    dbBytes: status?.dbBytes ?? null,
    quotaBytes: status?.quotaBytes ?? 0,
    readReplicaCount,
    lagEntries: 0,
  };
}

/** This tab's read replica, shown with the leader's progress while it is live. */
export function viewOfOwn(
  { state, revision }: ReadReplicaStatus,
  others: readonly MemberView[],
): MemberView {
  const isLive = state === "live";
  const leader = others.find(({ role, state }) => role === "leader" && state === "running");
  const appliedIndex = leader?.appliedIndex ?? 0;
  return {
    ...unheard(OWN_NAME, isLive ? "running" : "unreachable"),
    fullName: OWN_NAME,
    url: "",
    isForbidden: false,
    role: "reader",
    term: leader?.term ?? 0,
    leader: isLive ? leader?.name ?? null : null,
    commitIndex: appliedIndex,
    appliedIndex,
    lastIndex: appliedIndex,
    revision,
    dbBytes: null,
    quotaBytes: 0,
    readReplicaCount: null,
    lagEntries: 0,
  };
}

/** The longest name that fits into the visualization. */
const LENGTH_MAX = 6;

/** Gives each member a short, unique name. */
export function shortNames(members: readonly Pick<Member, "id" | "name">[]): Map<bigint, string> {
  const names = new Map<bigint, string>();
  const taken = new Set<string>();
  for (const { id, name } of members) {
    const wanted = name === "" ? formatId(id).slice(0, 4) : shorten(name);
    let unique = wanted;
    for (let count = 2; taken.has(unique); count++) unique = `${wanted} ${count}`;
    taken.add(unique);
    names.set(id, unique);
  }
  return names;
}

/** Keeps the end of a name, where host names usually differ. */
function shorten(name: string): string {
  return name.length <= LENGTH_MAX ? name : `…${name.slice(1 - LENGTH_MAX)}`;
}
