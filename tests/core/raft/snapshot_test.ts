import { assert, assertEquals } from "@std/assert";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import {
  append,
  appendResponse,
  entries,
  heartbeat,
  heartbeatResponse,
  lead,
  member,
  only,
  snapshot,
  vote,
} from "./harness/builders.ts";
import { RaftCluster } from "./harness/cluster.ts";
import type { TestMember } from "./harness/member.ts";

/** A leader that has compacted its log through index 4, and whose follower 3 has an empty log. */
function leaderOfLaggard(): TestMember {
  const subject = member({ terms: [1, 1, 1], term: 1 });
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 2, 4));
  subject.run();
  subject.compact();
  subject.node.step(appendResponse(3n, 2, 3, { rejected: true, hintIndex: 0 }));
  return subject;
}

Deno.test("RaftNode offers a snapshot of its applied state to a follower that needs compacted entries", () => {
  const subject = leaderOfLaggard();
  const [sent] = only(subject.run(), "snapshot");
  assertEquals([sent.to, sent.snapshot.index, sent.snapshot.term], [3n, 4, 2]);
  assertEquals(sent.snapshot.configuration, subject.node.configuration);
  const progress = subject.node.status().progress[1];
  assertEquals([progress.state, progress.next], ["snapshot", 5]);
});

Deno.test("RaftNode sends no appends to a follower that is fetching a snapshot", () => {
  const subject = leaderOfLaggard();
  subject.run();
  subject.node.propose([new Uint8Array(1)]);
  subject.node.step(heartbeatResponse(3n, 2));
  assertEquals(only(subject.run(), "append").map(({ to }) => to), [2n]);
});

Deno.test("RaftNode resumes appends once the follower has installed the snapshot", () => {
  const subject = leaderOfLaggard();
  subject.run();
  subject.node.propose([new Uint8Array(1)]);
  subject.run();
  subject.node.step(appendResponse(3n, 2, 4));
  const [sent] = only(subject.run(), "append").filter(({ to }) => to === 3n);
  assertEquals([sent.prevIndex, sent.entries.length], [4, 1]);
  assertEquals(subject.node.status().progress[1].state, "replicate");
});

Deno.test("RaftNode repeats a snapshot offer at a bounded rate, and not during a fetch", () => {
  const subject = leaderOfLaggard();
  subject.run();
  let orders = 0;
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) {
      subject.node.tick();
      for (const id of [2n, 3n]) subject.node.step(heartbeatResponse(id, 2));
      orders += only(subject.run(), "snapshot").length;
    }
  };
  tick(9);
  assertEquals(orders, 0);
  tick(1);
  assertEquals(orders, 1);
  tick(20);
  assertEquals(orders, 3);
  for (let i = 0; i < 10; i++) {
    tick(5);
    subject.node.reportSnapshotProgress(3n);
  }
  assertEquals(orders, 3);
});

Deno.test("RaftNode offers no snapshot to an inactive member", () => {
  const subject = leaderOfLaggard();
  subject.run();
  let orders = 0;
  for (let i = 0; i < 60; i++) {
    subject.node.tick();
    subject.node.step(heartbeatResponse(2n, 2));
    orders += only(subject.run(), "snapshot").length;
  }
  assertEquals(orders, 1, "one within the election timeout in which it was last heard from");
});

Deno.test("RaftNode offers a newer snapshot when the first one was too old on arrival", () => {
  const subject = leaderOfLaggard();
  subject.run();
  subject.node.propose([new Uint8Array(1)]);
  subject.run();
  subject.node.step(appendResponse(2n, 2, 5));
  subject.run();
  subject.compact();
  subject.node.step(appendResponse(3n, 2, 4));
  assertEquals(only(subject.run(), "snapshot").map(({ snapshot }) => snapshot.index), [5]);
});

Deno.test("RaftNode ignores a snapshot that is not newer than its commit index", () => {
  const subject = member({ terms: [1, 1, 1], term: 1, commit: 2 });
  subject.node.step(snapshot(2n, 1, 2, 1));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.rejected, response.index, subject.disk.snapshot], [false, 2, null]);
});

Deno.test("RaftNode ignores a snapshot older than its own", () => {
  const subject = member({ term: 1 });
  subject.disk.snapshot = { index: 5, term: 1, configuration: configurationOf([1n, 2n, 3n]) };
  subject.restart();
  subject.node.step(snapshot(2n, 1, 3, 1));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.rejected, response.index, subject.disk.snapshot.index], [false, 5, 5]);
});

Deno.test("RaftNode only advances its commit index for a snapshot that its log contains", () => {
  const subject = member({ terms: [1, 1, 1], term: 1 });
  subject.node.step(snapshot(2n, 1, 2, 1));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.index, subject.node.commit, subject.disk.snapshot], [2, 2, null]);
  assertEquals(subject.node.status().lastIndex, 3);
});

