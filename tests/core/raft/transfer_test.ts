import { assertEquals } from "@std/assert";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import { encodeConfigurationChange } from "../../../src/core/raft/configuration_change.ts";
import { EntryKind } from "../../../src/core/raft/entry.ts";
import {
  append,
  appendResponse,
  change,
  heartbeat,
  heartbeatResponse,
  lead,
  member,
  only,
} from "./harness/builders.ts";
import { command, RaftCluster } from "./harness/cluster.ts";

Deno.test("RaftNode.transferLeadership() makes an up-to-date voter leader at once", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.propose("a");
  assertEquals(cluster.leader!.node.transferLeadership(3n), "started");
  cluster.settle();
  assertEquals([cluster.leader?.id, cluster.leader?.node.term], [3n, 2]);
  cluster.propose("b");
  cluster.tick();
  for (const id of [1, 2, 3]) assertEquals(cluster.applied(id), ["a", "b"]);
});

Deno.test("RaftNode.transferLeadership() waits until the voter has the whole log", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.isolate(3);
  cluster.propose("a", "b");
  cluster.member(1).compact();
  cluster.heal();
  cluster.leader!.node.transferLeadership(3n);
  cluster.run();
  assertEquals(only(cluster.messages, "timeoutNow"), []);
  cluster.tick(4);
  assertEquals(cluster.leader?.id, 3n);
});

Deno.test("RaftNode rejects proposals during a transfer and accepts them after it fails", () => {
  const subject = member({});
  lead(subject);
  subject.run();
  for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 1));
  subject.run();
  subject.node.transferLeadership(2n);
  assertEquals(subject.node.propose([command("x")]), "transferring");
  const add = change([{ kind: "addLearner", id: 9n }]);
  assertEquals(subject.node.proposeConfiguration(add), "transferring");
  assertEquals(only(subject.run(), "timeoutNow").map(({ to }) => to), [2n]);
  for (let i = 0; i < 10; i++) {
    subject.node.tick();
    for (const id of [2n, 3n]) subject.node.step(appendResponse(id, 1, 1));
  }
  assertEquals([subject.node.isLeader, subject.node.status().transferee], [true, 0n]);
  assertEquals(subject.node.propose([command("x")]), "accepted");
});

Deno.test("RaftNode.transferLeadership() can switch to another target", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  cluster.member(2).crash();
  cluster.leader!.node.transferLeadership(2n);
  cluster.settle();
  assertEquals(cluster.leader!.node.transferLeadership(3n), "started");
  cluster.settle();
  assertEquals(cluster.leader?.id, 3n);
});

Deno.test("RaftNode.transferLeadership() requires a leader and a voter as target", () => {
  const cluster = new RaftCluster({ ...configurationOf([1n, 2n]), learners: [3n] });
  cluster.elect(1);
  const { node } = cluster.leader!;
  assertEquals(node.transferLeadership(1n), "alreadyLeader");
  assertEquals(node.transferLeadership(3n), "notVoter");
  assertEquals(node.transferLeadership(9n), "notVoter");
  assertEquals(cluster.member(2).node.transferLeadership(1n), "notLeader");
});

Deno.test("RaftNode abandons a transfer when the transferee is removed", () => {
  const cluster = new RaftCluster(3);
  cluster.elect(1);
  const { node } = cluster.leader!;
  node.proposeConfiguration(change([{ kind: "remove", id: 3n }]));
  cluster.isolate(3);
  node.transferLeadership(3n);
  cluster.settle();
  assertEquals(node.status().transferee, 0n);
});

Deno.test("RaftNode keeps no transfer, lease or uncommitted bytes from its previous term as leader", () => {
  const subject = member({}, { readMode: "lease" });
  lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, 1, 1));
  subject.run();
  subject.node.tick();
  const [beat] = only(subject.run(), "heartbeat");
  subject.node.step(heartbeatResponse(2n, 1, beat.readContext));
  subject.node.propose([command("x")]);
  subject.node.transferLeadership(2n);
  subject.run();
  subject.node.step(heartbeat(2n, 2));
  assertEquals([subject.node.isLeader, subject.node.status().uncommittedBytes], [false, 0]);
  const term = lead(subject);
  subject.run();
  subject.node.step(appendResponse(2n, term, subject.node.lastIndex));
  subject.run();
  assertEquals(subject.node.commit, subject.node.lastIndex);
  subject.node.readIndex(1);
  subject.run();
  assertEquals([subject.reads, subject.node.propose([command("y")])], [[], "accepted"]);
});

Deno.test("RaftNode delays a transfer campaign until the configuration is applied", () => {
  const subject = member({ term: 1 });
  const data = encodeConfigurationChange(change([{ kind: "addLearner", id: 9n }]));
  const entry = { term: 1, index: 1, kind: EntryKind.Configuration, data };
  subject.node.step({ ...append(2n, 1, 0, 0), entries: [entry], commit: 1 });
  subject.node.step({ type: "timeoutNow", from: 2n, to: 1n, term: 1 });
  assertEquals(subject.node.status().role, "follower");
  assertEquals(only(subject.run(), "vote").length, 2);
  assertEquals(
    [subject.node.status().role, subject.node.configuration.learners],
    ["candidate", [
      9n,
    ]],
  );
});

Deno.test("RaftNode accepts timeoutNow only from its current leader", () => {
  const subject = member({ term: 1 });
  subject.node.step({ type: "timeoutNow", from: 3n, to: 1n, term: 1 });
  assertEquals(subject.node.status().role, "follower");
  subject.node.step(heartbeat(2n, 1));
  subject.node.step({ type: "timeoutNow", from: 3n, to: 1n, term: 1 });
  assertEquals(subject.node.status().role, "follower");
  subject.node.step({ type: "timeoutNow", from: 2n, to: 1n, term: 1 });
  assertEquals([subject.node.status().role, subject.node.term], ["candidate", 2]);
  const requests = only(subject.run(), "vote");
  assertEquals(requests.map(({ transfer, preVote }) => [transfer, preVote]), [
    [true, false],
    [true, false],
  ]);
});

Deno.test("RaftNode transfers leadership to an active voter when its disk stalls", () => {
  const cluster = new RaftCluster(5);
  cluster.elect(1);
  cluster.member(1).slowDisk = true;
  cluster.propose("a");
  cluster.settle();
  cluster.member(2).crash();
  cluster.tick(49);
  assertEquals(cluster.leader?.id, 1n);
  cluster.tick(2);
  assertEquals(cluster.leader?.id, 3n);
});
