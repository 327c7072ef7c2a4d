import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { toRpcError } from "../../../src/api/errors.ts";
import { createServices } from "../../../src/api/services/services.ts";
import type { Member } from "../../../src/backend/member/member.ts";
import { concatBytes, EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create } from "../../../src/proto/codec.ts";
import { DeleteRangeRequest, PutRequest } from "../../../src/proto/kv.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { VirtualCluster } from "./virtual_cluster.ts";

/** Holds about 90 of the values that `put` writes. */
const LIMIT_BYTES = 100_000;
const LARGE = { compactsNearQuota: true };
const MEMORY = { leaseBytes: Infinity, residentBytes: Infinity, storeBytes: LIMIT_BYTES };
const SMALL = { ...LARGE, memory: MEMORY };

/** Segments are as small beside the limit as they are in a container. */
function start(memberCount: number, maintenance) {
  return VirtualCluster.start(memberCount, { maintenance, machine: { segmentBytes: 4_096 } });
}

/** Writes `count` values in turn, and returns the distinct errors. */
async function put(cluster: VirtualCluster, member: Member, count: number, keyOf = (_) => "hot") {
  const { kv } = createServices(member);
  const errors = new Set<string>();
  const write = async () => {
    for (let i = 0; i < count; i++) {
      const request = create(PutRequest, { key: encodeUtf8(keyOf(i)), value: new Uint8Array(1e3) });
      await kv.put(request, ANONYMOUS_CONTEXT).catch((it) => errors.add(toRpcError(it).message));
    }
  };
  await cluster.wait(write());
  return [...errors];
}

async function restart(cluster: VirtualCluster, { id, member, disk }, maintenance) {
  await cluster.wait(member.close());
  const node = await cluster.open(id, disk, { maintenance });
  await cluster.wait(node.member.ready);
  return node;
}

const followerOf = (cluster: VirtualCluster) => cluster.nodes.find((it) => it !== cluster.leader)!;
const hasCompacted = ({ machine }: Member) => machine.store.compactRevision > 0;

for (const liveCount of [0, 75]) {
  Deno.test(`overwrites beside ${liveCount} live keys never fill a member's memory`, async () => {
    await using cluster = await start(1, SMALL);
    const [{ member, events }] = cluster.nodes;
    assertEquals(await put(cluster, member, liveCount, (i) => `live/${i}`), []);
    assertEquals(await put(cluster, member, 500), []);
    assertEquals(member.machine.store.keyCount, liveCount + 1);
    assertEquals(events.filter(({ type }) => type === "alarmRaised"), []);
  });
}

Deno.test("a follower near its memory limit compacts the older half of everyone's history", async () => {
  await using cluster = await start(3, LARGE);
  const { member: leader } = cluster.leader!;
  const small = await restart(cluster, followerOf(cluster), SMALL);
  await put(cluster, leader, 60);
  await cluster.run(3_000);
  assert(!hasCompacted(leader), "history was compacted far from the limit");
  await put(cluster, leader, 20);
  await cluster.run(3_000);
  const { compactRevision } = leader.machine.store;
  assert(compactRevision >= 35 && compactRevision <= 42, `compacted to ${compactRevision}`);
  assertEquals(small.events.filter(({ type }) => type === "memoryNear").length, 1);
  assertEquals(leader.machine.alarms.get(AlarmType.NONE), []);
});

Deno.test("a member that restarts with history far beyond its memory accepts writes", async () => {
  await using cluster = await start(1, LARGE);
  await put(cluster, cluster.nodes[0].member, 500);
  const { member } = await restart(cluster, cluster.nodes[0], SMALL);
  assertEquals(await put(cluster, member, 1), []);
  const { revision, compactRevision } = member.machine.store;
  assert(revision - compactRevision >= 25, `kept ${revision - compactRevision} revisions`);
});

