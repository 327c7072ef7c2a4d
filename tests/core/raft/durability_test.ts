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
  snapshot,
  vote,
} from "./harness/builders.ts";
import { command, RaftCluster } from "./harness/cluster.ts";

Deno.test("RaftNode as sole voter commits only durable entries", () => {
  const subject = member({ voters: configurationOf([1n]) });
  subject.node.campaign();
  subject.run();
  subject.slowDisk = true;
  subject.node.propose([command("x")]);
  subject.run();
  assertEquals([subject.node.commit, subject.appliedIndex], [1, 1]);
  subject.finishWrite();
  subject.run();
  assertEquals([subject.node.commit, subject.appliedIndex], [2, 2]);
});

Deno.test("RaftNode does not count its vote from an earlier term when that becomes durable", () => {
  const subject = member({ voters: configurationOf([1n]) }, { preVote: false });
  subject.slowDisk = true;
  for (let term = 1; term <= 2; term++) {
    subject.node.campaign();
    subject.run();
  }
  subject.finishWrite();
  assertEquals([subject.node.term, subject.node.isLeader], [2, false]);
  subject.run();
  subject.finishWrite();
  assertEquals([subject.node.term, subject.node.isLeader], [2, true]);
});

Deno.test("RaftNode as leader replicates during its write and counts itself only afterwards", () => {
  const subject = member({});
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 1));
  subject.node.step(appendResponse(3n, 1, 1));
  subject.run();
  subject.slowDisk = true;
  subject.node.propose([command("x")]);
  assertEquals(only(subject.run(), "append").map(({ to }) => to), [2n, 3n]);
  subject.node.step(appendResponse(2n, 1, 2));
  subject.run();
  assertEquals(subject.node.commit, 1, "one of three has it");
  subject.node.step(appendResponse(3n, 1, 2));
  subject.run();
  assertEquals(subject.node.commit, 2, "a majority without the leader has it");
  assertEquals(subject.appliedIndex, 1, "it is applied only once it is durable locally");
  subject.finishWrite();
  subject.run();
  assertEquals(subject.appliedIndex, 2);
});

Deno.test("RaftNode acknowledges entries only when they are durable, and in order", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(append(2n, 1, 0, 0, [1]));
  assertEquals(subject.run(), []);
  // Appends that arrive during a write wait for the next one, even duplicates.
  subject.node.step(append(2n, 1, 0, 0, [1]));
  subject.node.step(append(2n, 1, 1, 1, [1, 1]));
  assertEquals(subject.run(), []);
  assertEquals(subject.finishWrite().map((m) => m.type === "appendResponse" && m.index), [1]);
  assertEquals(subject.run(), []);
  assertEquals(subject.finishWrite().map((m) => m.type === "appendResponse" && m.index), [1, 3]);
});

Deno.test("RaftNode acknowledges a duplicate append immediately when nothing needs writing", () => {
  const subject = member({ terms: [1], term: 1 });
  subject.node.step(append(2n, 1, 0, 0, [1]));
  const ready = subject.node.ready();
  assertEquals(ready.write, null);
  assertEquals(only(ready.messages, "appendResponse").map(({ index }) => index), [1]);
});

Deno.test("RaftNode acknowledges 150,000 appends in one turn", () => {
  const subject = member({ terms: [1], term: 1 });
  const message = append(2n, 1, 0, 0, [1]);
  for (let i = 0; i < 150_000; i++) subject.node.step(message);
  assertEquals(subject.node.ready().messages.length, 150_000);
});

Deno.test("RaftNode responds to heartbeats while its disk is slow", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(append(2n, 1, 0, 0, [1]));
  subject.run();
  subject.node.step(heartbeat(2n, 1, { readContext: 4 }));
  assertEquals(subject.run().map(({ type }) => type), ["heartbeatResponse"]);
});

Deno.test("RaftNode drops an older term's acknowledgements that are still waiting for a write", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(append(2n, 1, 0, 0, [1]));
  subject.run();
  subject.node.step(append(2n, 1, 1, 1, [1]));
  subject.node.step(append(3n, 2, 0, 0, [2]));
  subject.run();
  // The first write's acknowledgement carries the old term, so only the old leader can count it.
  const first = only(subject.finishWrite(), "appendResponse");
  assertEquals(first.map(({ to, term, index }) => [to, term, index]), [[2n, 1, 1]]);
  subject.run();
  const second = only(subject.finishWrite(), "appendResponse");
  assertEquals(second.map(({ to, term, index }) => [to, term, index]), [[3n, 2, 1]]);
  assertEquals(subject.disk.entries.map(({ term }) => term), [2]);
});

