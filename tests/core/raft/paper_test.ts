/**
 * One test for each claim of the Raft paper ("In Search of an Understandable Consensus Algorithm",
 * extended version), named after its section. Pre-vote, check-quorum and asynchronous writes are
 * off, as in the paper.
 */
import { assert, assertEquals, assertGreaterOrEqual, assertLess } from "@std/assert";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import type { Message } from "../../../src/core/raft/message.ts";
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
import { command, RaftCluster } from "./harness/cluster.ts";
import type { TestMember, TestOptions } from "./harness/member.ts";

const PAPER: TestOptions = { preVote: false, checkQuorum: false };

function follower(disk: Parameters<typeof member>[0] = {}): TestMember {
  return member(disk, PAPER);
}

function candidate(disk: Parameters<typeof member>[0] = {}): TestMember {
  const subject = follower(disk);
  subject.node.campaign();
  return subject;
}

function leader(disk: Parameters<typeof member>[0] = {}): TestMember {
  const subject = follower(disk);
  lead(subject);
  return subject;
}

/** One message of each basic type, in this term. */
function messagesOf(term: number): Message[] {
  return [
    append(2n, term, 0, 0),
    heartbeat(2n, term),
    vote(2n, term),
    voteResponse(2n, term, { granted: false }),
    appendResponse(2n, term, 0),
  ];
}

Deno.test("Raft §5.1: a server that sees a higher term adopts it and becomes a follower", () => {
  for (const message of messagesOf(9)) {
    for (const subject of [follower({ term: 1 }), candidate({ term: 1 }), leader({ term: 1 })]) {
      subject.node.step(message);
      const { role, term } = subject.node.status();
      assertEquals([role, term], ["follower", 9], message.type);
    }
  }
});

Deno.test("Raft §5.1: a request from an older term is rejected", () => {
  for (const message of messagesOf(2)) {
    const subject = follower({ terms: [1, 3], term: 3 });
    subject.run();
    subject.node.step(message);
    for (const sent of subject.run()) {
      assertEquals(sent.term, 3);
      assert(sent.type === "appendResponse" && sent.rejected, sent.type);
    }
    const { role, term, lastIndex, vote } = subject.node.status();
    assertEquals([role, term, lastIndex, vote], ["follower", 3, 2, 0n]);
  }
});

Deno.test("Raft §5.2: servers begin as followers", () => {
  assertEquals(follower().node.status().role, "follower");
});

Deno.test("Raft §5.2: a leader sends heartbeats without entries to all at every interval", () => {
  const subject = member({}, { ...PAPER, heartbeatTicks: 3 });
  lead(subject);
  subject.run();
  for (let tick = 1; tick <= 6; tick++) {
    subject.node.tick();
    const sent = subject.run();
    assertEquals(sent.map(({ to }) => to), tick % 3 === 0 ? [2n, 3n] : []);
    assert(sent.every(({ type }) => type === "heartbeat"));
  }
});

Deno.test("Raft §5.2: a follower that times out increments its term, votes for itself and requests votes", () => {
  const subject = follower({ terms: [1, 2], term: 2 });
  for (let tick = 0; tick < 20; tick++) subject.node.tick();
  const { role, term, vote: voted } = subject.node.status();
  assertEquals([role, term, voted], ["candidate", 3, 1n]);
  const requests = only(subject.run(), "vote");
  assertEquals(
    requests.map(({ to, term, lastIndex, lastTerm }) => [to, term, lastIndex, lastTerm]),
    [
      [2n, 3, 2, 2],
      [3n, 3, 2, 2],
    ],
  );
});

Deno.test("Raft §5.2: a candidate without a result starts another election in a new term", () => {
  const subject = candidate();
  subject.run();
  for (let tick = 0; tick < 20; tick++) subject.node.tick();
  assertEquals([subject.node.status().role, subject.node.term], ["candidate", 2]);
  assertEquals(only(subject.run(), "vote").map(({ term }) => term), [2, 2]);
});

Deno.test("Raft §5.2: a candidate wins only with a majority of votes", () => {
  const rows: [size: number, granted: number[], refused: number[], role: string][] = [
    [1, [], [], "leader"],
    [3, [], [], "candidate"],
    [3, [2], [], "leader"],
    [3, [2], [3], "leader"],
    [3, [], [2, 3], "follower"],
    [5, [2], [], "candidate"],
    [5, [2, 3], [], "leader"],
    [5, [2], [3, 4], "candidate"],
    [5, [2], [3, 4, 5], "follower"],
    // Repeated votes from one voter count once.
    [5, [2, 2, 2], [], "candidate"],
    // Votes from non-voters do not count.
    [3, [7, 8], [], "candidate"],
  ];
  for (const [size, granted, refused, role] of rows) {
    const ids = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    const subject = candidate({ voters: configurationOf(ids) });
    subject.run();
    for (const id of granted) subject.node.step(voteResponse(BigInt(id), 1));
    for (const id of refused) subject.node.step(voteResponse(BigInt(id), 1, { granted: false }));
    assertEquals(
      subject.node.status().role,
      role,
      `${size} voters, ${granted} for, ${refused} against`,
    );
  }
});