Deno.test("live keys that fill a member keep their history, and deleting them frees it", async () => {
  await using cluster = await start(1, SMALL);
  const [{ member }] = cluster.nodes;
  const [refusal] = await put(cluster, member, 100, (i) => `live/${i}`);
  assertMatch(refusal, /is at its memory limit/);
  await cluster.run(3_000);
  assert(!hasCompacted(member), "history was compacted");
  const all = create(DeleteRangeRequest, { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
  await cluster.wait(createServices(member).kv.deleteRange(all, ANONYMOUS_CONTEXT));
  assertEquals(await put(cluster, member, 60, (i) => `next/${i}`), []);
});

Deno.test("leases that fill a member's memory compact no history", async () => {
  await using cluster = await start(1, SMALL);
  const [{ member }] = cluster.nodes;
  await put(cluster, member, 60);
  const { lease } = createServices(member);
  const grantAll = async () => {
    while (true) await lease.leaseGrant({ id: 0n, ttl: 600 }, ANONYMOUS_CONTEXT);
  };
  assertMatch(await cluster.wait(grantAll().catch(({ message }) => message)), /memory limit/);
  await cluster.run(3_000);
  assert(!hasCompacted(member), "history was compacted");
});

Deno.test("a learner at its memory limit compacts no history", async () => {
  await using cluster = await start(3, LARGE);
  const { member: leader } = cluster.leader!;
  const small = await cluster.join(4n, { maintenance: SMALL });
  const added = { id: 4n, peerUrls: ["test://4"], instanceId: EMPTY_BYTES, learnersMax: 1 };
  await cluster.wait(leader.changeMembers({ kind: "addLearner", ...added }));
  await cluster.wait(small.member.ready);
  await put(cluster, leader, 120);
  await cluster.run(3_000);
  assert(small.member.isLearner && small.member.memoryUse().share > 1);
  assert(!hasCompacted(leader), "history was compacted");
});

const RETENTIONS = {
  "all history": { compactsNearQuota: false },
  "a retention": { compaction: { mode: "revision", retainedRevisions: 1_000 } },
};

for (const [name, retention] of Object.entries(RETENTIONS)) {
  Deno.test(`a member at its memory limit keeps ${name}, and names kvorum compact`, async () => {
    const maintenance = { ...retention, memory: MEMORY };
    await using cluster = await start(1, maintenance);
    const [{ member }] = cluster.nodes;
    const [refusal] = await put(cluster, member, 120);
    assertMatch(refusal, /history .*--auto-compaction-retention.*kvorum compact.*space exceeded$/);
    await cluster.run(3_000);
    assert(!hasCompacted(member), "history was compacted");
  });
}

/** Reads the first `partCount` parts of a backup, overwrites all 60 keys twice, and reads on. */
async function backUpDuringOverwrites(residentBytes: number, partCount: number): Promise<void> {
  await using cluster = await start(1, { ...LARGE, memory: { ...MEMORY, residentBytes } });
  const [{ member }] = cluster.nodes;
  const keyOf = (i) => `live/${i % 60}`;
  await put(cluster, member, 60, keyOf);
  const backup = member.freezer.beginBackup({ clusterId: 1n, index: 1, term: 1 });
  const unread = backup.parts()[Symbol.iterator]();
  const parts = Array.from({ length: partCount }, () => unread.next().value);
  assertEquals(await put(cluster, member, 120, keyOf), []);
  assert(member.machine.store.compactRevision > 61);
  parts.push(...unread);
  assertEquals(concatBytes(parts).length, backup.byteLength);
}

Deno.test("a backup fails if the records that only it keeps exceed a member's memory", async () => {
  await assertRejects(() => backUpDuringOverwrites(130_000, 1), Error, "at its memory limit");
});

Deno.test("a backup outlasts compactions while its unsent records fit a member's memory", async () => {
  await backUpDuringOverwrites(170_000, 1);
  await backUpDuringOverwrites(130_000, 16);
});
