/** A follower that is slow to store its leader's snapshot while writes continue. */
import { assertEquals } from "@std/assert";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { VirtualCluster, type VirtualNode } from "./virtual_cluster.ts";

Deno.test("a follower needs only one snapshot, however long it takes to store it", async () => {
  const timing = { snapshotEntries: 5, snapshotCatchUpEntries: 5 };
  await using cluster = await VirtualCluster.start(3, { timing });
  const leader = cluster.leader as VirtualNode;
  const { id, disk, member } = cluster.nodes.find((each) => each !== leader) as VirtualNode;
  const put = (i: number) => {
    const key = Uint8Array.of(i);
    const body = encodeToBytes(PutRequest, create(PutRequest, { key }));
    return cluster.propose(leader, CommandKind.Put, body);
  };
  await cluster.wait(member.close());
  for (let i = 0; i < 30; i++) await put(i);
  const storage = memoryLogStore(disk);
  const save = storage.saveSnapshot.bind(storage);
  storage.saveSnapshot = async (manifest, segments) => {
    await new Promise<void>((resolve) => cluster.clock.after(6_000, resolve));
    await save(manifest, segments);
  };
  const { events, member: late } = await cluster.open(id, disk, { storage });
  // Far more entries than the leader normally retains after a snapshot.
  for (let i = 0; i < 100; i++) {
    await put(i);
    await cluster.run(100);
  }
  assertEquals(events.filter(({ type }) => type === "snapshotInstalled").length, 1);
  assertEquals(late.status().appliedIndex, leader.member.status().appliedIndex);
});

Deno.test("Member.close() does not wait for a snapshot to be stored", async () => {
  const timing = { snapshotEntries: 5, snapshotCatchUpEntries: 0 };
  await using cluster = await VirtualCluster.start(3, { timing });
  const leader = cluster.leader as VirtualNode;
  const { id, disk, member } = cluster.nodes.find((each) => each !== leader) as VirtualNode;
  await cluster.wait(member.close());
  for (let i = 0; i < 8; i++) {
    const request = create(PutRequest, { key: Uint8Array.of(i), value: new Uint8Array(1_048_576) });
    await cluster.propose(leader, CommandKind.Put, encodeToBytes(PutRequest, request));
  }
  const late = await cluster.open(id, disk);
  let stored = 0;
  disk.onOperation = ({ kind, name }) => {
    if (kind !== "sync" || !name.includes("segment")) return;
    stored++;
    return new Promise((resolve) => cluster.clock.after(1_000, resolve));
  };
  await cluster.until(() => stored > 1);
  await cluster.wait(late.member.close());
  disk.onOperation = null;
  // Of the eight segments, three were being synced, and one waited for its turn.
  assertEquals(stored, 4);
});
