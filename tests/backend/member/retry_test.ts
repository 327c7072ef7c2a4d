/** A request is applied once, although the retry table evicts it. */
import { assertEquals } from "@std/assert";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind, type RequestAttempt } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { VirtualCluster, type VirtualNode } from "./virtual_cluster.ts";
import { fullSizeTest } from "../../support/size.ts";

const machine = { identityBounds: { clients: 4, results: 100, responseBytes: 1_000 } };
const REQUEST = { client: 7n, sequence: 1 };
let lastClient = 100n;

function put({ member }: VirtualNode, identity: RequestAttempt) {
  const request = { key: encodeUtf8("key"), value: encodeUtf8("value"), lease: 0n };
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  const body = encodeToBytes(PutRequest, { ...request, ...flags });
  return member.propose(CommandKind.Put, body, { identity });
}

/** Writes once each as `count` new clients. */
function visit(node: VirtualNode, count = 10) {
  const visitor = () => put(node, { client: ++lastClient, sequence: 1 });
  return Promise.all(Array.from({ length: count }, visitor));
}

function followersOf(cluster: VirtualCluster) {
  return cluster.nodes.filter((node) => node !== cluster.leader);
}

async function assertRevision(cluster: VirtualCluster, revision: number) {
  await cluster.run(1_000);
  const machines = cluster.nodes.map(({ member }) => member.machine);
  assertEquals(machines.map(({ store }) => store.revision), machines.map(() => revision));
  assertEquals(new Set(machines.map((one) => one.hash())).size, 1);
}

Deno.test("Member returns the result of an evicted request through any member", async () => {
  await using cluster = await VirtualCluster.start(3, { machine });
  const original = await cluster.wait(put(cluster.leader!, REQUEST));
  for (const node of cluster.nodes) {
    await cluster.wait(visit(node));
    // The retry does not state its age.
    assertEquals(await cluster.wait(put(node, REQUEST)), original);
  }
  await assertRevision(cluster, 32);
});

Deno.test("Member applies a request once if its retry is appended before it is applied", async () => {
  await using cluster = await VirtualCluster.start(3, { machine, tripMs: 25 });
  const [near, far] = followersOf(cluster);
  const [original, , retry] = await cluster.wait(
    Promise.all([put(near, REQUEST), visit(near), put(far, REQUEST)]),
  );
  assertEquals([original.reason, retry], [null, original]);
  await assertRevision(cluster, 12);
});

Deno.test("Member applies a request once if a partition holds back its first attempt", async () => {
  await using cluster = await VirtualCluster.start(3, { machine });
  const [cutOff, other] = followersOf(cluster);
  cluster.isolated.add(cutOff.id);
  const first = put(cutOff, REQUEST);
  const retry = await cluster.wait(put(other, { ...REQUEST, ageMs: 100 }));
  await cluster.wait(visit(other));
  cluster.isolated.clear();
  assertEquals(await cluster.wait(first), retry);
  await assertRevision(cluster, 12);
});

Deno.test("Member applies a held-back request once if the leader has restarted since", async () => {
  const timing = { snapshotEntries: 1, electionTimeoutMs: 500 };
  await using cluster = await VirtualCluster.start(3, { machine, timing });
  const [cutOff, other] = followersOf(cluster);
  await cluster.wait(visit(cutOff, 1));
  cluster.isolated.add(cutOff.id);
  const first = put(cutOff, REQUEST);
  const retry = await cluster.wait(put(other, { ...REQUEST, ageMs: 100 }));
  await cluster.wait(visit(other));
  await cluster.run(500);
  for (const node of cluster.nodes.filter((node) => node !== cutOff)) {
    await cluster.wait(node.member.close());
    const { member } = await cluster.open(node.id, node.disk);
    assertEquals(member.machine.identities.recall(REQUEST), null);
  }
  await cluster.until(() => cluster.leader !== undefined);
  cluster.isolated.clear();
  assertEquals(await cluster.wait(first), retry);
  await assertRevision(cluster, 13);
});

Deno.test("Member reports an unknown outcome for a retry that is older than its memory", async () => {
  await using cluster = await VirtualCluster.start(1, { machine, timing: { snapshotEntries: 1 } });
  const { id, disk } = cluster.leader!;
  const startMs = cluster.clock.nowMs();
  await cluster.wait(put(cluster.leader!, REQUEST));
  await cluster.wait(visit(cluster.leader!));
  await cluster.run(500);
  await cluster.wait(cluster.leader!.member.close());
  const node = await cluster.open(id, disk);
  const ageMs = cluster.clock.nowMs() - startMs;
  assertEquals((await cluster.wait(put(node, { ...REQUEST, ageMs }))).reason, "identity expired");
  // A first attempt is applied at once, and so is a retry that began after the snapshot.
  assertEquals((await cluster.wait(put(node, { client: 8n, sequence: 1 }))).reason, null);
  await cluster.run(5_000);
  const recent = { client: 9n, sequence: 1, ageMs: 2_000 };
  assertEquals((await cluster.wait(put(node, recent))).reason, null);
  await assertRevision(cluster, 14);
});

fullSizeTest(
  "Member keeps a result for 30 s at 1,000 new clients a second, and then says unknown",
  async () => {
    await using cluster = await VirtualCluster.start(1);
    const node = cluster.leader!;
    const startMs = cluster.clock.nowMs();
    const retry = () =>
      cluster.wait(put(node, { ...REQUEST, ageMs: cluster.clock.nowMs() - startMs }));
    const load = async (seconds: number) => {
      for (let left = seconds; left > 0; left--) {
        await Promise.all([visit(node, 1_000), cluster.run(1_000)]);
      }
    };
    const original = await cluster.wait(put(node, REQUEST));
    const forgotten = { client: 8n, sequence: 1 };
    await cluster.wait(put(node, forgotten));
    await load(30);
    assertEquals(await retry(), original);
    await load(10);
    const ageMs = cluster.clock.nowMs() - startMs;
    assertEquals(
      (await cluster.wait(put(node, { ...forgotten, ageMs }))).reason,
      "identity expired",
    );
    await assertRevision(cluster, 40_003);
  },
);

Deno.test("Member applies a request that the leader refused during a failed transfer", async () => {
  await using cluster = await VirtualCluster.start(3, { machine });
  const [cutOff, other] = followersOf(cluster);
  await cluster.wait(visit(other, 1));
  cluster.isolated.add(cutOff.id);
  const transfer = Promise.allSettled([cluster.leader!.member.transferLeadership(cutOff.id)]);
  assertEquals((await cluster.wait(put(other, REQUEST))).reason, null);
  await cluster.wait(transfer);
  cluster.isolated.clear();
  await assertRevision(cluster, 3);
});

Deno.test("Member applies the retry of a request that it appended and lost in an earlier term", async () => {
  await using cluster = await VirtualCluster.start(3, { machine });
  const deposed = cluster.leader!;
  cluster.isolated.add(deposed.id);
  const lost = [];
  // The request's index must lie beyond the log that replaces these entries.
  for (let client = 20n; client >= REQUEST.client; client--) {
    lost.push(put(deposed, { ...REQUEST, client }).catch(() => "lost"));
    await cluster.run(5);
  }
  assertEquals(new Set(await cluster.wait(Promise.all(lost))), new Set(["lost"]));
  cluster.isolated.clear();
  await cluster.run(2_000);
  await cluster.wait(cluster.leader!.member.transferLeadership(deposed.id));
  assertEquals((await cluster.wait(put(deposed, { ...REQUEST, ageMs: 20_000 }))).reason, null);
  await assertRevision(cluster, 2);
});
