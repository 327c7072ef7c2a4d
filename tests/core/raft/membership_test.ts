import { assert, assertEquals } from "@std/assert";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import {
  decodeConfigurationChange,
  encodeConfigurationChange,
  LEAVE_JOINT,
  type MemberChange,
} from "../../../src/core/raft/configuration_change.ts";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import {
  appendResponse,
  change,
  heartbeatResponse,
  lead,
  member,
  only,
} from "./harness/builders.ts";
import { command, RaftCluster } from "./harness/cluster.ts";

const addVoter = (id: number): MemberChange => ({ kind: "addVoter", id: BigInt(id) });
const addLearner = (id: number): MemberChange => ({ kind: "addLearner", id: BigInt(id) });
const remove = (id: number): MemberChange => ({ kind: "remove", id: BigInt(id) });

/** Three voters led by member 1, and spare members 4 and 5 that are not in the configuration. */
function cluster(): RaftCluster {
  const subject = new RaftCluster(3);
  for (const id of [4n, 5n]) subject.add(id, configurationOf([1n, 2n, 3n]));
  subject.elect(1);
  return subject;
}

function propose(subject: RaftCluster, ...changes: MemberChange[]): string {
  assert(subject.leader !== undefined);
  const result = subject.leader.node.proposeConfiguration(change(changes));
  subject.settle();
  return result;
}

function voters(subject: RaftCluster, id = 1): string {
  const { voters, outgoing, learners } = subject.member(id).node.configuration;
  const parts = [voters.join(" ")];
  if (outgoing.length > 0) parts.push(`from ${outgoing.join(" ")}`);
  if (learners.length > 0) parts.push(`learners ${learners.join(" ")}`);
  return parts.join(", ");
}

Deno.test("RaftNode adds a learner, promotes it, and removes a voter, one at a time", () => {
  const subject = cluster();
  assertEquals(propose(subject, addLearner(4)), "accepted");
  subject.propose("a");
  assertEquals(subject.applied(4), ["a"]);
  assertEquals(propose(subject, addVoter(4)), "accepted");
  assertEquals(propose(subject, remove(3)), "accepted");
  subject.tick();
  for (const id of [1, 2, 4]) assertEquals(voters(subject, id), "1 2 4");
  subject.isolate(3);
  subject.tick(30);
  assertEquals(subject.leader?.id, 1n);
});

Deno.test("RaftNode replaces several voters at once through a joint configuration", () => {
  const subject = cluster();
  assertEquals(propose(subject, addVoter(4), addVoter(5), remove(2), remove(3)), "quorumAtRisk");
  assertEquals(propose(subject, addLearner(4), addLearner(5)), "accepted");
  assertEquals(propose(subject, addVoter(4), addVoter(5), remove(2), remove(3)), "accepted");
  subject.tick();
  for (const id of [1, 4, 5]) assertEquals(voters(subject, id), "1 4 5");
  const kinds = subject.member(4).applied.filter(({ kind }) => kind === EntryKind.Configuration);
  assertEquals(kinds.length, 3, "learners in, joint in, joint out");
});

Deno.test("RaftNode accepts one change at a time, until it is applied", () => {
  const subject = member({});
  lead(subject);
  subject.run();
  const result = () => subject.node.proposeConfiguration(change([addLearner(4)]));
  assertEquals(result(), "pending", "nothing of this term is committed yet");
  subject.node.step(appendResponse(2n, 1, 1));
  assertEquals(result(), "pending", "nor applied");
  subject.run();
  assertEquals(result(), "accepted");
  assertEquals(result(), "pending");
  subject.run();
  subject.node.step(appendResponse(2n, 1, 2));
  subject.run();
  assertEquals(result(), "accepted");
});

