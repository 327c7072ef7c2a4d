import { assertEquals, assertThrows } from "@std/assert";
import { type Configuration, configurationOf } from "../../../src/core/raft/configuration.ts";
import { encodeConfigurationChange } from "../../../src/core/raft/configuration_change.ts";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import { RaftNode } from "../../../src/core/raft/node.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { EMPTY_HARD_STATE } from "../../../src/core/raft/hard_state.ts";
import {
  append,
  appendResponse,
  change,
  heartbeat,
  heartbeatResponse,
  lead,
  member,
  only,
  voteResponse,
} from "./harness/builders.ts";
import { command, RaftCluster } from "./harness/cluster.ts";
import type { TestMember, TestOptions } from "./harness/member.ts";

/** A leader of term 1 that has committed its first entry. */
function leader(options: TestOptions = {}): TestMember {
  const subject = member({}, options);
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 1));
  subject.run();
  return subject;
}

Deno.test("RaftNode.readIndex() waits until the leader has committed in its term", () => {
  const subject = member({ terms: [1, 1], term: 1, commit: 1 });
  const term = lead(subject);
  assertEquals(subject.node.readIndex(1), "accepted");
  subject.run();
  subject.node.step(heartbeatResponse(2n, term));
  subject.run();
  assertEquals(subject.reads, [], "the previous leader may have committed entry 2");
  subject.node.step(appendResponse(2n, term, 3));
  const [round] = only(subject.run(), "heartbeat");
  assertEquals(subject.reads, []);
  subject.node.step(heartbeatResponse(2n, term, round.readContext));
  subject.run();
  assertEquals(subject.reads, [{ context: 1, index: 3 }]);
});

Deno.test("RaftNode.readIndex() is not confirmed by a response to an earlier heartbeat", () => {
  const subject = leader();
  subject.node.readIndex(1);
  const [first] = only(subject.run(), "heartbeat");
  // A second read arrives while the responses to the first round are in flight.
  subject.node.readIndex(2);
  const [second] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, first.readContext));
  subject.run();
  assertEquals(subject.reads.map(({ context }) => context), [1]);
  subject.node.step(heartbeatResponse(3n, 1, first.readContext));
  subject.run();
  assertEquals(subject.reads.map(({ context }) => context), [1]);
  subject.node.step(heartbeatResponse(3n, 1, second.readContext));
  subject.run();
  assertEquals(subject.reads.map(({ context }) => context), [1, 2]);
});

Deno.test("RaftNode.readIndex() is confirmed by a response to a later round", () => {
  const subject = leader();
  subject.node.readIndex(1);
  subject.run();
  subject.node.readIndex(2);
  const [second] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(3n, 1, second.readContext));
  subject.run();
  assertEquals(subject.reads.map(({ context }) => context), [1, 2]);
});

Deno.test("RaftNode.readIndex() is not confirmed by responses from another term", () => {
  const subject = leader();
  subject.node.readIndex(1);
  const [round] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 0, round.readContext));
  subject.run();
  assertEquals(subject.reads, []);
  subject.node.step(heartbeatResponse(2n, 2, round.readContext));
  subject.run();
  assertEquals([subject.node.isLeader, subject.reads], [false, []]);
});

Deno.test("RaftNode.readIndex() needs a majority of voters, not learners", () => {
  const voters = { ...configurationOf([1n, 2n, 3n]), learners: [4n, 5n] };
  const subject = member({ voters });
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 1));
  subject.node.readIndex(1);
  const [round] = only(subject.run(), "heartbeat");
  for (const id of [4n, 5n]) subject.node.step(heartbeatResponse(id, 1, round.readContext));
  subject.run();
  assertEquals(subject.reads, []);
  subject.node.step(heartbeatResponse(3n, 1, round.readContext));
  subject.run();
  assertEquals(subject.reads, [{ context: 1, index: 1 }]);
});

Deno.test("RaftNode.readIndex() never completes on a deposed leader", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.isolate(1);
  cluster.member(1).node.readIndex(1);
  for (let i = 0; i < 15; i++) {
    for (const id of [2, 3]) cluster.member(id).node.tick();
  }
  cluster.settle();
  for (let i = 0; i < 20; i++) {
    for (const id of [2, 3]) cluster.member(id).node.tick();
    cluster.settle();
  }
  cluster.propose("newer");
  cluster.heal();
  cluster.tick(5);
  assertEquals(cluster.member(1).reads, []);
});

