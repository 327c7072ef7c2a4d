import { assert, assertEquals, assertThrows } from "@std/assert";
import { InvariantError } from "../../../src/base/assert.ts";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import {
  append,
  appendResponse,
  heartbeat,
  lead,
  member,
  only,
  vote,
  voteResponse,
} from "./harness/builders.ts";
import { RaftCluster } from "./harness/cluster.ts";

Deno.test("RaftNode votes once in a term, even if it crashes before responding", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(vote(2n, 2));
  assertEquals(only(subject.run(), "voteResponse"), [], "no response before the vote is durable");
  // The write reaches the disk, but the process crashes before sending the response.
  subject.disk.save(subject.writing!);
  subject.restart();
  subject.slowDisk = false;
  subject.node.step(vote(3n, 2));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, false);
  subject.node.step(vote(2n, 2));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode may vote again if its first vote was neither durable nor sent", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(vote(2n, 2));
  assertEquals(subject.run(), []);
  subject.restart();
  subject.slowDisk = false;
  subject.node.step(vote(3n, 2));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode restarts with its durable term and vote", () => {
  const subject = member({ terms: [1, 4], term: 7, vote: 3n });
  const { term, vote: voted, role } = subject.node.status();
  assertEquals([term, voted, role], [7, 3n, "follower"]);
});

Deno.test("RaftNode requests votes only when its own vote and its log are durable", () => {
  const subject = member({}, { preVote: false });
  subject.slowDisk = true;
  subject.node.campaign();
  assertEquals(subject.run(), []);
  assertEquals(subject.finishWrite().map(({ type }) => type), ["vote", "vote"]);
});

Deno.test("RaftNode counts its own vote only when it is durable", () => {
  const subject = member({ voters: configurationOf([1n]) });
  subject.slowDisk = true;
  subject.node.campaign();
  subject.run();
  assertEquals(subject.node.status().role, "candidate");
  subject.finishWrite();
  assertEquals(subject.node.status().role, "leader");
});

Deno.test("RaftNode compares last entries, not commit indexes, and grants ties", () => {
  const subject = member({ terms: [1, 1], term: 1, commit: 2 });
  subject.node.step(vote(2n, 2, { lastIndex: 2, lastTerm: 1 }));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode does not change term or vote for a pre-vote", () => {
  const subject = member({ term: 1 });
  subject.node.step(vote(2n, 2, { preVote: true }));
  const [response] = only(subject.run(), "voteResponse");
  assertEquals([response.granted, response.preVote, response.term], [true, true, 2]);
  subject.node.step(vote(3n, 2, { preVote: true }));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true, "a pre-vote is not binding");
  assertEquals([subject.node.term, subject.node.status().vote], [1, 0n]);
});

Deno.test("RaftNode sends its higher term to a pre-candidate with a longer log", () => {
  // Member 2 has the longer log, member 1 the higher term, and member 3 is down.
  const cluster = new RaftCluster(3);
  cluster.elect(2);
  cluster.isolate(1);
  cluster.propose("a");
  cluster.member(3).crash();
  cluster.member(1).disk.hardState = { term: 9, vote: 1n, commit: 0 };
  cluster.member(1).restart();
  cluster.member(2).restart();
  cluster.heal();
  cluster.tick(60);
  assertEquals(cluster.leader?.id, 2n);
  assertEquals(cluster.applied(1), ["a"]);
});

Deno.test("RaftNode as pre-candidate forgets its leader and can vote for others", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.member(1).crash();
  cluster.member(3).node.campaign();
  cluster.settle();
  const { role, leader } = cluster.member(3).node.status();
  assertEquals([role, leader], ["preCandidate", 0n], "member 2 still follows the old leader");
  cluster.elect(2);
});

Deno.test("RaftNode with pre-vote interoperates with members without it", () => {
  for (const withPreVote of [[1], [1, 2]]) {
    const cluster = new RaftCluster(configurationOf([]));
    const voters = configurationOf([1n, 2n, 3n]);
    for (const id of [1, 2, 3]) {
      cluster.add(BigInt(id), voters, { preVote: withPreVote.includes(id), electionTicks: 10 });
    }
    for (let round = 0; round < 4; round++) {
      cluster.tick(60);
      const { leader } = cluster;
      assert(leader !== undefined, "a leader is elected");
      cluster.isolate(Number(leader.id));
      cluster.tick(60);
      cluster.heal();
    }
    cluster.tick(60);
    cluster.propose("a");
    cluster.tick(3);
    for (const id of [1, 2, 3]) assertEquals(cluster.applied(id), ["a"]);
  }
});

