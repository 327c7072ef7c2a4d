/** Every event that can happen next in a world. The product's own functions make each decision. */
import { admissionStep, challengeStep } from "../../../src/host/membership/peers/admission_step.ts";
import type { Survey } from "../../../src/host/membership/peers/contacts.ts";
import {
  type EntryStep,
  entryStep,
  planOf,
} from "../../../src/host/membership/peers/entry_step.ts";
import { learnedFromPeer } from "../../../src/host/membership/peers/learned_from_peer.ts";
import type { Profile } from "../../../src/host/membership/peers/messages.ts";
import { restoreStep } from "../../../src/host/membership/peers/restore_step.ts";
import { checkEntry, checkLearned, checkNewMember } from "./checks.ts";
import { describeCluster, describeProfile, describeStep, describeSurvey } from "./describe.ts";
import {
  type Budget,
  cached,
  type Cluster,
  clusterOf,
  emptyProcess,
  firstCluster,
  including,
  leaderOf,
  memberProcess,
  newCluster,
  numberOf,
  type Process,
  profileOf,
  recordOf,
  responsesOf,
  type World,
} from "./world.ts";

export interface Move {
  /** The kind of event, for the check that a scenario reaches it. */
  readonly kind: string;
  readonly describe: () => string;
  readonly world: World;
  /** The rule that the event itself breaks. */
  readonly violation?: string | null;
}

export function* movesOf(world: World): Generator<Move> {
  for (const process of world.processes) {
    if (process.state === "empty") yield* entryMoves(world, process);
    if (process.state === "prepared") yield* restoreMoves(world, process);
    yield* faultMoves(world, process);
  }
  for (const request of world.requests) yield* admissionMoves(world, request);
}

function* entryMoves(world: World, process: Process): Generator<Move> {
  const { label, deployment, isPinned } = process.machine;
  const pinnedId = isPinned ? pinnedIdOf(world, deployment) : null;
  for (const { after, sender } of requestEffectsOf(process)) {
    yield {
      kind: "request",
      describe: () => `${label} gets a request from ${describeProfile(sender)}`,
      world: withProcess(world, after),
      violation: checkLearned(world, after),
    };
  }
  for (const { after, step, survey } of decisionsOf(process, pinnedId)) {
    const describe = () =>
      `${label} hears ${describeSurvey(process, survey)}; ${describeStep(step)}`;
    const next = withProcess(world, after);
    if (step.kind === "form") {
      const existing = clusterOf(world, step.clusterId);
      const cluster = existing ?? newCluster(deployment, step.founders);
      const entered = withCluster(withProcess(next, memberProcess(after, cluster.id)), cluster);
      yield { kind: "form", describe, world: entered, violation: checkEntry(after, cluster) };
    } else if (step.kind === "join") {
      const requests = including(world.requests, [profileOf(after)]);
      yield { kind: "join", describe, world: { ...next, requests } };
    } else {
      yield { kind: step.kind === "wait" ? step.obstacle : step.kind, describe, world: next };
    }
  }
}

const pinnedIdOf = cached(
  ({ processes }: World, deployment: string) =>
    `${processes.map(({ machine }) => numberOf(machine))} ${deployment}`,
  ({ processes }: World, deployment: string) =>
    firstCluster(processes.map(({ machine }) => machine), deployment).id,
);

/**
 * The distinct effects of a request from an unlisted address. A request from a listed one has the
 * same effect as a response.
 */
const requestEffectsOf = cached(numberOf, (process: Process) => {
  const effects = process.inbox.filter(({ self }) =>
    !process.machine.list.includes(self.peerUrls[0])
  )
    .map((sender) => ({ sender, after: afterHearing(process, sender) }));
  return distinct(effects, ({ after }) => numberOf(after));
});

/** The distinct results of all the surveys that an empty process can complete. */
const decisionsOf = cached(
  (process: Process, pinnedId: bigint | null) => `${numberOf(process)} ${pinnedId}`,
  (process: Process, pinnedId: bigint | null) => {
    const decisions = surveysOf(process).map((survey) => {
      const heard = [...survey.profiles.values()].reduce(afterHearing, process);
      const step = decide(profileOf(process), survey, pinnedId, heard.seenId);
      return { survey, step, after: { ...heard, clusterId: planOf(step) } };
    });
    return distinct(
      decisions,
      ({ step, after }) =>
        `${step.kind} ${step.obstacle} ${after.clusterId} ${after.seenId} ` +
        `${after.hasSeen} ${after.learned}`,
    );
  },
);

