/**
 * The states of a small world of processes with the option `peers`.
 *
 * Raft is abstract: a cluster has one member table, and serves whenever a majority of its voters
 * have their disks. The network is a set: an empty process may receive any response that an address
 * could have given since the process started, at any time and any number of times, or no response.
 * A process that is down or cut off therefore needs no state of its own.
 */
import { initialMemberRecords } from "../../../src/backend/member/bootstrap.ts";
import type { MemberRecord } from "../../../src/core/state_machine/member.ts";
import { clusterIdFor, memberIdFor } from "../../../src/host/membership/peers/ids.ts";
import type { Profile } from "../../../src/host/membership/peers/messages.ts";
import { promotionStep } from "../../../src/host/membership/promotion.ts";

/** A machine and its options. An address that several machines share leads to any of them. */
export interface Machine {
  /** Its name in a counterexample. */
  readonly label: string;
  readonly name: string;
  readonly address: string;
  readonly list: readonly string[];
  /** The cluster that the operator means it for. */
  readonly deployment: string;
  readonly token: string;
  /** Whether it starts as a member of its deployment's running cluster, and not empty. */
  readonly isRunning: boolean;
  /** Whether its option `clusterId` names that cluster. */
  readonly isPinned: boolean;
}

/** How often each event may still happen. */
export interface Budget {
  readonly crashes: number;
  readonly lostDisks: number;
  readonly joins: number;
  readonly restores: number;
  /** Returns of a member's disk to an image that holds only its identity key. */
  readonly rollbacks: number;
}

export interface Process {
  readonly machine: Machine;
  /** Counts the identity keys of the machine. */
  readonly key: number;
  readonly state: Profile["state"];
  readonly clusterId: bigint;
  readonly seenId: bigint | null;
  /** The model's own record of whether the process has seen a cluster. */
  readonly hasSeen: boolean;
  /** The unlisted addresses that it has learned. */
  readonly learned: readonly string[];
  /** The responses that may still reach it. */
  readonly inbox: readonly Profile[];
}

export interface Cluster {
  readonly id: bigint;
  readonly deployment: string;
  readonly founders: readonly MemberRecord[];
  readonly members: readonly MemberRecord[];
  readonly removedIds: readonly bigint[];
  readonly votedIds: readonly bigint[];
}

export interface World {
  readonly processes: readonly Process[];
  readonly clusters: readonly Cluster[];
  /** The senders of requests to join. A request may reach any voter, at any later time. */
  readonly requests: readonly Profile[];
  readonly budget: Budget;
}

const numbers = new WeakMap<object, number>();
const numbersByText = new Map<string, number>();

/** A number that is the same for all immutable values with equal contents. */
export function numberOf(value: object): number {
  let number = numbers.get(value);
  if (number !== undefined) return number;
  const parts = Object.values(value)
    .map((part) => typeof part === "object" && part !== null ? `#${numberOf(part)}` : `${part}`);
  const text = parts.join();
  number = numbersByText.get(text) ?? numbersByText.size;
  numbersByText.set(text, number);
  numbers.set(value, number);
  return number;
}

/** Caches a function under the key that `keyOf` gives its arguments. */
export function cached<A extends unknown[], R>(
  keyOf: (...args: A) => unknown,
  compute: (...args: A) => R,
): (...args: A) => R {
  const results = new Map<unknown, R>();
  return (...args) => {
    const key = keyOf(...args);
    if (!results.has(key)) results.set(key, compute(...args));
    return results.get(key)!;
  };
}

/** Adds values to a set that is kept as a sorted array. Returns `set` itself if it has them all. */
export function including<T extends object>(set: readonly T[], values: readonly T[]): readonly T[] {
  const known = new Set(set.map(numberOf));
  const added = values.filter((value) => !known.has(numberOf(value)) && known.add(numberOf(value)));
  return added.length === 0 ? set : [...set, ...added].sort((a, b) => numberOf(a) - numberOf(b));
}

/** How a process describes itself as a member. */
export const recordOf = cached(
  ({ machine, key }: Process) => `${numberOf(machine)} ${key}`,
  ({ machine: { label, name, address }, key }: Process): MemberRecord => {
    const instanceId = new TextEncoder().encode(`${label} ${key}`);
    const id = memberIdFor(name, instanceId);
    return { id, name, peerUrls: [address], clientUrls: [], isLearner: false, instanceId };
  },
);

/** A process that has just started on empty storage. */
export function emptyProcess(machine: Machine, key: number): Process {
  const memory = { seenId: null, hasSeen: false, learned: [], inbox: [] };
  return { machine, key, state: "empty", clusterId: 0n, ...memory };
}

/** A process whose storage now belongs to a cluster. */
export function memberProcess({ machine, key }: Process, clusterId: bigint): Process {
  return { ...emptyProcess(machine, key), state: "member", clusterId };
}

export function newCluster(deployment: string, initialMembers: readonly MemberRecord[]): Cluster {
  const founders = initialMemberRecords(
    initialMembers.map(({ id, name, peerUrls }) => ({ id, name, peerUrls, isLearner: false })),
  );
  const id = clusterIdFor(founders);
  return { id, deployment, founders, members: founders, removedIds: [], votedIds: [] };
}