Deno.test("RaftNode keeps one leader while two followers cannot reach each other", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.lost = ({ from, to }) => from !== 1n && to !== 1n;
  cluster.tick(100);
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [1n, 1]);
});

Deno.test("RaftNode keeps one leader when it is cut off from one of two followers", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.lost = ({ from, to }) => from + to === 3n;
  cluster.tick(100);
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [1n, 1]);
});

Deno.test("RaftNode is not deposed by a flapping member", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  for (let round = 0; round < 5; round++) {
    cluster.isolate(3);
    cluster.tick(50);
    cluster.heal();
    cluster.member(3).node.campaign();
    cluster.tick(5);
  }
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [1n, 1]);
  assertEquals(cluster.member(3).node.leader, 1n);
});

Deno.test("RaftNode elects a successor within a heartbeat when the leader's process exits", () => {
  const cluster = new RaftCluster(5, { heartbeatTicks: 2, electionTicks: 20 });
  cluster.elect(3);
  cluster.tick(5);
  cluster.member(3).crash();
  for (const id of [1, 2, 4, 5]) cluster.member(id).node.reportGone(3n);
  assertEquals(cluster.member(5).node.leader, 0n, "the exited leader is forgotten");
  cluster.tick(1);
  assertEquals(cluster.leader?.id, 1n, "the first in turn");
  assertEquals(cluster.leader?.node.term, 2, "one campaign");
});

Deno.test("RaftNode elects the second voter in turn when the first has a stale log", () => {
  const cluster = new RaftCluster(3, { heartbeatTicks: 2, electionTicks: 20 });
  cluster.elect(3);
  cluster.isolate(1);
  cluster.propose("the first does not hear of this");
  cluster.heal();
  cluster.member(3).crash();
  for (const id of [1, 2]) cluster.member(id).node.reportGone(3n);
  cluster.tick(3);
  assertEquals(cluster.leader?.id, 2n);
});

Deno.test("RaftNode splits no vote when two survivors time out at once", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(3);
  cluster.member(3).crash();
  for (const id of [1, 2]) cluster.member(id).node.campaign();
  cluster.settle();
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [1n, 2]);
});

Deno.test("RaftNode does not give way to a simultaneous rival that reaches no quorum", () => {
  const cluster = new RaftCluster(5);
  cluster.elect(5);
  for (const id of [4, 5]) cluster.member(id).crash();
  cluster.lost = ({ from, to }) => from !== 3n && to !== 3n;
  for (const id of [1, 2, 3]) cluster.member(id).node.campaign();
  cluster.settle();
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [3n, 2]);
});

Deno.test("RaftNode wins beside a simultaneous rival that cannot store its vote", () => {
  const cluster = new RaftCluster(5);
  cluster.elect(5);
  cluster.member(5).crash();
  for (const id of [3, 4]) cluster.member(id).node.reportGone(5n);
  cluster.member(1).slowDisk = true;
  for (const id of [1, 2]) cluster.member(id).node.campaign();
  cluster.settle();
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [2n, 2]);
});

Deno.test("RaftNode does not give way to a simultaneous campaign with a stale log", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(3);
  cluster.isolate(1);
  cluster.propose("the first does not hear of this");
  cluster.heal();
  cluster.member(3).crash();
  for (const id of [1, 2]) cluster.member(id).node.campaign();
  cluster.settle();
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [2n, 2]);
});

Deno.test("RaftNode keeps a leader that a minority reports as gone", () => {
  const cluster = new RaftCluster(3, { heartbeatTicks: 2, electionTicks: 20 });
  cluster.elect(3);
  for (let i = 0; i < 100; i++) {
    cluster.member(1 + i % 2).node.reportGone(3n);
    cluster.tick(3);
  }
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [3n, 1]);
});

Deno.test("RaftNode ignores reportGone() with lease reads", () => {
  const cluster = new RaftCluster(3, { readMode: "lease", electionTicks: 20 });
  cluster.elect(3);
  cluster.isolate(3);
  for (const id of [1, 2]) cluster.member(id).node.reportGone(3n);
  cluster.tick(15);
  assertEquals([cluster.leader?.id, cluster.member(1).node.leader], [3n, 3n]);
});

Deno.test("RaftNode ignores vote requests within an election timeout of hearing from its leader", () => {
  const subject = member({ term: 1 });
  subject.node.step(heartbeat(2n, 1));
  for (let tick = 0; tick < 9; tick++) subject.node.tick();
  subject.node.step(vote(3n, 5));
  assertEquals([subject.node.term, only(subject.run(), "voteResponse").length], [1, 0]);
  subject.node.tick();
  subject.node.step(vote(3n, 5));
  assertEquals([subject.node.term, only(subject.run(), "voteResponse")[0].granted], [5, true]);
});

