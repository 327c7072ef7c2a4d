import { assert, assertEquals, assertLess } from "@std/assert";
import { NO_STORAGE_ID } from "../../../src/core/state_machine/membership_change.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { compactCommand } from "../../../src/core/state_machine/own_commands.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import type { PeerMessage } from "../../../src/net/peer/peer_message.ts";
import { putBody } from "./hostile_fixture.ts";
import { VirtualCluster, type VirtualNode } from "./virtual_cluster.ts";

const { Put } = CommandKind;

function followerOf(cluster: VirtualCluster): VirtualNode {
  return cluster.nodes.find((node) => node !== cluster.leader) as VirtualNode;
}

/** Records all messages between members from now on. */
function recordMessages(cluster: VirtualCluster): [from: bigint, message: PeerMessage][] {
  const received: [bigint, PeerMessage][] = [];
  const deliver = cluster.deliver.bind(cluster);
  cluster.deliver = (from, to, messages) => {
    for (const message of messages) received.push([from, message]);
    deliver(from, to, messages);
  };
  return received;
}

Deno.test("Member.close() rejects pending requests at once, however slowly its connections close", async () => {
  await using cluster = await VirtualCluster.start(3);
  const { id, member } = followerOf(cluster);
  cluster.isolated.add(id);
  cluster.closingMs = 10_000;
  const waiting = [
    member.propose(Put, putBody("a")),
    member.linearize(),
    member.wait(60_000),
  ];
  const reasons = Promise.all(waiting.map((each) => each.catch(({ reason }) => reason)));
  const closed = member.close();
  assertEquals(await cluster.wait(reasons), ["stopped", "stopped", "stopped"]);
  await cluster.wait(closed);
  cluster.closingMs = 0;
});

Deno.test("Member schedules one turn for concurrent requests", async () => {
  await using cluster = await VirtualCluster.start(1);
  const [{ member }] = cluster.nodes;
  await cluster.wait(member.ready);
  await cluster.run(100);
  const { clock } = cluster;
  const defer = clock.defer.bind(clock);
  let turns = 0;
  clock.defer = (fn) => (turns++, defer(fn));
  const requested = Array.from({ length: 9 }, (_, i) => member.propose(Put, putBody(`${i}`)));
  assertEquals(turns, 1);
  await cluster.wait(Promise.all(requested));
});

Deno.test("a closed Member ignores transport events", async () => {
  const cluster = await VirtualCluster.start(3);
  const { id, member, events } = followerOf(cluster);
  const listener = cluster.listenerOf(id);
  await cluster.wait(member.close());
  listener.onExpelled("it was removed");
  listener.onGone(1n);
  const { term } = member;
  const vote = { type: "timeoutNow", from: 1n, to: id, term } as const;
  assertEquals(listener.onMessages(1n, [vote]), null);
  await cluster[Symbol.asyncDispose]();
  assertEquals([member.term, cluster.clock.timers], [term, 0]);
  assertEquals(events.filter(({ type }) => type === "failed"), []);
});

Deno.test("Member retains snapshots for followers only while it leads", async () => {
  const timing = { snapshotEntries: 5, snapshotCatchUpEntries: 0 };
  await using cluster = await VirtualCluster.start(3, { timing });
  const leader = cluster.leader as VirtualNode;
  const late = followerOf(cluster);
  cluster.deaf.add(late.id);
  for (let i = 0; i < 20; i++) await cluster.propose(leader, Put, putBody(`${i}`));
  const received = recordMessages(cluster);
  cluster.deaf.clear();
  const offered = () => received.find(([, { type }]) => type === "snapshot")?.[1];
  await cluster.until(() => offered() !== undefined);
  const offer = offered();
  assert(offer?.type === "snapshot");
  const { index } = offer.snapshot;
  const isThere = async () => {
    received.length = 0;
    cluster.deliver(late.id, leader.id, [{ type: "manifestRequest", index }]);
    await cluster.run(25);
    const responses = received.filter(([from, { type }]) =>
      from === leader.id && type === "manifestAnswer"
    );
    return responses.map(([, message]) => "manifest" in message && message.manifest !== null);
  };
  assertEquals(await isThere(), [true]);
  await cluster.wait(leader.member.transferLeadership(late.id));
  assertEquals(await isThere(), [false]);
});

