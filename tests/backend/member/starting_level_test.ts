import { assertEquals, assertRejects } from "@std/assert";
import { MemberError } from "../../../src/backend/errors.ts";
import { LEVEL, LEVEL_FIRST } from "../../../src/base/level.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { VirtualCluster } from "./virtual_cluster.ts";

const NEWEST = { startsAtNewestLevel: true };
const PUT = encodeToBytes(PutRequest, create(PutRequest, { key: Uint8Array.of(1) }));

const levelsOf = (cluster) => cluster.nodes.map(({ member }) => member.machine.level);

/** Starts the first members of a cluster of three, each with its own options. */
async function start(...options) {
  const cluster = VirtualCluster.stopped(3);
  for (const [at, each] of options.entries()) await cluster.open(BigInt(at + 1), undefined, each);
  await cluster.wait(Promise.all(cluster.nodes.map(({ member }) => member.ready)));
  return cluster;
}

async function restart(cluster, options) {
  for (const { id, member, disk } of [...cluster.nodes]) {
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
  const cases = [[{ levelMax: 5 }, 5], [{ levelMax: 4 }, 3], [{ ...NEWEST, featureLevel: 3 }, 3]];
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

Deno.test("an existing cluster keeps its level through restarts and a late first start", async () => {
  await using cluster = await start({}, {});
  await restart(cluster, NEWEST);
  await cluster.wait(cluster.nodes[0].member.propose(CommandKind.Put, PUT));
  await cluster.open(3n, undefined, NEWEST);
  await cluster.run(10_000);
  await restart(cluster, NEWEST);
  assertEquals(new Set(levelsOf(cluster)), new Set([LEVEL_FIRST]));
});

Deno.test("featureLevel raises a cluster once all members support it, and no further", async () => {
  await using cluster = await start({}, {}, { levelMax: 3 });
  const [first, second, third] = cluster.nodes;
  await cluster.wait(first.member.close());
  const pinned = await cluster.open(first.id, first.disk, { featureLevel: 5 });
  await cluster.run(10_000);
  assertEquals(pinned.member.machine.level, LEVEL_FIRST);
  await cluster.wait(third.member.close());
  await cluster.open(third.id, third.disk);
  await cluster.until(() => second.member.machine.level === 5);
  await assertRejects(() => cluster.wait(second.member.reachLevel(6)), MemberError, "by n1");
});
