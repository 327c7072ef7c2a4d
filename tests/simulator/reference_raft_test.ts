/** Violates Raft's rules on purpose, to show that the reference implementation notices. */
import { assertEquals, assertNotEquals } from "@std/assert";
import type { MemberId } from "../../src/base/ids.ts";
import { configurationOf } from "../../src/core/raft/configuration.ts";
import type { Ready } from "../../src/core/raft/ready.ts";
import { ReferenceLeader } from "./checks/reference_leader.ts";
import { ReferenceMember } from "./checks/reference_member.ts";
import { ReferenceWindow } from "./checks/reference_window.ts";
import { appendResponse, heartbeat, lead, member, vote } from "../core/raft/harness/builders.ts";
import { RaftCluster } from "../core/raft/harness/cluster.ts";
import { TestMember } from "../core/raft/harness/member.ts";
import { entriesFrom } from "../../src/storage/conformance/fixtures.ts";
import { SeededPrng } from "../../src/base/prng.ts";

/** A member, its options and the violations reported so far. */
function watched() {
  const made = member({ terms: [1, 1], term: 1 });
  const options = {
    id: 1n,
    electionTicks: 10,
    heartbeatTicks: 1,
    prng: new SeededPrng(1),
    recovered: made.disk.recover(),
  };
  const faults: string[] = [];
  return { made, options, faults, report: (fault: string) => void faults.push(fault) };
}

Deno.test("ReferenceMember detects missing and unexpected messages", () => {
  const faultsWith = (injectBug: (ready: Ready) => Ready) => {
    const { made: { node }, options, faults, report } = watched();
    const member = new ReferenceMember(node, options, report);
    for (const message of [heartbeat(2n, 1), vote(3n, 1, { lastIndex: 1, lastTerm: 1 })]) {
      const outcome = member.outcomeOf(message, false);
      node.step(message);
      member.received(message, outcome);
    }
    member.turnEnded(injectBug(node.ready()));
    return faults;
  };
  assertEquals(faultsWith((ready) => ready), []);
  assertEquals(faultsWith((ready) => ({ ...ready, messages: ready.messages.slice(1) })), [
    "does not send heartbeatResponse to 2 in 1 for 0",
  ]);
  const yes = (ready: Ready) =>
    ready.messages.map((message) =>
      message.type === "voteResponse" ? { ...message, granted: true } : message
    );
  assertEquals(faultsWith((ready) => ({ ...ready, messages: yes(ready) })), [
    "unexpectedly sends yes to 3, for a vote in 1",
    "does not send no to 3, for a vote in 1",
  ]);
});

Deno.test("ReferenceMember detects a wrong state after a message", () => {
  const { made: { node }, options, faults, report } = watched();
  const member = new ReferenceMember(node, options, report);
  const message = heartbeat(2n, 3);
  // The node never received the message.
  member.received(message, member.outcomeOf(message, false));
  assertEquals(faults, [
    "has term 1 after a heartbeat, and not 3",
    "has leader 0 after a heartbeat, and not 2",
  ]);
});

Deno.test("WatchedRaft accepts a read index response from before a restart, and adopts its term", () => {
  const { node } = new TestMember(1n, configurationOf([1n, 2n, 3n]), { isWatched: true });
  node.step({ type: "readIndexResponse", from: 2n, to: 1n, term: 3, context: 7, index: 5 });
  const { reads } = node.ready();
  assertEquals([node.term, reads], [3, [{ context: 7, index: 5 }]]);
});

/** A watched leader whose `timeoutNow` messages are lost. */
function losingTimeoutNow() {
  const cluster = new RaftCluster(3, { isWatched: true });
  cluster.tick(30);
  cluster.lost = ({ type }) => type === "timeoutNow";
  const leader = cluster.leader!;
  return { cluster, leader, others: [1n, 2n, 3n].filter((id) => id !== leader.id) };
}

Deno.test("WatchedRaft accepts a transfer that is redirected and then redirected back", () => {
  const { cluster, leader, others: [one, other] } = losingTimeoutNow();
  // This member lags, so it is not sent `timeoutNow`.
  cluster.member(other).crash();
  cluster.propose("a");
  const transferLeadership = (...to: MemberId[]) => {
    for (const id of to) {
      assertEquals(leader.node.transferLeadership(id), "started");
      cluster.settle();
    }
  };
  transferLeadership(one, other, one);
  cluster.tick(5);
  transferLeadership(other, one);
  cluster.tick(9);
  assertEquals(leader.node.status().transferee, one);
  cluster.tick();
  assertEquals([leader.node.isLeader, leader.node.status().transferee], [true, 0n]);
});

Deno.test("WatchedRaft accepts a transfer that lasts while the disk is stalled", () => {
  const { cluster, leader } = losingTimeoutNow();
  leader.slowDisk = true;
  cluster.propose("a");
  cluster.tick(80);
  assertEquals(leader.node.isLeader, true);
  assertNotEquals(leader.node.status().transferee, 0n);
});

Deno.test("ReferenceLeader detects late commits, late appends and unconfirmed reads", () => {
  const { made, options, faults, report } = watched();
  const term = lead(made);
  made.run();
  const leader = new ReferenceLeader(made.node, options, report);
  const none: Ready = {
    roleChange: null,
    write: null,
    messages: [],
    committed: [],
    reads: [],
    lostEntries: [],
  };
  leader.received(appendResponse(2n, term, 3));
  leader.readRequested(1n, 7);
  leader.turnEnded({ ...none, reads: [{ context: 7, index: 3 }, { context: 8, index: 3 }] }, 0);
  assertEquals(faults, [
    "keeps probing 2 after its acknowledgement",
    "has committed 0, though a quorum holds 3",
    "releases read 7 of 1 without a quorum",
    "releases read 8 of 1, which was never requested",
    "does not send 3 the entries after 0",
  ]);
});

Deno.test("ReferenceWindow detects appends beyond the window, by size or after a rejection", () => {
  const { options } = watched();
  const ahead = (bytesMax: number, isRefused: boolean) => {
    const window = new ReferenceWindow({ ...options, inflightBytesMax: bytesMax });
    window.accepted(appendResponse(2n, 1, 1), 0, false);
    if (isRefused) {
      window.refused();
      window.accepted(appendResponse(2n, 1, 1), 1, false);
    }
    return [2, 3, 4].map((index) => window.sent(entriesFrom(index, [1])) === null);
  };
  assertEquals(ahead(1_000, false), [true, true, true]);
  assertEquals(ahead(1_000, true), [true, true, false]);
  assertEquals(ahead(1, false), [true, false, false]);
});

Deno.test("ReferenceWindow tracks when a commit notice is due", () => {
  const window = new ReferenceWindow(watched().options);
  const isNoticeDue = (hintIndex: number, index: number) => {
    window.accepted({ ...appendResponse(2n, 1, index), hintIndex }, index - 1, false);
    return window.isCommitNoticeDue;
  };
  assertEquals([isNoticeDue(0, 1), isNoticeDue(1, 2)], [true, false]);
  window.flushCommitNotice();
  assertEquals(window.isCommitNoticeDue, true);
});
