import { assert, assertEquals, assertLess } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import type { Message } from "../../../src/core/raft/message.ts";
import {
  append,
  appendResponse,
  entries,
  heartbeat,
  heartbeatResponse,
  lead,
  member,
  only,
  voteResponse,
} from "./harness/builders.ts";
import { command, RaftCluster } from "./harness/cluster.ts";
import type { TestMember, TestOptions } from "./harness/member.ts";

/** A leader of three voters whose followers are up to date. */
function leader(options: TestOptions = {}): TestMember {
  const subject = member({}, options);
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 1));
  subject.node.step(appendResponse(3n, 1, 1));
  subject.run();
  return subject;
}

function propose(subject: TestMember, count: number): void {
  subject.node.propose(Array.from({ length: count }, () => command("x")));
}

function progressOf(subject: TestMember, id: bigint) {
  const found = subject.node.status().progress.find((progress) => progress.id === id);
  assert(found !== undefined);
  return found;
}

Deno.test("RaftNode as follower does not truncate its log for a delayed append", () => {
  const subject = member({ terms: [1, 1, 1], term: 1 });
  subject.node.step(append(2n, 1, 0, 0, [1]));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.index, subject.node.status().lastIndex], [1, 3]);
});

Deno.test("RaftNode as follower commits only what the append has verified", () => {
  const subject = member({ terms: [1, 1, 1], term: 2 });
  subject.node.step(append(2n, 2, 1, 1, [], 3));
  subject.run();
  assertEquals(subject.node.commit, 1, "entries 2 and 3 may differ from the leader's");
});

Deno.test("RaftNode as leader caps a heartbeat's commit index at the follower's match index", () => {
  const subject = leader();
  propose(subject, 1);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 2));
  subject.run();
  subject.node.tick();
  const sent = only(subject.run(), "heartbeat");
  assertEquals(sent.map(({ to, commit }) => [to, commit]), [[2n, 2], [3n, 1]]);
});

Deno.test("RaftNode as follower acknowledges an append for a compacted prefix", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.propose("a", "b");
  cluster.tick();
  const subject = cluster.member(2);
  subject.compact();
  subject.node.step({ ...append(1n, 1, 0, 0, [1, 1]), to: 2n });
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.rejected, response.index], [false, 3]);
});

Deno.test("RaftNode as follower drops an append with inconsistent indexes or terms", () => {
  const subject = member({ terms: [1], term: 2 });
  const good = append(2n, 2, 1, 1, [1, 2]);
  const [first, second] = good.entries;
  for (const bad of [[second], [first, first], [second, first], [{ ...first, term: 3 }]]) {
    subject.node.step({ ...good, entries: bad });
    assertEquals(subject.run(), []);
  }
  assertEquals(subject.node.status().lastIndex, 1);
});

Deno.test("RaftNode finds the end of a long divergence with few probes", () => {
  const cases: [leader: number[], follower: number[]][] = [
    [[1, ...Array(200).fill(3), 5], [1, ...Array(200).fill(2)]],
    [[1, ...Array(200).fill(2), 5], [1, ...Array(200).fill(3)]],
    [[1, 1, 5], [1, ...Array(300).fill(4)]],
    [[1, ...Array(300).fill(4)], [1, 2, 3]],
  ];
  for (const [mine, theirs] of cases) {
    const cluster = new RaftCluster(3);
    for (const [id, terms] of [[1, mine], [2, theirs]] as const) {
      const { disk } = cluster.member(id);
      disk.entries = entries(1, ...terms);
      disk.hardState = { term: 6, vote: 0n, commit: 0 };
      cluster.member(id).restart();
    }
    cluster.isolate(2);
    cluster.elect(1);
    cluster.heal();
    let refusals = 0;
    cluster.lost = (message) => {
      if (message.type === "appendResponse" && message.rejected) refusals++;
      return false;
    };
    cluster.tick(5);
    assertEquals(cluster.member(2).disk.entries, cluster.member(1).disk.entries);
    assertLess(refusals, 5);
  }
});

