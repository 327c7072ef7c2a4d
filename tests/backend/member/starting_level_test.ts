import { assertEquals } from "@std/assert";
import { PeerCalls } from "../../../src/backend/member/peer_calls.ts";
import { LEVEL, LEVEL_BEFORE, LEVEL_FIRST } from "../../../src/base/level.ts";
import { snapshot } from "../../../src/client/mod.ts";
import { restoreMember } from "../../../src/host/embedded/recovery.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { VirtualCluster } from "./virtual_cluster.ts";

const NEWEST = { raisesLevel: true };
const PUT = encodeToBytes(PutRequest, create(PutRequest, { key: Uint8Array.of(1) }));

const levelsOf = (cluster) => cluster.nodes.map(({ member }) => member.machine.level);

/** Starts the first members of a cluster of three, each with its own options. */
async function start(...options) {
  const cluster = VirtualCluster.stopped(3);
  for (const [at, each] of options.entries()) await cluster.open(BigInt(at + 1), undefined, each);
  await cluster.wait(Promise.all(cluster.nodes.map(({ member }) => member.ready)));
  return cluster;
}

async function restart(cluster, options, nodes = [...cluster.nodes]) {
  for (const { id, member, disk } of nodes) {
    await cluster.wait(member.close());
    await cluster.wait((await cluster.open(id, disk, options)).member.ready);
    await cluster.run(5_000);
  }
}

Deno.test("a new cluster is at the newest feature level when its members are ready", async () => {
  await using cluster = await start(NEWEST, NEWEST, NEWEST);
  assertEquals(levelsOf(cluster), [LEVEL, LEVEL, LEVEL]);
});

Deno.test("a new cluster rises to the level that all its first members confirm", async () => {
  const cases = [[{ levelMax: 5 }, 5], [{ levelMax: 4 }, 3]];
  for (const [third, level] of cases) {
    await using cluster = await start(NEWEST, NEWEST, third);
    await cluster.run(5_000);
    assertEquals(levelsOf(cluster), [level, level, level]);
  }
});

Deno.test("a new cluster serves without its last member, and rises when that one starts", async () => {
  await using cluster = await start(NEWEST, NEWEST);
  await cluster.wait(cluster.nodes[0].member.propose(CommandKind.Put, PUT));
  await cluster.run(10_000);
  assertEquals(levelsOf(cluster), [LEVEL_FIRST, LEVEL_FIRST]);
  await cluster.open(3n, undefined, NEWEST);
  await cluster.until(() => levelsOf(cluster).every((level) => level === LEVEL));
});

Deno.test("a new cluster rises although its first members restart before the last starts", async () => {
  await using cluster = await start(NEWEST, NEWEST);
  await cluster.wait(cluster.nodes[0].member.propose(CommandKind.Put, PUT));
  await restart(cluster, NEWEST);
  await cluster.open(3n, undefined, NEWEST);
  await cluster.until(() => levelsOf(cluster).every((level) => level === LEVEL_BEFORE));
});

/** Restarts a member as one that supports every level, but rejects the automatic raise's call. */
async function restartAsPrevious(cluster, { id, member, disk }) {
  await cluster.wait(member.close());
  const { handleAnywhere } = PeerCalls.prototype;
  PeerCalls.prototype.handleAnywhere = function (method, handler) {
    if (method !== "level/automatic") handleAnywhere.call(this, method, handler);
  };
  try {
    return await cluster.open(id, disk);
  } finally {
    PeerCalls.prototype.handleAnywhere = handleAnywhere;
  }
}

for (const featureLevel of [undefined, LEVEL_BEFORE]) {
  Deno.test(`a cluster with the pin ${featureLevel} rises once all members are upgraded`, async () => {
    await using cluster = await start({}, {}, {});
    await cluster.wait(cluster.nodes[0].member.propose(CommandKind.Put, PUT));
    const upgraded = { ...NEWEST, featureLevel };
    const last = await restartAsPrevious(cluster, cluster.nodes[2]);
    await restart(cluster, upgraded, cluster.nodes.filter((node) => node !== last));
    if (cluster.leader === last) await cluster.wait(last.member.transferLeadership(1n));
    await cluster.run(10_000);
    assertEquals(new Set(levelsOf(cluster)), new Set([LEVEL_FIRST]), "after a rejection");

    await cluster.wait(last.member.close());
    await cluster.run(10_000);
    assertEquals(new Set(levelsOf(cluster)), new Set([LEVEL_FIRST]), "after silence");

    await cluster.open(last.id, last.disk, upgraded);
    await cluster.until(() => levelsOf(cluster).every((level) => level === LEVEL_BEFORE));
  });
}

Deno.test("a member is ready without delay while its cluster waits for the raise", async () => {
  const readyMs = async (options) => {
    await using cluster = await start({}, {});
    const { id, member, disk } = cluster.nodes.find((node) => node !== cluster.leader);
    await cluster.wait(member.close());
    const startedMs = cluster.clock.nowMs();
    await cluster.wait((await cluster.open(id, disk, options)).member.ready);
    return cluster.clock.nowMs() - startedMs;
  };
  assertEquals(await readyMs(NEWEST), await readyMs({}));
});

Deno.test("a member that is restored at a low level rises as soon as it is ready", async () => {
  const disk = new MemoryDisk();
  await withClient(async ({ client }) => {
    await client.put("key", "value");
    await restoreMember(snapshot(client), { storage: memoryLogStore(disk) });
  });
  await using cluster = VirtualCluster.stopped(1);
  // On a real disk, the member is ready before it has applied an entry of its own term.
  const storage = memoryLogStore(disk);
  const append = storage.append.bind(storage);
  storage.append = (batch) =>
    new Promise((resolve) => cluster.clock.after(10, () => resolve(append(batch))));
  const { member } = await cluster.open(1n, disk, { ...NEWEST, storage });
  assertEquals(member.machine.level, LEVEL_FIRST);
  await cluster.wait(member.ready);
  await cluster.run(200);
  assertEquals(member.machine.level, LEVEL_BEFORE);
});