Deno.test("RaftNode votes for a candidate missing from its configuration", () => {
  const subject = member({ term: 1 });
  subject.node.step(vote(7n, 2));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode as learner votes, because it may have been promoted without knowing", () => {
  const configuration = { ...configurationOf([2n, 3n]), learners: [1n] };
  const subject = member({ term: 1, voters: configuration });
  subject.node.step(vote(2n, 2));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
  for (let tick = 0; tick < 50; tick++) subject.node.tick();
  assertEquals(subject.node.status().role, "follower", "but it never campaigns");
});

Deno.test("RaftNode drops misaddressed messages, its own, and responses from non-members", () => {
  const subject = member({ terms: [1], term: 1 });
  const before = subject.node.status();
  subject.node.step({ ...append(2n, 9, 0, 0), to: 3n });
  subject.node.step({ ...vote(2n, 9), from: 1n });
  subject.node.step({ ...heartbeat(2n, 9), from: 0n });
  subject.node.step(appendResponse(7n, 9, 0));
  subject.node.step(voteResponse(7n, 9, { granted: false }));
  subject.node.step({ type: "heartbeatResponse", from: 7n, to: 1n, term: 9, readContext: 0 });
  subject.node.step({ type: "readIndex", from: 7n, to: 1n, term: 9, context: 1 });
  assertEquals(subject.node.status(), before);
  assertEquals(subject.run(), []);
});

Deno.test("RaftNode as leader steps down when it does not hear from a majority", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.isolate(1);
  for (let tick = 0; tick < 11; tick++) cluster.member(1).node.tick();
  cluster.settle();
  const { role, leader, term } = cluster.member(1).node.status();
  assertEquals([role, leader, term], ["follower", 0n, 1]);
});

Deno.test("RaftNode forgets a silent leader even if it cannot campaign", () => {
  const configuration = { ...configurationOf([2n, 3n]), learners: [1n] };
  const subject = member({ term: 1, voters: configuration });
  subject.node.step(heartbeat(2n, 1));
  assertEquals(subject.node.leader, 2n);
  for (let tick = 0; tick < 20; tick++) subject.node.tick();
  assertEquals([subject.node.leader, subject.node.readIndex(1)], [0n, "noLeader"]);
});

Deno.test("RaftNode stops when it sees two leaders in one term", () => {
  const subject = member({ term: 1 });
  subject.node.step(heartbeat(2n, 1));
  assertThrows(() => subject.node.step(heartbeat(3n, 1)), InvariantError, "two leaders");
  const leader = member({});
  const term = lead(leader);
  assertThrows(() => leader.node.step(append(3n, term, 0, 0)), InvariantError, "two leaders");
});

Deno.test("RaftNode ignores late pre-votes for an earlier campaign", () => {
  const subject = member({ term: 3 });
  subject.node.campaign();
  subject.run();
  subject.node.step(voteResponse(2n, 3, { preVote: true }));
  assertEquals(subject.node.status().role, "preCandidate");
  subject.node.step(voteResponse(2n, 4, { preVote: true }));
  assertEquals(subject.node.status().role, "candidate");
});

Deno.test("RaftNode adopts the commit index in a rejected vote", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  subject.node.campaign();
  subject.node.step(
    voteResponse(2n, 1, { preVote: true, granted: false, commit: 1, commitTerm: 1 }),
  );
  assertEquals(subject.node.commit, 1);
  // A commit index is ignored if the entry is missing here or has another term.
  subject.node.step(
    voteResponse(3n, 1, { preVote: true, granted: false, commit: 9, commitTerm: 1 }),
  );
  subject.node.step(
    voteResponse(3n, 1, { preVote: true, granted: false, commit: 2, commitTerm: 5 }),
  );
  assertEquals(subject.node.commit, 1);
});

Deno.test("RaftNode.ready() reports role, leader and term when one of them changed", () => {
  const subject = member({}, { preVote: false });
  assertEquals(subject.node.hasReady(), false);
  subject.node.campaign();
  assertEquals(subject.node.ready().roleChange, { role: "candidate", leader: 0n, term: 1 });
  assertEquals(subject.node.ready().roleChange, null);
  subject.node.step(heartbeat(2n, 1));
  assertEquals(subject.node.ready().roleChange, { role: "follower", leader: 2n, term: 1 });
});