Deno.test("RaftNode replaces a log that contradicts the snapshot", () => {
  const subject = member({ terms: [1, 1, 1, 1], term: 2 });
  subject.node.step(snapshot(2n, 2, 3, 2));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.index, subject.node.status().lastIndex], [3, 3]);
  assertEquals([subject.disk.snapshot?.index, subject.disk.entries.length], [3, 0]);
});

Deno.test("RaftNode adopts the snapshot's configuration", () => {
  const subject = member({ terms: [1, 1], term: 1 });
  const configuration = { ...configurationOf([1n, 2n, 4n]), learners: [5n] };
  subject.node.step(snapshot(2n, 1, 9, 1, configuration));
  subject.run();
  assertEquals(subject.node.configuration, configuration);
  subject.restart();
  assertEquals(subject.node.configuration, configuration);
});

Deno.test("RaftNode ignores a snapshot whose configuration excludes it", () => {
  const subject = member({ term: 1 });
  subject.node.step(snapshot(2n, 1, 9, 1, configurationOf([2n, 3n])));
  const [response] = only(subject.run(), "appendResponse");
  assertEquals([response.index, subject.disk.snapshot], [0, null]);
});

Deno.test("RaftNode acknowledges a snapshot when it is durable, and does not campaign before", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(snapshot(2n, 1, 9, 1));
  assertEquals(subject.run(), []);
  for (let tick = 0; tick < 30; tick++) subject.node.tick();
  assertEquals(subject.node.status().role, "follower");
  const [response] = only(subject.finishWrite(), "appendResponse");
  assertEquals(response.index, 9);
  for (let tick = 0; tick < 30; tick++) subject.node.tick();
  assertEquals(subject.node.status().role, "preCandidate");
});

Deno.test("RaftNode recovers from a crash while installing a snapshot", () => {
  const subject = member({ terms: [1], term: 1, commit: 1 });
  subject.slowDisk = true;
  subject.node.step(snapshot(2n, 1, 9, 1));
  subject.run();
  subject.restart();
  assertEquals([subject.node.status().lastIndex, subject.node.status().firstIndex], [1, 1]);
  subject.slowDisk = false;
  subject.node.step(snapshot(2n, 1, 12, 1));
  subject.run();
  assertEquals(subject.appliedIndex, 12);
});

Deno.test("RaftNode installs the newer of two snapshots in quick succession", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(snapshot(2n, 1, 5, 1));
  subject.run();
  subject.node.step(snapshot(2n, 1, 9, 1));
  subject.finishWrite();
  assertEquals(subject.node.status().role, "follower");
  subject.run();
  const [response] = only(subject.finishWrite(), "appendResponse");
  assertEquals([response.index, subject.disk.snapshot?.index, subject.appliedIndex], [9, 9, 9]);
});

Deno.test("RaftNode appends entries after a snapshot that is being written", () => {
  const subject = member({ term: 1 });
  subject.slowDisk = true;
  subject.node.step(snapshot(2n, 1, 5, 1));
  subject.run();
  subject.node.step(append(2n, 1, 5, 1, [1], 6));
  subject.finishWrite();
  subject.run();
  const [response] = only(subject.finishWrite(), "appendResponse");
  subject.run();
  assertEquals([response.index, subject.appliedIndex], [6, 6]);
});

Deno.test("RaftNode serves a slightly lagging follower from entries kept before its snapshot", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.isolate(3);
  cluster.propose("a", "b", "c");
  cluster.member(1).compact(4);
  cluster.member(2).compact(4);
  cluster.member(1).restart();
  cluster.heal();
  cluster.tick(50);
  assertEquals(cluster.applied(3), ["a", "b", "c"]);
  assertEquals(cluster.member(3).disk.snapshot, null);
});

Deno.test("RaftNode votes by its snapshot's index and term when its log is empty", () => {
  const subject = member({ term: 2 });
  subject.disk.snapshot = { index: 9, term: 2, configuration: configurationOf([1n, 2n, 3n]) };
  subject.disk.entries = [];
  subject.restart();
  subject.node.step(vote(2n, 3, { lastIndex: 8, lastTerm: 2 }));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, false);
  subject.node.step(vote(3n, 4, { lastIndex: 9, lastTerm: 2 }));
  assertEquals(only(subject.run(), "voteResponse")[0].granted, true);
});

Deno.test("RaftNode replays the committed entries after its snapshot on restart", () => {
  const subject = member({ term: 1 });
  subject.disk.snapshot = { index: 2, term: 1, configuration: configurationOf([1n, 2n, 3n]) };
  subject.disk.entries = entries(1, 1, 1, 1, 1);
  subject.disk.hardState = { term: 1, vote: 0n, commit: 4 };
  subject.restart();
  subject.run();
  assertEquals(subject.applied.map(({ index }) => index), [3, 4]);
  subject.node.step(heartbeat(2n, 1, { commit: 4 }));
  assert(subject.run().length > 0);
  assertEquals(subject.applied.length, 2);
});