Deno.test("RaftNode as leader pauses when the window is full and resumes on acknowledgement", () => {
  const subject = leader({ inflightMessagesMax: 2, appendBytesMax: 1 });
  propose(subject, 5);
  const sent = only(subject.run(), "append").filter(({ to }) => to === 2n);
  assertEquals(sent.map(({ prevIndex, entries }) => [prevIndex, entries.length]), [[1, 1], [2, 1]]);
  subject.node.step(appendResponse(2n, 1, 2));
  const more = only(subject.run(), "append").filter(({ to }) => to === 2n);
  assertEquals(more.filter(({ entries }) => entries.length > 0).map(({ prevIndex }) => prevIndex), [
    3,
  ]);
  // The acknowledgements are lost. A heartbeat response lets one empty append through, which
  // detects that.
  subject.node.step(heartbeatResponse(2n, 1));
  const poke = only(subject.run(), "append").filter(({ to }) => to === 2n);
  assertEquals(poke.map(({ prevIndex, entries }) => [prevIndex, entries.length]), [[4, 0]]);
  assertEquals(progressOf(subject, 2n).paused, true);
});

Deno.test("RaftNode as leader resets the window when a follower returns to probe", () => {
  const subject = leader({ inflightMessagesMax: 2, appendBytesMax: 1 });
  propose(subject, 5);
  subject.run();
  subject.node.reportUnreachable(2n);
  subject.run();
  const { state, inflightMessages, next } = progressOf(subject, 2n);
  assertEquals([state, inflightMessages, next], ["probe", 0, 2]);
});

Deno.test("RaftNode recovers a follower whose messages were all lost", () => {
  const cluster = new RaftCluster(3, { inflightMessagesMax: 2, appendBytesMax: 1 });
  cluster.elect(1);
  cluster.lost = ({ type, to }) => type === "append" && to === 3n;
  cluster.propose("a", "b", "c", "d");
  cluster.heal();
  cluster.tick(3);
  assertEquals(cluster.applied(3), ["a", "b", "c", "d"]);
});

Deno.test("RaftNode as leader keeps next above match for any responses", async () => {
  const response = fc.record({
    rejected: fc.boolean(),
    index: fc.nat(6),
    hintIndex: fc.nat(8),
    hintTerm: fc.nat(2),
    alive: fc.boolean(),
  });
  await fc.assert(fc.property(fc.array(response, { maxLength: 40 }), (responses) => {
    const subject = leader({ inflightMessagesMax: 2 });
    propose(subject, 5);
    subject.run();
    let matched = 0;
    for (const { rejected, index, hintIndex, hintTerm, alive } of responses) {
      if (alive) subject.node.step(heartbeatResponse(2n, 1));
      else subject.node.step(appendResponse(2n, 1, index, { rejected, hintIndex, hintTerm }));
      subject.run();
      const { match, next } = progressOf(subject, 2n);
      assert(match >= matched && match < next, `match ${match}, next ${next}`);
      matched = match;
    }
  }));
});

Deno.test("RaftNode tolerates duplicated and reordered messages of every type", () => {
  const cluster = new RaftCluster(3);
  const seen: Message[] = [];
  cluster.lost = (message) => {
    seen.push(message);
    return false;
  };
  cluster.elect(1);
  cluster.propose("a", "b");
  cluster.member(2).node.readIndex(1);
  cluster.settle();
  cluster.tick(2);
  const before = [1, 2, 3].map((id) => cluster.member(id).node.status());
  cluster.messages = [...seen, ...seen.toReversed()];
  cluster.heal();
  cluster.settle();
  for (const [i, old] of before.entries()) {
    const now = cluster.member(i + 1).node.status();
    assertEquals([now.term, now.lastIndex, now.commit], [old.term, old.lastIndex, old.commit]);
    for (const [j, progress] of old.progress.entries()) {
      assertEquals(now.progress[j].match, progress.match);
    }
  }
});