Deno.test("RaftNode as new leader accepts no change until an inherited one is applied", () => {
  const subject = member({ terms: [1], term: 1 });
  const data = encodeConfigurationChange(change([addLearner(4)]));
  subject.disk.entries.push({ term: 1, index: 2, kind: EntryKind.Configuration, data });
  subject.restart();
  const term = lead(subject);
  subject.run();
  const result = () => subject.node.proposeConfiguration(change([addLearner(5)]));
  assertEquals(result(), "pending");
  // The old leader's change commits with the new leader's first entry, and is then applied.
  subject.node.step(appendResponse(2n, term, 3));
  assertEquals(result(), "pending");
  subject.run();
  assertEquals(subject.node.configuration.learners, [4n]);
  assertEquals(result(), "accepted");
});

Deno.test("RaftNode does not campaign with a committed but unapplied change", () => {
  const subject = cluster();
  propose(subject, addLearner(4));
  const late = subject.member(2);
  const { entries } = late.disk;
  late.disk.hardState = { term: 1, vote: 1n, commit: entries.length };
  late.restart();
  late.node.campaign();
  assertEquals(late.node.status().role, "follower");
  late.run();
  late.node.campaign();
  assertEquals(late.node.status().role, "preCandidate");
});

Deno.test("RaftNode as sole voter becomes leader as soon as it has replayed a change", () => {
  const subject = member({ voters: configurationOf([1n]) });
  subject.node.campaign();
  subject.run();
  assertEquals(subject.node.proposeConfiguration(change([addLearner(4)])), "accepted");
  subject.run();
  subject.restart();
  subject.node.campaign();
  assertEquals(subject.node.status().role, "follower");
  subject.run();
  assertEquals(subject.node.status().role, "leader");
});

Deno.test("RaftNode forgets a silent leader while an unapplied change blocks its campaign", () => {
  const subject = cluster();
  propose(subject, addLearner(4));
  const late = subject.member(2);
  late.disk.hardState = { term: 1, vote: 1n, commit: late.disk.entries.length };
  late.restart();
  // The change is committed but stays unapplied, because the test never calls `ready()`.
  late.node.step({ type: "heartbeat", from: 1n, to: 2n, term: 1, commit: 0, readContext: 0 });
  assertEquals(late.node.leader, 1n);
  for (let i = 0; i < 20; i++) late.node.tick();
  assertEquals(late.node.leader, 0n);
});

Deno.test("RaftNode writes the commit index together with a configuration entry", () => {
  // A member that restarts with change C3 in its log must know that C2 is committed, or it would
  // campaign under C1.
  const subject = cluster();
  propose(subject, addVoter(4));
  subject.tick();
  subject.lost = ({ to }) => to !== 3n;
  subject.leader!.node.proposeConfiguration(change([addVoter(5)]), { force: true });
  subject.settle();
  const { disk } = subject.member(3);
  assertEquals(decodeConfigurationChange(disk.entries.at(-1)!.data).changes, [addVoter(5)]);
  subject.member(3).restart();
  assertEquals(disk.hardState.commit >= 2, true);
  subject.member(3).run();
  assertEquals(voters(subject, 3), "1 2 3 4");
});

Deno.test("RaftNode leaves a joint configuration after its leader crashes", () => {
  const subject = cluster();
  propose(subject, addLearner(4), addLearner(5));
  subject.leader!.node.proposeConfiguration(change([addVoter(4), addVoter(5)]));
  subject.run();
  // The leader crashes as soon as it has applied the joint configuration.
  while (subject.member(1).node.configuration.outgoing.length === 0) subject.deliver();
  subject.member(1).crash();
  subject.messages = [];
  subject.tick(60);
  assert(subject.leader !== undefined);
  for (const id of [2, 3, 4, 5]) assertEquals(voters(subject, id), "1 2 3 4 5");
});

Deno.test("RaftNode leaves an explicit joint configuration only on request", () => {
  const subject = cluster();
  propose(subject, addLearner(4));
  const joint = change([addVoter(4)], "jointExplicit");
  assertEquals(subject.leader!.node.proposeConfiguration(joint), "accepted");
  subject.tick(30);
  assertEquals(voters(subject), "1 2 3 4, from 1 2 3");
  assertEquals(propose(subject, addLearner(5)), "joint");
  assertEquals(subject.leader!.node.proposeConfiguration(LEAVE_JOINT), "accepted");
  subject.settle();
  assertEquals(voters(subject), "1 2 3 4");
  assertEquals(subject.leader!.node.proposeConfiguration(LEAVE_JOINT), "notJoint");
});