/** The cluster that a deployment's running machines form at the start. */
export function firstCluster(machines: readonly Machine[], deployment: string): Cluster {
  const running = machines.filter((it) => it.isRunning && it.deployment === deployment);
  return newCluster(deployment, running.map((machine) => recordOf(emptyProcess(machine, 0))));
}

export function firstWorld(machines: readonly Machine[], budget: Budget): World {
  const deployments = new Set(machines.filter((it) => it.isRunning).map((it) => it.deployment));
  const clusters = [...deployments].map((deployment) => firstCluster(machines, deployment));
  const processes = machines.map((machine) => {
    const process = emptyProcess(machine, 0);
    if (!machine.isRunning) return process;
    return memberProcess(process, firstCluster(machines, machine.deployment).id);
  });
  return settled({ processes, clusters, requests: [], budget });
}

export function clusterOf({ clusters }: World, id: bigint): Cluster | undefined {
  return clusters.find((cluster) => cluster.id === id);
}

/** The processes whose disks belong to a cluster. */
export function holdersOf({ processes }: World, { id }: Cluster): Process[] {
  return processes.filter(({ state, clusterId }) => state === "member" && clusterId === id);
}

/** A cluster's leader, or 0 if no majority of its voters have their disks. */
export function leaderOf(world: World, cluster: Cluster): bigint {
  const heldIds = holdersOf(world, cluster).map((process) => recordOf(process).id);
  const voters = cluster.members.filter(({ isLearner }) => !isLearner);
  const present = voters.filter(({ id }) => heldIds.includes(id));
  return 2 * present.length > voters.length ? present[0].id : 0n;
}

/** Builds a profile as `own_profile.ts` does. */
export const profileOf = cached(
  (process: Process, cluster?: Cluster, leader = 0n) =>
    `${numberOf(process.machine)} ${process.key} ${process.state} ${process.clusterId} ` +
    `${cluster && numberOf(cluster)} ${leader}`,
  (process: Process, cluster?: Cluster, leader = 0n): Profile => {
    const { machine: { list, token }, state, clusterId } = process;
    const { members = [], founders = [] } = cluster ?? {};
    const self = recordOf(process);
    const current = (id: bigint) => members.find((member) => member.id === id);
    return {
      state,
      self: { ...self, isLearner: current(self.id)?.isLearner ?? true },
      clusterId,
      list,
      levelMax: 0,
      leader,
      index: 0,
      members,
      founders: founders.some(({ id }) => id === self.id)
        ? founders.map((it) => ({ ...it, instanceId: (current(it.id) ?? it).instanceId }))
        : [],
      token,
    };
  },
);

/** The responses that a process may give now. A member may have lost contact with its leader. */
export function responsesOf(world: World, process: Process): Profile[] {
  if (process.state !== "member") return [profileOf(process)];
  const cluster = clusterOf(world, process.clusterId)!;
  return [0n, leaderOf(world, cluster)].map((leader) => profileOf(process, cluster, leader));
}

/** Runs Raft to its end, and sends the responses from before and after that. */
export function settled(world: World): World {
  const before = withResponses(world);
  const clusters = world.clusters.map((cluster) => afterRaft(world, cluster));
  if (clusters.every((cluster, i) => cluster === world.clusters[i])) return before;
  return withResponses({ ...before, clusters });
}

function withResponses(world: World): World {
  const responses = world.processes.flatMap((process) => responsesOf(world, process));
  const processes = world.processes.map((it) =>
    it.state === "empty" ? receiving(it, responses) : it
  );
  return { ...world, processes };
}

const receiving = cached(
  (process: Process, responses: Profile[]) => `${numberOf(process)} ${numberOf(responses)}`,
  (process: Process, responses: Profile[]): Process => {
    const others = responses.filter(({ self }) => self.peerUrls[0] !== process.machine.address);
    return { ...process, inbox: including(process.inbox, others) };
  },
);

/** Under a leader, every member that has started publishes its name and storage ID, and votes. */
function afterRaft(world: World, cluster: Cluster): Cluster {
  if (leaderOf(world, cluster) === 0n) return cluster;
  const started = holdersOf(world, cluster).map(recordOf).filter(({ id }) =>
    !cluster.votedIds.includes(id) && cluster.members.some((member) => member.id === id)
  );
  if (started.length === 0) return cluster;
  const published = cluster.members.map((member) => {
    const { name, instanceId } = started.find(({ id }) => id === member.id) ?? member;
    return { ...member, name, instanceId };
  });
  const members = published.map((member) =>
    promotionStep(member.id, published) === "promote" ? { ...member, isLearner: false } : member
  );
  const voters = members.filter(({ isLearner, instanceId }) => !isLearner && instanceId.length > 0);
  const votedIds = [...new Set([...cluster.votedIds, ...voters.map(({ id }) => id)])].sort();
  return { ...cluster, members, votedIds };
}