Deno.test("RaftNode as leader does not amplify duplicated and reordered messages", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const prng = new SeededPrng(seed);
    const cluster = new RaftCluster(3, { appendBytesMax: 1, heartbeatTicks: 4, electionTicks: 40 });
    const leader = cluster.elect(1);
    leader.node.propose(Array.from({ length: 100 }, () => command("x")));
    cluster.run();
    let deliveries = 0;
    for (; cluster.messages.length > 0; deliveries++) {
      assertLess(deliveries, 5_000, "for 100 entries to two followers");
      const position = prng.between(0, cluster.messages.length);
      if (prng.chance(0.2)) cluster.messages.push(cluster.messages[position]);
      cluster.deliver(position);
    }
    cluster.tick(12);
    assertEquals(cluster.applied(3).length, 100, "heartbeats trigger the missing appends");
  }
});

Deno.test("RaftNode.propose() limits uncommitted bytes, and accepts again after the commit", () => {
  const subject = leader({ uncommittedBytesMax: 40 });
  assertEquals(subject.node.propose([command("xx"), command("xx")]), "accepted", "36 of 40 bytes");
  assertEquals(subject.node.propose([command("x")]), "overloaded");
  subject.run();
  assertEquals(subject.node.status().uncommittedBytes, 36);
  subject.node.step(appendResponse(2n, 1, 3));
  assertEquals(subject.node.status().uncommittedBytes, 0);
  // With nothing uncommitted, a proposal of any size is accepted.
  assertEquals(subject.node.propose([new Uint8Array(1000)]), "accepted");
});

Deno.test("RaftNode counts an earlier leader's uncommitted entries against the limit", () => {
  const subject = member({ terms: [1, 1], term: 1 }, { uncommittedBytesMax: 60 });
  lead(subject);
  subject.run();
  assertEquals(subject.node.status().uncommittedBytes, 3 * 16 + 6);
  subject.node.step(appendResponse(2n, 2, 3));
  assertEquals(subject.node.status().uncommittedBytes, 0);
});

Deno.test("RaftNode.propose() is rejected by a non-leader", () => {
  assertEquals(member({}).node.propose([command("x")]), "notLeader");
});

Deno.test("RaftNode as leader sends a new commit index immediately", () => {
  const subject = leader();
  propose(subject, 1);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 2));
  const sent = only(subject.run(), "append");
  assertEquals(sent.map(({ to, commit, entries }) => [to, commit, entries.length]), [
    [2n, 2, 0],
    [3n, 2, 0],
  ]);
});

Deno.test("RaftNode.ready() returns committed entries in bounded batches", () => {
  const subject = member({ terms: [1, 1, 1], term: 1, commit: 3 }, { committedBytesMax: 1 });
  const portions: number[] = [];
  subject.onReady = ({ committed }) => portions.push(committed.length);
  subject.run();
  assertEquals(portions, [1, 1, 1]);
});

Deno.test("RaftNode sends its higher term to a stale leader", () => {
  for (const message of [append(2n, 1, 0, 0), heartbeat(2n, 1)]) {
    const subject = member({ term: 5 });
    subject.node.step(message);
    const [response] = only(subject.run(), "appendResponse");
    assertEquals([response.term, response.rejected], [5, true]);
  }
});

Deno.test("RaftNode as leader updates uncommitted bytes when a late vote advances the commit index", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  lead(subject);
  subject.run();
  subject.node.step(voteResponse(3n, 2, { granted: true, commit: 2, commitTerm: 1 }));
  assertEquals([subject.node.commit, subject.node.status().uncommittedBytes], [2, 16]);
  subject.node.step(appendResponse(2n, 2, 3));
  assertEquals([subject.node.commit, subject.node.status().uncommittedBytes], [3, 0]);
});

Deno.test("RaftNode as leader defers a commit notice to the next append or flush on request", () => {
  const subject = leader({ heartbeatTicks: 2 });
  const sent = () => subject.run().flatMap((each) => each.type === "append" ? [each] : []);
  const appends = () => sent().map(({ to, entries, commit }) => [to, entries.length, commit]);
  propose(subject, 1);
  sent();
  subject.node.step(appendResponse(2n, 1, 2, { hintIndex: 1 }));
  assertEquals(appends(), [[3n, 0, 2]], "member 3 has not deferred notices");
  subject.node.step(appendResponse(3n, 1, 2, { hintIndex: 1 }));
  propose(subject, 1);
  assertEquals(appends(), [[2n, 1, 2], [3n, 1, 2]]);
  for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 3, { hintIndex: 1 }));
  assertEquals(appends(), []);
  assertEquals(subject.node.hasDeferredCommitNotice, true);
  subject.node.flushCommitNotices();
  assertEquals(appends(), [[2n, 0, 3], [3n, 0, 3]]);
  assertEquals(subject.node.hasDeferredCommitNotice, false);
});