Deno.test("Raft §5.2: a server votes for at most one candidate in a term, first come first served", () => {
  const rows: [voted: bigint, from: bigint, granted: boolean][] = [
    [0n, 2n, true],
    [0n, 3n, true],
    [2n, 2n, true],
    [2n, 3n, false],
    [1n, 3n, false],
  ];
  for (const [voted, from, granted] of rows) {
    const subject = follower({ term: 1, vote: voted });
    subject.node.step(vote(from, 1));
    const [response] = only(subject.run(), "voteResponse");
    assertEquals(
      [response.to, response.granted],
      [from, granted],
      `voted ${voted}, requested by ${from}`,
    );
  }
});

Deno.test("Raft §5.2: a candidate that hears from a leader of its term follows it", () => {
  for (const message of [append(2n, 1, 0, 0), heartbeat(2n, 1)]) {
    const subject = candidate();
    subject.node.step(message);
    const { role, leader, term } = subject.node.status();
    assertEquals([role, leader, term], ["follower", 2n, 1]);
  }
});

Deno.test("Raft §5.2: election timeouts are random between one and two times the base", () => {
  const seen = new Set<number>();
  const subject = follower();
  for (let round = 0; round < 200; round++) {
    const { term } = subject.node;
    let ticks = 0;
    for (; subject.node.term === term; ticks++) subject.node.tick();
    subject.run();
    assertGreaterOrEqual(ticks, 10);
    assertLess(ticks, 20);
    seen.add(ticks);
  }
  assertEquals(seen.size, 10, "every length occurs");
});

Deno.test("Raft §5.2: random timeouts make split votes rare", () => {
  let splits = 0;
  for (let seed = 1; seed <= 100; seed++) {
    const cluster = new RaftCluster(5, { ...PAPER, electionTicks: 20, seed });
    for (let tick = 0; cluster.leader === undefined; tick++) {
      assertLess(tick, 400, "no leader");
      cluster.tick();
    }
    if (cluster.leader.node.term > 1) splits++;
  }
  assertLess(splits, 40);
});

Deno.test("Raft §5.3: a leader appends a command and sends it to all in parallel", () => {
  const subject = leader({ terms: [1] });
  subject.run();
  subject.node.step(appendResponse(2n, 2, 2));
  subject.node.step(appendResponse(3n, 2, 2));
  subject.run();
  assertEquals(subject.node.propose([command("x")]), "accepted");
  const sent = only(subject.run(), "append");
  assertEquals(
    sent.map(({ to, prevIndex, prevTerm, commit }) => [to, prevIndex, prevTerm, commit]),
    [
      [2n, 2, 2, 2],
      [3n, 2, 2, 2],
    ],
  );
  for (const { entries: [entry] } of sent) {
    assertEquals([entry.index, entry.term, entry.kind], [3, 2, EntryKind.Command]);
  }
});

Deno.test("Raft §5.3: an entry is committed once a majority has it, and only then applied", () => {
  const rows: [size: number, responses: number[], committed: boolean][] = [
    [1, [], true],
    [3, [], false],
    [3, [2], true],
    [5, [2], false],
    [5, [2, 3], true],
    [5, [4, 5], true],
  ];
  for (const [size, responses, committed] of rows) {
    const cluster = new RaftCluster(size, PAPER);
    const subject = cluster.elect(1);
    subject.node.propose([command("x")]);
    subject.run();
    for (const id of responses) subject.node.step(appendResponse(BigInt(id), 1, 2));
    subject.run();
    assertEquals(
      subject.appliedIndex,
      committed ? 2 : 1,
      `${size} voters, responses of ${responses}`,
    );
  }
});

Deno.test("Raft §5.3: a follower learns from the leader what is committed, and applies it in order", () => {
  for (const commit of [0, 1, 2, 3]) {
    const subject = follower({ term: 1 });
    subject.node.step(append(2n, 1, 0, 0, [1, 1, 1], commit));
    subject.run();
    const indexes = subject.applied.map(({ index }) => index);
    assertEquals(indexes, Array.from({ length: commit }, (_, i) => i + 1));
  }
});