Deno.test("RaftNode does not count replaced entries as durable when identical ones return", () => {
  // etcd's append race: an entry of term 1 is replaced in term 2 and restored in term 3.
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(append(2n, 1, 0, 0, [1]));
  subject.run();
  subject.node.step(append(3n, 2, 0, 0, [2]));
  subject.node.step(append(2n, 3, 0, 0, [1]));
  subject.run();
  subject.finishWrite();
  assertEquals(subject.node.status().stable, 0, "what the disk has now is about to be replaced");
  subject.run();
  const responses = only(subject.finishWrite(), "appendResponse");
  assertEquals(responses.map(({ to, term, index }) => [to, term, index]), [[2n, 3, 1]]);
  assertEquals(subject.node.status().stable, 1);
});

Deno.test("RaftNode as leader ignores an acknowledgement from an older term", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  const term = lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, term - 1, 3));
  assertEquals(subject.node.status().progress[0].match, 0);
  assertEquals(subject.node.commit, 0);
});

Deno.test("RaftNode never replaces a committed entry", () => {
  const subject = member({ terms: [1, 1], term: 1, commit: 2 });
  // An append below the commit index is acknowledged without being examined.
  subject.node.step(append(2n, 2, 0, 0, [2, 2]));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.rejected, response.index], [false, 2]);
  assertEquals(subject.disk.entries.map(({ term }) => term), [1, 1]);
});

Deno.test("RaftNode stops when it has lost entries that it acknowledged", () => {
  const subject = member({ terms: [1], term: 1 });
  subject.node.step(append(2n, 1, 1, 1, [], 1));
  assertThrows(() => subject.node.step(heartbeat(2n, 1, { commit: 2 })), InvariantError, "lost");
  const wiped = member({ terms: [1], term: 2 });
  const term = lead(wiped);
  assertThrows(() => wiped.node.step(appendResponse(2n, term, 9)), InvariantError, "ends at");
});

Deno.test("RaftNode.ready() returns one write at a time and batches the rest into the next", () => {
  const subject = member({ term: 1 });
  subject.node.step(append(2n, 1, 0, 0, [1]));
  const { write } = subject.node.ready();
  assert(write !== null);
  subject.node.step(append(2n, 1, 1, 1, [1]));
  subject.node.step(append(2n, 1, 2, 1, [1]));
  assertEquals(subject.node.hasReady(), false);
  assertEquals(subject.node.ready().write, null);
  subject.disk.save(write);
  subject.node.written(write);
  const next = subject.node.ready().write;
  assertEquals(next?.entries.map(({ index }) => index), [2, 3]);
  assertEquals(next?.messages.length, 2);
  assertThrows(() => subject.node.written(write), InvariantError, "in progress");
});

Deno.test("RaftNode writes the hard state only when the term or vote changed", () => {
  const subject = member({ term: 1 });
  const writes: (string | null)[] = [];
  subject.onReady = ({ write }) => {
    if (write !== null) {
      writes.push(write.hardState && `${write.hardState.term}/${write.hardState.vote}`);
    }
  };
  subject.node.step(append(2n, 1, 0, 0, [1], 1));
  subject.run();
  subject.node.step(append(3n, 2, 1, 1, [2]));
  subject.run();
  subject.node.step(vote(2n, 3, { lastIndex: 9, lastTerm: 2 }));
  assertEquals(subject.node.term, 2, "leader stickiness rejects the request");
  subject.node.step(vote(2n, 3, { lastIndex: 9, lastTerm: 2, transfer: true }));
  subject.run();
  assertEquals(writes, [null, "2/0", "3/2"]);
});

Deno.test("RaftNode handles a snapshot that arrives during a write", () => {
  const subject = member({ terms: [1], term: 1 });
  subject.slowDisk = true;
  subject.node.step(append(2n, 1, 1, 1, [1, 1], 3));
  subject.run();
  subject.node.step(snapshot(2n, 1, 9, 1));
  subject.run();
  subject.finishWrite();
  assertEquals(subject.appliedIndex, 1, "nothing is applied while a snapshot waits");
  subject.run();
  const [response] = only(subject.finishWrite(), "appendResponse");
  assertEquals([response.index, subject.appliedIndex, subject.node.status().applied], [9, 9, 9]);
});

Deno.test("RaftNode keeps every acknowledged entry when all members crash at once", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.propose("a", "b");
  for (const member of cluster.members.values()) member.slowDisk = true;
  cluster.leader!.node.propose([command("never acknowledged")]);
  cluster.settle();
  for (const member of cluster.members.values()) {
    member.slowDisk = false;
    member.restart();
  }
  cluster.messages = [];
  cluster.tick(40);
  cluster.propose("c");
  cluster.tick();
  for (const id of [1, 2, 3]) assertEquals(cluster.applied(id), ["a", "b", "c"]);
});