const decide = cached(
  (own: Profile, { profiles, failures }: Survey, pinnedId, seenId) =>
    `${[own, ...profiles.values()].map(numberOf)} ${failures.length} ${pinnedId} ${seenId}`,
  (own: Profile, survey: Survey, pinnedId, seenId): EntryStep =>
    entryStep(own, survey, { pinnedId, seenId }),
);

/** Every choice of one response, or none, from each address that `contacts.ts` would query. */
function surveysOf(process: Process): Survey[] {
  let surveys: Survey[] = [{ profiles: new Map(), failures: [] }];
  for (const address of [...process.machine.list, ...process.learned]) {
    const isOwn = address === process.machine.address;
    const responses = isOwn
      ? [profileOf(process)]
      : process.inbox.filter(({ self }) => self.peerUrls[0] === address);
    const failure = { kind: "failed", text: address, isPermanent: false } as const;
    surveys = surveys.flatMap(({ profiles, failures }) => [
      ...responses.map((it) => ({ profiles: new Map(profiles).set(address, it), failures })),
      ...isOwn ? [] : [{ profiles, failures: [...failures, failure] }],
    ]);
  }
  return surveys;
}

function afterHearing(process: Process, peer: Profile): Process {
  if (process.state !== "empty") return process;
  const { machine: { list, address, token }, learned } = process;
  const { urls, seenId } = learnedFromPeer(profileOf(process), peer);
  const added = urls.filter((url) => !list.includes(url) && url !== address);
  const isOwnUnstarted = peer.leader === 0n &&
    peer.founders.some(({ id, instanceId }) => id === recordOf(process).id && !instanceId.length);
  return {
    ...process,
    seenId: seenId ?? process.seenId,
    hasSeen: process.hasSeen || peer.state !== "empty" && peer.token === token && !isOwnUnstarted,
    learned: added.length === 0 ? learned : [...new Set([...learned, ...added])].sort(),
  };
}

/** A prepared process's requests change their receivers, so each is an event of its own. */
function* restoreMoves(world: World, process: Process): Generator<Move> {
  const { label, address, deployment, list } = process.machine;
  for (const peer of world.processes) {
    if (peer.machine.address === address || !list.includes(peer.machine.address)) continue;
    const inbox = including(process.inbox, responsesOf(world, peer));
    const told = withProcess(world, afterHearing(peer, profileOf(process)));
    yield {
      kind: "request",
      describe: () => `${peer.machine.label} responds to a request from ${label}`,
      world: withProcess(told, { ...process, inbox }),
    };
  }
  const survey = surveysOf(process)
    .find((survey) => restoreStep(profileOf(process), survey).kind === "start");
  if (survey === undefined) return;
  const cluster = newCluster(deployment, [recordOf(process)]);
  yield {
    kind: "restored start",
    describe: () => `${label} hears ${describeSurvey(process, survey)}; it starts alone`,
    world: withCluster(withProcess(world, memberProcess(process, cluster.id)), cluster),
  };
}

function* faultMoves(world: World, process: Process): Generator<Move> {
  const { machine, key, state } = process;
  const erased = emptyProcess(machine, key + 1);
  const faults: [keyof Budget, string, Process | false][] = [
    ["crashes", "restarts", state === "empty" && emptyProcess(machine, key)],
    ["lostDisks", "loses its disk", erased],
    ["rollbacks", "gets an image of its empty disk", state === "member" && { ...erased, key }],
    ["restores", "is restored from a backup", world.budget.restores > 0 && prepared(erased)],
  ];
  for (const [kind, text, after] of faults) {
    if (!after || world.budget[kind] === 0) continue;
    const describe = () => `${machine.label} ${text}`;
    yield { kind, describe, world: spent(withProcess(world, after), kind) };
  }
}

function prepared(process: Process): Process {
  const { id } = newCluster(process.machine.deployment, [recordOf(process)]);
  return { ...process, state: "prepared", clusterId: id };
}