Deno.test("RaftNode in a joint configuration needs both majorities to commit", () => {
  const subject = cluster();
  propose(subject, addLearner(4), addLearner(5));
  const joint = change([addVoter(4), addVoter(5), remove(2), remove(3)], "jointExplicit");
  subject.leader!.node.proposeConfiguration(joint);
  subject.tick();
  assertEquals(voters(subject), "1 4 5, from 1 2 3");
  const before = subject.member(1).node.commit;
  subject.isolate(2, 3);
  subject.leader!.node.propose([command("x")]);
  subject.settle();
  assertEquals(subject.member(1).node.commit, before, "1 4 5 alone cannot commit");
  subject.heal();
  subject.tick(2);
  assertEquals(subject.applied(4), ["x"]);
});

Deno.test("RaftNode as last voter receives every entry that its removed leader accepted", () => {
  // The window is so small that most entries are still unsent when the removal is applied.
  const subject = new RaftCluster(2, { inflightMessagesMax: 2, appendBytesMax: 50 });
  const { node } = subject.elect(1);
  assertEquals(node.proposeConfiguration(change([remove(1)])), "accepted");
  let accepted = 0;
  for (let i = 0; i < 40; i++) {
    if (node.propose([command(`a write with number ${i}`)]) === "accepted") accepted++;
    subject.run();
    if (i % 4 === 3 && subject.messages.length > 0) subject.deliver();
  }
  subject.settle();
  subject.tick(40);
  assert(accepted > 4);
  assertEquals([subject.applied(2).length, subject.leader?.id], [accepted, 2n]);
});

Deno.test("RaftNode as leader that removes itself steps down when its successor is elected", () => {
  const subject = cluster();
  assertEquals(propose(subject, remove(1)), "accepted");
  subject.tick(2);
  assert(subject.leader !== undefined && subject.leader.id !== 1n);
  assertEquals(subject.leader.node.term, 2, "the successor needed no election timeout");
  assertEquals(subject.member(1).node.status().role, "follower");
  assertEquals(voters(subject, 2), "2 3");
  subject.tick(100);
  assertEquals(subject.leader.node.term, 2, "the removed member causes no election");
  subject.propose("a");
  assertEquals(subject.applied(3), ["a"]);
});

Deno.test("RaftNode abandons its campaign when it applies its own removal", () => {
  const subject = member({ terms: [1], term: 1 });
  const data = encodeConfigurationChange(change([remove(1)]));
  subject.disk.entries.push({ term: 1, index: 2, kind: EntryKind.Configuration, data });
  subject.restart();
  subject.node.campaign();
  assertEquals(subject.node.status().role, "preCandidate");
  subject.node.applyConfiguration(change([remove(1)]));
  assertEquals(subject.node.status().role, "follower");
});

Deno.test("RaftNode needs no election timeout when its removed leader goes silent", () => {
  const subject = cluster();
  subject.leader!.node.proposeConfiguration(change([remove(1)]));
  // A member that has applied the removal disconnects from member 1.
  const hasApplied = (id: bigint) => id !== 1n && voters(subject, Number(id)) === "2 3";
  subject.lost = ({ from, to }) => [from, to].includes(1n) && (hasApplied(from) || hasApplied(to));
  subject.settle();
  subject.tick(2);
  assertEquals([subject.member(2).node.isLeader, subject.member(2).node.term], [true, 2]);
});

Deno.test("RaftNode survives the removal of the leader of two voters, with message loss", () => {
  const subject = new RaftCluster(2);
  subject.elect(1);
  subject.leader!.node.proposeConfiguration(change([remove(1)]));
  subject.lost = ({ type, from }) => from === 1n && (type === "heartbeat" || type === "timeoutNow");
  subject.settle();
  subject.leader?.node.propose([command("x")]);
  subject.heal();
  subject.tick(60);
  assertEquals(subject.leader?.id, 2n);
  assertEquals(voters(subject, 2), "2");
});