Deno.test("RaftNode.readIndex() retries a lost round with the next heartbeat", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.lost = ({ type }) => type === "heartbeat";
  cluster.member(1).node.readIndex(1);
  cluster.settle();
  cluster.heal();
  assertEquals(cluster.member(1).reads, []);
  cluster.tick();
  assertEquals(cluster.member(1).reads, [{ context: 1, index: 1 }]);
});

Deno.test("RaftNode.readIndex() of followers and learners goes through the leader", () => {
  const cluster = new RaftCluster({ ...configurationOf([1n, 2n]), learners: [3n] });
  cluster.elect(1);
  cluster.propose("a");
  for (const id of [2, 3]) assertEquals(cluster.member(id).node.readIndex(10 + id), "accepted");
  cluster.settle();
  assertEquals(cluster.member(2).reads, [{ context: 12, index: 2 }]);
  assertEquals(cluster.member(3).reads, [{ context: 13, index: 2 }]);
});

/** A leader of term 2 in this configuration, which has committed its first entry. */
function leaderOf(voters: Configuration, options: TestOptions = {}): TestMember {
  const subject = member({ voters, term: 1 }, options);
  subject.node.campaign();
  const responses = [
    (id: bigint) => voteResponse(id, 2, { preVote: true }),
    (id: bigint) => voteResponse(id, 2),
    (id: bigint) => appendResponse(id, 2, 1),
  ];
  for (const responseOf of responses) {
    subject.run();
    for (const id of [2n, 3n, 4n]) subject.node.step(responseOf(id));
  }
  subject.run();
  assertEquals([subject.node.isLeader, subject.node.commit], [true, 1]);
  return subject;
}

/** Sends a request from each reader. Returns those that get their response without a round. */
function answeredAtOnce(subject: TestMember, readers: bigint[], term = 2): bigint[] {
  for (const from of readers) {
    subject.node.step({ type: "readIndex", from, to: 1n, term, context: 1 });
  }
  return only(subject.run(), "readIndexResponse").map(({ to }) => to);
}

const THREE = configurationOf([1n, 2n, 3n]);

Deno.test("RaftNode skips the round for a voter of three, but not for a learner", () => {
  assertEquals(answeredAtOnce(leaderOf({ ...THREE, learners: [4n] }), [2n, 3n, 4n]), [2n, 3n]);
});

Deno.test("RaftNode skips the round only with both majorities of a joint configuration", () => {
  const subject = leaderOf({ ...THREE, outgoing: [1n, 2n, 4n] });
  assertEquals(answeredAtOnce(subject, [2n, 3n, 4n]), [2n]);
});

Deno.test("RaftNode skips no round for a request of another term", () => {
  for (const term of [1, 3]) assertEquals(answeredAtOnce(leaderOf(THREE), [2n], term), []);
});

Deno.test("RaftNode skips no round after its own removal", () => {
  const subject = leaderOf(THREE);
  subject.node.proposeConfiguration(change([{ kind: "remove", id: 1n }]));
  subject.run();
  subject.node.step(appendResponse(2n, 2, 2));
  subject.run();
  assertEquals([subject.node.isLeader, subject.node.configuration.voters], [true, [2n, 3n]]);
  assertEquals(answeredAtOnce(subject, [2n, 3n]), []);
});

Deno.test("RaftNode holds a follower's request until the term's first commit", () => {
  const subject = member({ terms: [1, 1], term: 1, commit: 1 });
  lead(subject);
  assertEquals(answeredAtOnce(subject, [2n]), []);
  subject.node.step(appendResponse(3n, 2, 3));
  assertEquals(only(subject.run(), "readIndexResponse").map(({ index }) => index), [3]);
});

Deno.test("RaftNode lets a request confirm no other read, and no lease", () => {
  const four = leaderOf(configurationOf([1n, 2n, 3n, 4n]));
  assertEquals(answeredAtOnce(four, [2n, 3n, 4n]), []);
  for (const readMode of ["readIndex", "lease"] as const) {
    // The leader's own reads arrive before, with and after the request.
    const subject = leaderOf(THREE, { readMode });
    subject.node.readIndex(1);
    subject.run();
    subject.node.readIndex(2);
    assertEquals(answeredAtOnce(subject, [2n]), [2n]);
    subject.node.readIndex(3);
    subject.run();
    assertEquals(subject.reads, []);
  }
});