/**
 * A voter handles a request as `admit.ts` does. The response to its challenge may be as old as the
 * request, and every other member may seem absent. Any other facts would only lead to a refusal.
 */
function* admissionMoves(world: World, sender: Profile): Generator<Move> {
  const waiting = world.processes.find((it) => it.state === "empty" && profileOf(it) === sender);
  for (const voter of world.processes) {
    if (voter.state !== "member") continue;
    const cluster = clusterOf(world, voter.clusterId)!;
    const ids = cluster.members.map(({ id }) => id);
    if (leaderOf(world, cluster) === 0n || !ids.includes(recordOf(voter).id)) continue;
    const step = challengeStep(profileOf(voter, cluster), sender.self, sender) ?? admit(
      sender,
      cluster,
      voter,
    );
    const told = (text: string) => () =>
      `${voter.machine.label} handles the request of ${describeProfile(sender)}: ${text}`;
    const admitted = (next: World, text: string): Move => ({
      kind: "admitted",
      describe: told(text),
      world: withProcess(next, memberProcess(waiting!, sender.clusterId)),
      violation: checkEntry(waiting!, clusterOf(world, sender.clusterId)!),
    });
    if (typeof step !== "string") {
      const isAdded = step.some(({ kind }) => kind === "addLearner");
      if (isAdded && world.budget.joins === 0) continue;
      const changed = withCluster(world, step.reduce(afterChange, cluster));
      const next = isAdded ? spent(changed, "joins") : changed;
      const text = `${describeCluster(cluster.id)} ${isAdded ? "adds it" : "removes its namesake"}`;
      const violation = checkNewMember(world, sender, cluster);
      yield { kind: isAdded ? "added" : "removed", describe: told(text), world: next, violation };
      if (isAdded && waiting) yield admitted(next, `${text}, and it starts`);
    } else if (step === "admitted" && waiting) yield admitted(world, "it is admitted, and starts");
    else if (step === "used" && waiting) {
      const next = withProcess(world, { ...waiting, key: waiting.key + 1, clusterId: 0n });
      yield { kind: step, describe: told("it takes a new ID"), world: next };
    } else yield { kind: step, describe: told(step), world };
  }
}

const admit = cached(
  (sender: Profile, cluster: Cluster, voter: Process) =>
    `${numberOf(sender)} ${numberOf(cluster)} ${numberOf(voter)}`,
  ({ self }: Profile, { members, removedIds }: Cluster, voter: Process) =>
    admissionStep({
      newcomer: self,
      wasRemoved: removedIds.includes(self.id),
      members,
      absentIds: members.map(({ id }) => id).filter((id) => id !== recordOf(voter).id),
      listLength: voter.machine.list.length,
    }),
);

function afterChange(cluster: Cluster, { kind, id, peerUrls, instanceId }): Cluster {
  const others = cluster.members.filter((member) => member.id !== id);
  if (kind === "remove") {
    return { ...cluster, members: others, removedIds: [...cluster.removedIds, id].sort() };
  }
  const changed = kind === "update"
    ? { ...cluster.members.find((member) => member.id === id)!, peerUrls }
    : { id, name: "", peerUrls, clientUrls: [], isLearner: true, instanceId };
  return { ...cluster, members: [...others, changed].sort(byId) };
}

function withProcess(world: World, changed: Process): World {
  const processes = world.processes.map((it) =>
    it.machine.label === changed.machine.label ? changed : it
  );
  return { ...world, processes };
}

function withCluster(world: World, changed: Cluster): World {
  const others = world.clusters.filter(({ id }) => id !== changed.id);
  return { ...world, clusters: [...others, changed].sort(byId) };
}

function spent(world: World, kind: keyof Budget): World {
  return { ...world, budget: { ...world.budget, [kind]: world.budget[kind] - 1 } };
}

function byId(a: { id: bigint }, b: { id: bigint }): number {
  return a.id < b.id ? -1 : 1;
}

function distinct<T>(items: readonly T[], keyOf: (item: T) => unknown): T[] {
  return Array.from(Map.groupBy(items, keyOf).values(), ([first]) => first);
}