Deno.test("RaftNode rejects a change that would lose the quorum while a voter is down", () => {
  const subject = cluster();
  subject.member(3).crash();
  subject.tick(12);
  assertEquals(propose(subject, addVoter(4)), "quorumAtRisk", "2 of 4 alive would be no majority");
  assertEquals(propose(subject, remove(2)), "quorumAtRisk");
  assertEquals(propose(subject, remove(3)), "accepted", "removing the crashed voter is safe");
  assertEquals(propose(subject, addLearner(4)), "accepted", "a learner does not count");
});

Deno.test("RaftNode as sole voter can add a second voter", () => {
  const subject = new RaftCluster(1);
  subject.add(2n, configurationOf([1n]));
  subject.elect(1);
  assertEquals(propose(subject, addVoter(2)), "accepted");
  subject.tick(2);
  subject.propose("a");
  assertEquals(subject.applied(2), ["a"]);
  assertEquals(voters(subject, 2), "1 2");
});

Deno.test("RaftNode keeps promotions and removals across restarts and snapshots", () => {
  const subject = cluster();
  propose(subject, addLearner(4));
  propose(subject, addVoter(4));
  propose(subject, remove(3));
  subject.tick();
  subject.member(2).compact();
  subject.member(4).restart();
  subject.member(2).restart();
  subject.tick(3);
  for (const id of [2, 4]) assertEquals(voters(subject, id), "1 2 4");
  subject.member(1).crash();
  subject.tick(60);
  assert(subject.leader !== undefined && [2n, 4n].includes(subject.leader.id));
  assertEquals(voters(subject, Number(subject.leader.id)), "1 2 4");
});

Deno.test("RaftNode counts the vote of a member that has not learned of its promotion", () => {
  // Member 4 misses the change, and must vote although it believes that it is a learner.
  const subject = cluster();
  propose(subject, addLearner(4));
  subject.lost = ({ to }) => to === 4n;
  propose(subject, addVoter(4));
  subject.member(1).crash();
  subject.member(2).crash();
  subject.heal();
  subject.member(2).restart();
  subject.member(2).crash();
  subject.member(1).restart();
  subject.tick(60);
  assert(subject.leader !== undefined, "1, 3 and 4 are a majority of four");
  assertEquals(voters(subject, 4), "1 2 3 4");
});

Deno.test("RaftNode does not count learners toward a quorum", () => {
  const configuration = { ...configurationOf([1n, 2n, 3n]), learners: [4n, 5n] };
  const subject = member({ voters: configuration });
  lead(subject);
  subject.run();
  for (const id of [4n, 5n]) subject.node.step(appendResponse(id, 1, 1));
  assertEquals(subject.node.commit, 0);
  for (let i = 0; i < 11; i++) {
    subject.node.tick();
    for (const id of [4n, 5n]) subject.node.step(heartbeatResponse(id, 1));
  }
  assertEquals(subject.node.isLeader, false, "learners do not count for check-quorum");
  assertEquals(only(subject.run(), "vote"), []);
});

Deno.test("RaftNode recovers when a sole voter crashes while adding a second", () => {
  const cluster = new RaftCluster({ ...configurationOf([1n]), learners: [2n] });
  const { node, disk } = cluster.elect(1);
  const leader = cluster.member(1);
  leader.slowDisk = true;
  node.proposeConfiguration(change([{ kind: "addVoter", id: 2n }]));
  cluster.settle();
  cluster.messages.push(...leader.finishWrite());
  cluster.settle();
  // The write that makes the change's commit durable is still in progress.
  assertEquals(node.propose([command("ahead")]), "accepted");
  cluster.settle();
  disk.save(leader.writing!);
  leader.slowDisk = false;
  leader.restart();
  cluster.tick(50);
  cluster.propose("a");
  assertEquals([cluster.applied(1), cluster.applied(2)], [["a"], ["a"]]);
});
