import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { crc32 } from "../../../src/base/crc32.ts";
import type { ClusterId } from "../../../src/base/ids.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import type { SnapshotManifest } from "../../../src/core/raft/snapshot.ts";
import { beginRestore, finishRestore } from "../../../src/backend/member/bootstrap.ts";
import type { MemberIdentity } from "../../../src/backend/member/membership/identity.ts";
import { Member } from "../../../src/backend/member/member.ts";
import { fakeStorageIdentity } from "../../../src/testing/simulator/fake_storage_identity.ts";
import { StorageVersionError } from "../../../src/storage/errors.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { VirtualCluster } from "./virtual_cluster.ts";

/** The snapshot manifest and first entry index stored on a disk. */
async function recoveredFrom(disk: MemoryDisk) {
  const store = memoryLogStore(disk.clone());
  const { snapshot, entries } = await store.open();
  await store.close();
  return { manifest: snapshot?.manifest, first: entries[0]?.index };
}

Deno.test("Member.open() bootstraps every initial member with the same snapshot at index 1", async () => {
  await using cluster = await VirtualCluster.start(3);
  await cluster.until(() => cluster.nodes.every(({ member }) => member.status().appliedIndex > 1));
  const [one, ...others] = await Promise.all(
    cluster.nodes.map(({ disk }) => recoveredFrom(disk)),
  );
  assertEquals([one.manifest?.index, one.manifest?.term, one.first], [1, 0, 2]);
  assertEquals(one.manifest?.configuration, configurationOf([1n, 2n, 3n]));
  for (const other of others) assertEquals(other.manifest, one.manifest);
});

Deno.test("finishRestore() creates a new cluster with the given state, which checkBootstrap sees once", async () => {
  const requested: ClusterId[] = [];
  const checkBootstrap = ({ clusterId }: MemberIdentity) => {
    requested.push(clusterId);
    return Promise.resolve();
  };
  await using cluster = await VirtualCluster.start(1, { checkBootstrap });
  const [before] = cluster.nodes;
  const put = encodeToBytes(PutRequest, create(PutRequest, { key: Uint8Array.of(1) }));
  await cluster.propose(before, CommandKind.Put, put);
  const machine = new Machine();
  const { header, segments } = before.member.machine.snapshot();
  machine.restore(header, segments);
  await cluster.wait(before.member.close());

  const disk = new MemoryDisk();
  const initialMember = { ...cluster.initialMembers[0], peerUrls: ["test://other"] };
  const identity = { clusterId: 98n, memberId: 1n, storageIdentity: fakeStorageIdentity(1n) };
  const storage = memoryLogStore(disk);
  await beginRestore(storage);
  await finishRestore(
    storage,
    { ...identity, initialMembers: [initialMember] },
    machine,
    new ManualClock(),
  );
  await storage.close();
  for (let start = 1; start <= 2; start++) {
    const { member } = await cluster.open(1n, disk);
    assertEquals(await cluster.wait(member.ready), true);
    assertEquals([member.clusterId, member.machine.store.revision], [98n, 2]);
    assertEquals(member.machine.members.list().map(({ peerUrls }) => peerUrls), [[
      "test://other",
    ]]);
    assertEquals(requested, [98n]);
    await cluster.wait(member.close());
  }
});

Deno.test("Member.open() rejects a snapshot of an unsupported feature level", async () => {
  await using cluster = await VirtualCluster.start(1);
  const [{ member, disk }] = cluster.nodes;
  await member.close();
  const store = memoryLogStore(disk);
  const { open } = store;
  store.open = async () => {
    const recovered = await open.call(store);
    const { manifest, readSegment } = recovered.snapshot!;
    return { ...recovered, snapshot: { manifest: withVersion(manifest, 0xff), readSegment } };
  };
  const opened = Member.open({
    storage: store,
    connect: () => ({ start() {}, send() {}, setPeers() {}, close: () => Promise.resolve() }),
    clock: cluster.clock,
    prng: new SeededPrng(1),
    bootstrap: () => Promise.reject(new Error("It has an identity")),
    attributes: { name: "n1", clientUrls: [] },
  });
  const error = await assertRejects(() => opened, StorageVersionError);
  assertStringIncludes(error.message, "requires feature level 255");
  assertStringIncludes(error.message, "Start the version of Kvorum that wrote it");
});

/** The manifest with another version in its header, and a valid checksum. */
function withVersion(manifest: SnapshotManifest, version: number): SnapshotManifest {
  const body = manifest.header.slice(0, -4);
  body[0] = version;
  const writer = new ByteWriter();
  writer.raw(body);
  writer.uint32(crc32(body));
  return { ...manifest, header: writer.copy() };
}

Deno.test("Member.open() writes no snapshot for a joining member", async () => {
  await using cluster = await VirtualCluster.start(3);
  const { member, disk } = await cluster.join(4n);
  await cluster.run(3_000);
  assertEquals((await recoveredFrom(disk)).manifest, undefined);
  assertEquals([member.status().appliedIndex, member.machine.members.size], [0, 0]);
});