Deno.test("RaftNode.readIndex() gives a follower an index that it may not have applied yet", () => {
  const subject = member({ term: 1 });
  subject.node.step(append(2n, 1, 0, 0, [1], 0));
  subject.node.readIndex(1);
  subject.run();
  subject.node.step({ type: "readIndexResponse", from: 2n, to: 1n, term: 1, context: 1, index: 1 });
  subject.run();
  assertEquals([subject.reads, subject.appliedIndex], [[{ context: 1, index: 1 }], 0]);
});

Deno.test("RaftNode.readIndex() is rejected without a leader or beyond readsMax", () => {
  assertEquals(member({}).node.readIndex(1), "noLeader");
  const subject = leader({ readsMax: 2 });
  assertEquals([1, 2, 3].map((context) => subject.node.readIndex(context)), [
    "accepted",
    "accepted",
    "notReady",
  ]);
  const [round] = only(subject.run(), "heartbeat");
  assertEquals(subject.node.readIndex(4), "notReady");
  subject.node.step(heartbeatResponse(2n, 1, round.readContext));
  assertEquals(subject.node.readIndex(5), "accepted");
});

Deno.test("RaftNode in lease mode serves reads without a round while it holds the lease", () => {
  const subject = leader({ readMode: "lease" });
  subject.node.tick();
  subject.node.readIndex(1);
  const beats = only(subject.run(), "heartbeat");
  assertEquals(subject.reads, [], "no quorum has confirmed a heartbeat yet");
  subject.node.step(heartbeatResponse(2n, 1, beats[beats.length - 1].readContext));
  subject.run();
  assertEquals(subject.reads.length, 1);
  subject.node.readIndex(2);
  assertEquals(only(subject.run(), "heartbeat"), []);
  assertEquals(subject.reads.length, 2);
  // Without further responses, the lease expires before any follower could vote for another member.
  for (let i = 0; i < 8; i++) subject.node.tick();
  subject.run();
  subject.node.readIndex(3);
  subject.run();
  assertEquals(subject.reads.length, 2);
});

Deno.test("RaftNode in lease mode measures the lease by the clock, not by late ticks", () => {
  const subject = leader({ readMode: "lease" });
  subject.node.readIndex(1);
  const [round] = only(subject.node.ready(100).messages, "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, round.readContext));
  subject.run();
  const isReadAtOnce = (clockTicks: number) => {
    subject.node.readIndex(clockTicks);
    return subject.node.ready(clockTicks).reads.length === 1;
  };
  assertEquals([107, 108].map(isReadAtOnce), [true, false]);
});

Deno.test("RaftNode in lease mode confirms no read by heartbeat before the term's first commit", () => {
  const subject = member({ terms: [1, 1], term: 1, commit: 1 }, { readMode: "lease" });
  const term = lead(subject);
  subject.node.readIndex(1);
  subject.node.tick();
  const [beat] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, term, beat.readContext));
  subject.run();
  assertEquals(subject.reads, [], "the previous leader may have committed entry 2");
});

Deno.test("RaftNode in lease mode gives up its lease once it has sent timeoutNow", () => {
  const subject = leader({ readMode: "lease" });
  subject.node.tick();
  const [beat] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, beat.readContext));
  subject.run();
  subject.node.transferLeadership(2n);
  assertEquals(only(subject.run(), "timeoutNow").length, 1);
  subject.node.readIndex(1);
  subject.run();
  assertEquals(subject.reads, []);
  // In a later term it can hold a lease again.
  subject.node.step(heartbeat(2n, 2));
  const term = lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, term, subject.node.lastIndex));
  for (let i = 0; i < 8; i++) subject.node.tick();
  for (const { to, readContext } of only(subject.run(), "heartbeat")) {
    subject.node.step(heartbeatResponse(to, term, readContext));
  }
  subject.run();
  subject.node.readIndex(2);
  subject.run();
  assertEquals(subject.reads.map(({ context }) => context), [2]);
});