Deno.test("RaftNode as leader announces a commit before the acknowledgement only to a follower that keeps waiting", () => {
  const subject = leader();
  let index = 1;
  /**
   * Member 2 commits an entry, then member 3 acknowledges it. Returns the notices after each step.
   */
  const write = (hintIndex: number) => {
    propose(subject, 1);
    subject.run();
    index++;
    return ([[2n, 1], [3n, hintIndex]] as const).map(([id, hintIndex]) => {
      subject.node.step(appendResponse(id, 1, index, { hintIndex }));
      return only(subject.run(), "append").length;
    });
  };
  write(1);
  assertEquals([write(0), write(1)], [[0, 1], [0, 0]]);
  assertEquals([write(0), write(0), write(0)], [[0, 1], [0, 1], [1, 0]]);
});

Deno.test("RaftNode as leader sends the commit index when a repeated acknowledgement requests it", () => {
  const subject = leader({ heartbeatTicks: 2 });
  propose(subject, 1);
  subject.run();
  for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 2, { hintIndex: 1 }));
  assertEquals(only(subject.run(), "append"), []);
  subject.node.step(appendResponse(2n, 1, 2, { hintIndex: 0 }));
  assertEquals(only(subject.run(), "append").map(({ to, commit }) => [to, commit]), [[2n, 2]]);
});

Deno.test("RaftNode as leader sends a deferred commit notice when a read needs it", () => {
  const subject = leader({ readMode: "lease", heartbeatTicks: 2 });
  for (const _ of [1, 2]) subject.node.tick();
  const [{ readContext }] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, readContext));
  propose(subject, 1);
  subject.run();
  for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 2, { hintIndex: 1 }));
  subject.run();
  subject.node.step({ type: "readIndex", from: 2n, to: 1n, term: 1, context: 7 });
  const sent = subject.run();
  assertEquals(only(sent, "readIndexResponse").map(({ index }) => index), [2]);
  assertEquals(only(sent, "append").map(({ to, commit }) => [to, commit]), [[2n, 2], [3n, 2]]);
});

Deno.test("RaftNode as follower reports whether commit notices may be deferred", () => {
  const subject = member({ terms: [1], term: 1 });
  const responseTo = (defersCommitNotice: boolean) => {
    subject.node.step(append(2n, 1, 1, 1, [1]), defersCommitNotice);
    return only(subject.run(), "appendResponse").map((
      { rejected, hintIndex },
    ) => [rejected, hintIndex]);
  };
  assertEquals(responseTo(true), [[false, 1]]);
  assertEquals(responseTo(false), [[false, 0]]);
});

Deno.test("RaftNode as follower acknowledges a commit notice only if it has not reported its log", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  const responsesTo = (terms: number[], commit: number) => {
    subject.node.step(append(2n, 1, 2, 1, terms, commit));
    return only(subject.run(), "appendResponse").map(({ index }) => index);
  };
  assertEquals(responsesTo([], 1), [2], "the first append after a restart is acknowledged");
  assertEquals(responsesTo([], 2), []);
  assertEquals(subject.node.commit, 2);
  assertEquals(responsesTo([], 2), [2], "an append without a new commit index is a probe");
  assertEquals(responsesTo([1], 2), [3]);
});

Deno.test("RaftNode as follower acknowledges its log again to each new leader", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  const responsesTo = (term: number, commit: number) => {
    subject.node.step(append(2n, term, 2, 1, [], commit));
    return only(subject.run(), "appendResponse").map(({ index }) => index);
  };
  assertEquals(responsesTo(1, 1), [2]);
  assertEquals(responsesTo(2, 2), [2]);
});