Deno.test("a joining member receives its snapshot without waiting for a timer", async () => {
  // So long that no heartbeat or tick occurs during the test.
  const timing = { heartbeatIntervalMs: 60_000, electionTimeoutMs: 600_000 };
  await using cluster = await VirtualCluster.start(1, { timing });
  const [{ member }] = cluster.nodes;
  await cluster.wait(member.ready);
  await cluster.run(100);
  const added = { id: 9n, peerUrls: ["test://9"], instanceId: NO_STORAGE_ID, learnersMax: 1 };
  const newcomer = await cluster.join(9n);
  const beganMs = cluster.clock.nowMs();
  await cluster.wait(member.changeMembers({ kind: "addLearner", ...added }));
  await cluster.wait(newcomer.member.ready);
  assertLess(cluster.clock.nowMs() - beganMs, 1_000);
});

Deno.test("a joining member receives its snapshot despite lost messages", async () => {
  await using cluster = await VirtualCluster.start(1);
  await cluster.run(1_000);
  await cluster.propose(cluster.nodes[0], Put, putBody("a"));
  const lost = new Set<string>();
  const deliver = cluster.deliver.bind(cluster);
  cluster.deliver = (from, to, messages) => {
    const [{ type }] = messages;
    const isFirst = /^(manifest|chunk)/.test(type) && !lost.has(type);
    if (isFirst) lost.add(type);
    else deliver(from, to, messages);
  };
  const newcomer = await cluster.join(9n);
  const added = { id: 9n, peerUrls: ["test://9"], instanceId: NO_STORAGE_ID, learnersMax: 1 };
  await cluster.wait(cluster.nodes[0].member.changeMembers({ kind: "addLearner", ...added }));
  assertEquals(await cluster.wait(newcomer.member.ready), true);
  assertEquals(lost.size, 4);
});

Deno.test("idle members finish a compaction and save a snapshot", async () => {
  const machine = { segmentBytes: 512, compactionStepBytes: 300 };
  await using cluster = await VirtualCluster.start(3, { machine });
  const leader = cluster.leader as VirtualNode;
  for (let i = 0; i < 100; i++) await cluster.propose(leader, Put, putBody("a"));
  const large = encodeToBytes(
    PutRequest,
    create(PutRequest, { key: Uint8Array.of(1), value: new Uint8Array(1_400_000) }),
  );
  for (let i = 0; i < 3; i++) await cluster.propose(leader, Put, large);
  const { kind, body } = compactCommand(leader.member.machine.store.revision);
  await cluster.propose(leader, kind, body);
  const recorded = (type: string) =>
    cluster.nodes.map(({ events }) => events.filter((event) => event.type === type).length);
  assertEquals([recorded("spaceFreed"), recorded("snapshotSaved")], [[0, 0, 0], [0, 0, 0]]);
  await cluster.run(6_000);
  assertEquals([recorded("spaceFreed"), recorded("snapshotSaved")], [[1, 1, 1], [1, 1, 1]]);
});

Deno.test("followers hold an election promptly once the leader's process is known to be gone", async () => {
  await using cluster = await VirtualCluster.start(3);
  await cluster.run(1_000);
  const leader = cluster.leader as VirtualNode;
  const others = cluster.nodes.filter((node) => node !== leader);
  cluster.isolated.add(leader.id);
  for (const { id } of others) cluster.listenerOf(id).onGone(leader.id);
  const beganMs = cluster.clock.nowMs();
  await cluster.until(() => others.some(({ member }) => member.status().role === "leader"));
  // The election timeout would take a second.
  assertLess(cluster.clock.nowMs() - beganMs, 500);
  cluster.isolated.clear();
});

Deno.test("a compacting leader proposes no further steps while its last ones are uncommitted", async () => {
  const machine = { segmentBytes: 2_048, compactionStepBytes: 2_048 };
  await using cluster = await VirtualCluster.start(3, { machine });
  const leader = cluster.leader as VirtualNode;
  for (let i = 0; i < 300; i++) await cluster.propose(leader, Put, putBody(`${i % 3}`));
  const { kind, body } = compactCommand(leader.member.machine.store.revision);
  await cluster.propose(leader, kind, body);
  assert(leader.member.machine.isCompacting);
  for (const node of cluster.nodes) if (node !== leader) cluster.isolated.add(node.id);
  await cluster.run(50);
  const before = leader.member.status().lastIndex;
  await cluster.run(450);
  assertEquals(leader.member.status().role, "leader");
  assertEquals(leader.member.status().lastIndex, before);
  cluster.isolated.clear();
  await cluster.until(() => !leader.member.machine.isCompacting);
});