Deno.test("RaftNode in lease mode holds no lease during or after its own removal", () => {
  const subject = leader({ readMode: "lease" });
  const confirm = () => {
    subject.node.tick();
    for (const { to, readContext } of only(subject.run(), "heartbeat")) {
      subject.node.step(heartbeatResponse(to, 1, readContext));
    }
  };
  const isReadAtOnce = (context: number): boolean => {
    subject.node.readIndex(context);
    subject.run();
    return subject.reads.some((read) => read.context === context);
  };
  confirm();
  assertEquals(isReadAtOnce(1), true);
  subject.node.proposeConfiguration(change([{ kind: "remove", id: 1n }]));
  // The others may apply the removal first and elect a successor.
  confirm();
  assertEquals(isReadAtOnce(2), false);
  for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 2));
  subject.run();
  assertEquals(subject.node.configuration.voters, [2n, 3n]);
  confirm();
  assertEquals([subject.node.isLeader, isReadAtOnce(3)], [true, false]);
});

Deno.test("RaftNode in lease mode keeps its leader despite late responses and unapplied changes", () => {
  const subject = member({ terms: [1], term: 1, commit: 1 }, { readMode: "lease" });
  for (let i = 0; i < 10; i++) subject.node.tick();
  subject.run();
  // Member 4 leads, but this member has not yet applied the change that added it.
  const data = encodeConfigurationChange(change([{ kind: "addLearner", id: 9n }]));
  const entry = { term: 1, index: 2, kind: EntryKind.Configuration, data };
  subject.node.step({ ...append(4n, 3, 1, 1, [], 2), entries: [entry] });
  subject.run();
  const follows = () => [
    subject.node.configuration.learners,
    subject.node.term,
    subject.node.leader,
  ];
  assertEquals(follows(), [[9n], 3, 4n]);
  // Responses to its earlier requests arrive with a higher term.
  subject.node.step(voteResponse(3n, 7, { granted: false }));
  subject.node.step(voteResponse(3n, 7, { granted: false, preVote: true }));
  subject.node.step(appendResponse(3n, 7, 0, { rejected: true }));
  subject.node.reportGone(4n);
  assertEquals(follows(), [[9n], 3, 4n]);
  // The leader of that term is accepted.
  subject.node.step(heartbeat(3n, 7));
  assertEquals(follows(), [[9n], 7, 3n]);
});

Deno.test("RaftNode in lease mode refuses votes for an election timeout after a restart", () => {
  const subject = member({ term: 1 }, { readMode: "lease" });
  const request = { preVote: false, lastIndex: 0, lastTerm: 0, transfer: false };
  subject.node.step({ type: "vote", from: 3n, to: 1n, term: 2, ...request });
  assertEquals([subject.node.term, subject.run().length], [1, 0]);
  for (let i = 0; i < 10; i++) subject.node.tick();
  subject.run();
  subject.node.step({ type: "vote", from: 3n, to: 1n, term: 2, ...request });
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode rejects invalid options, such as lease reads without check-quorum", () => {
  const recovered = {
    hardState: EMPTY_HARD_STATE,
    snapshot: null,
    entries: [],
    configuration: configurationOf([1n]),
  };
  const options = { id: 1n, electionTicks: 10, heartbeatTicks: 1, prng: new SeededPrng(1) };
  assertThrows(
    () => new RaftNode({ ...options, recovered, readMode: "lease", checkQuorum: false }),
    RangeError,
    "checkQuorum",
  );
  assertThrows(
    () => new RaftNode({ ...options, recovered, electionTicks: 1 }),
    RangeError,
    "above",
  );
  assertThrows(
    () => new RaftNode({ ...options, recovered, readsMax: 0 }),
    RangeError,
    "at least 1",
  );
});

Deno.test("RaftNode serves reads of a leader whose proposals wait for its own slow disk", () => {
  const subject = leader();
  subject.slowDisk = true;
  subject.node.propose([command("x")]);
  subject.node.readIndex(1);
  const [round] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, round.readContext));
  subject.run();
  assertEquals(subject.reads, [{ context: 1, index: 1 }]);
});

Deno.test("RaftNode as follower does not confirm the reads of a stale leader", () => {
  const subject = member({ term: 3 });
  subject.node.step(heartbeat(2n, 2, { readContext: 5 }));
  assertEquals(only(subject.run(), "heartbeatResponse"), []);
});