Deno.test("Raft §5.3: a follower rejects entries whose predecessor does not match", () => {
  const rows: [prevIndex: number, prevTerm: number, rejected: boolean, hint: number][] = [
    [0, 0, false, 0],
    [1, 1, false, 0],
    [2, 2, false, 0],
    [2, 1, true, 1],
    [3, 3, true, 2],
    [9, 2, true, 2],
  ];
  for (const [prevIndex, prevTerm, rejected, hint] of rows) {
    const subject = follower({ terms: [1, 2], term: 3 });
    subject.node.step(append(2n, 3, prevIndex, prevTerm));
    const [response] = only(subject.run(), "appendResponse");
    assertEquals([response.rejected, response.index], [rejected, prevIndex]);
    if (rejected) assertEquals(response.hintIndex, hint);
  }
});

Deno.test("Raft §5.3: a leader makes its followers' logs duplicates of its own (figure 7)", () => {
  const leaderTerms = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  const followers = [
    [1, 1, 1, 4, 4, 5, 5, 6, 6],
    [1, 1, 1, 4],
    [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
    [1, 1, 1, 4, 4, 4, 4],
    [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
  ];
  for (const terms of followers) {
    const cluster = new RaftCluster(3, PAPER);
    const [a, b] = [member({ terms: leaderTerms, term: 7 }), member({ terms, term: 7 })];
    cluster.member(1).disk.entries = a.disk.entries;
    cluster.member(2).disk.entries = b.disk.entries;
    for (const id of [1, 2]) {
      cluster.member(id).disk.hardState = { term: 7, vote: 0n, commit: 0 };
      cluster.member(id).restart();
    }
    // Member 3, whose log is empty, grants the vote that member 2 might reject.
    cluster.elect(1);
    cluster.tick(3);
    const all = [1, 2, 3].map((id) => cluster.member(id).disk.entries.map(({ term }) => term));
    assertEquals(all, [[...leaderTerms, 8], [...leaderTerms, 8], [...leaderTerms, 8]]);
  }
});

Deno.test("Raft §5.4.1: a vote goes only to a candidate whose log is at least as up to date", () => {
  const rows: [mine: number[], lastIndex: number, lastTerm: number, granted: boolean][] = [
    [[1], 1, 1, true],
    [[1], 2, 1, true],
    [[1, 1], 1, 1, false],
    [[1], 1, 2, true],
    [[1, 1], 1, 2, true],
    [[2], 1, 1, false],
    [[2], 2, 1, false],
    [[1, 1], 1, 1, false],
    [[], 0, 0, true],
  ];
  for (const [terms, lastIndex, lastTerm, granted] of rows) {
    const subject = follower({ terms, term: 2 });
    subject.node.step(vote(2n, 3, { lastIndex, lastTerm }));
    assertEquals(
      only(subject.run(), "voteResponse")[0].granted,
      granted,
      `${terms} against ${lastIndex}`,
    );
  }
});

Deno.test("Raft §5.4.2: an entry of an older term is not committed by counting (figure 8)", () => {
  const subject = leader({ terms: [1, 2], term: 2 });
  subject.run();
  assertEquals(subject.node.term, 3);
  subject.node.step(appendResponse(2n, 3, 2));
  assertEquals(subject.node.commit, 0, "entry 2 of term 2 is on a majority, yet not committed");
  subject.node.step(appendResponse(2n, 3, 3));
  assertEquals(subject.node.commit, 3, "an entry of term 3 commits all before it");
});

Deno.test("Raft §5.5: requests are idempotent", () => {
  const subject = follower({ term: 1 });
  const message = append(2n, 1, 0, 0, [1, 1], 2);
  for (let i = 0; i < 3; i++) subject.node.step(message);
  assertEquals(only(subject.run(), "appendResponse").map(({ index }) => index), [2, 2, 2]);
  assertEquals(subject.applied.length, 2);
});

Deno.test("Raft §7: a follower that needs compacted entries gets a snapshot, which replaces its log", () => {
  const cluster = new RaftCluster(3, PAPER);
  cluster.elect(1);
  cluster.isolate(3);
  cluster.propose("a", "b");
  cluster.member(1).compact();
  cluster.heal();
  cluster.tick(3);
  const { disk, appliedIndex } = cluster.member(3);
  assertEquals([disk.snapshot?.index, disk.entries.length, appliedIndex], [3, 0, 3]);
});

Deno.test("Raft §8: a new leader opens its term with an empty entry", () => {
  const subject = leader({ terms: [1] });
  subject.run();
  const entry = subject.disk.entries.at(-1)!;
  assertEquals([entry.index, entry.term, entry.kind], [2, 2, EntryKind.Empty]);
});
