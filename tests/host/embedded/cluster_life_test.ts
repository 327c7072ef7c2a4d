/** Moves, removals and restores of embedded clusters, in virtual time. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import * as kvorum from "../../../src/entries/embedded.ts";
import { form, read, startAll, test, untilReady, urlsOf } from "./peers_scenario.ts";

async function backupOf(client) {
  const chunks = await Array.fromAsync(kvorum.snapshot(client));
  return Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
}

test("a dropped member that returns does not stop a forced cluster", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  for (const program of [a, b, c]) program.kill();
  const ids = [];
  const onClusterId = (id) => ids.push(BigInt(`0x${id}`));
  const dropped = await kvorum.forceNewCluster({ storage: a.storage, onClusterId });
  assertEquals(dropped.sort(), ["b", "c"]);
  await startAll([a, c], { peers });
  assertEquals(ids, [a.member.status.clusterId]);
  await all.sleep(20_000);
  assertEquals(await read(all, a), "v");
});

test("a member tells the cluster its new peerUrls", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  for (const program of [b, c]) {
    program.url = `https://moved.${program.name}.test`;
    await program.start({ peers });
    await all.untilUrls(program);
  }
  a.kill();
  await b.start({ peers });
  assertEquals(await read(all, b), "v");
});

test("a wrong secret is reported on both sides", async (all, a, b) => {
  const peers = await form(all, [a, b]);
  for (const program of [a, b]) await program.start({ peers, peerSecret: program.name.repeat(32) });
  for (const program of [a, b]) await program.reported("the same peerSecret");
});

test("restoreMember() continues above bumpRevision", async (all, a, b, c, d) => {
  await form(all, [d]);
  const backup = await backupOf(all.connect(d));
  await kvorum.restoreMember(backup, {
    storage: a.storage,
    name: "a",
    bumpRevision: 1_000,
    clock: all.clock,
  });
  await startAll([a, b, c], { peers: urlsOf(a, b, c) });
  await untilReady(all, a, b, c);
  assertEquals(await read(all, c), "v");
  assertEquals((await all.connect(a).put("k", "w")).revision, 1_003);
  assertEquals(await read(all, b), "w");
});

test("restoreMember() never leads to an empty or a second store", async (all, a, b) => {
  await form(all, [a]);
  const backup = await backupOf(all.connect(a));
  const restore = ({ storage, name }, bytes = backup) =>
    kvorum.restoreMember(bytes, { storage, name, clock: all.clock });
  a.kill();
  await assertRejects(() => restore(a), kvorum.StorageError, "holds data");
  await assertRejects(() => restore(b, backup.subarray(1)), Error, "checksum mismatch");
  await restore(b);
  await b.start({ members: [{ name: "a" }, { name: "b" }] });
  assertStringIncludes(b.failure, "the stored cluster has no such member");

  b.loseDisk();
  const storage = Object.assign(b.storage, { saveIdentity: () => Promise.reject(new Error()) });
  await assertRejects(() => restore({ storage, name: "b" }));
  await b.start();
  assertStringIncludes(b.failure, "interrupted restore");
});

for (const step of ["download", "segments", "identity"]) {
  test(
    `restoreMember() fails at the ${step}: no member starts until it is repeated`,
    async (all, a, b, c) => {
      await form(all, [a]);
      const backup = await backupOf(all.connect(a));
      await form(all, [c]);
      await all.connect(c).put("k", "x");
      const other = await backupOf(all.connect(c));
      const fail = () => Promise.reject(new Error("cut off"));
      async function* download() {
        yield other.subarray(0, 100);
        yield step === "download" ? await fail() : other.subarray(100);
      }
      const { storage } = b;
      const save = storage.saveSnapshot.bind(storage);
      if (step === "identity") storage.saveIdentity = fail;
      if (step === "segments") {
        storage.saveSnapshot = (manifest, segments) =>
          manifest.segments.length > 0 ? fail() : save(manifest, segments);
      }
      const restore = (source, storage) =>
        kvorum.restoreMember(source, { storage, name: "b", clock: all.clock });
      await assertRejects(() => restore(download(), storage), Error, "cut off");
      await b.start();
      assertStringIncludes(b.failure, "interrupted restore");

      // The first backup's segments have the same IDs, and must not be reused.
      await restore(backup, b.storage);
      await b.start();
      assertEquals(await read(all, b), "v");
    },
  );
}

test("a member of a cluster with peer URLs needs the option peers", async (all, a, b) => {
  await form(all, [a, b]);
  await a.start();
  assertStringIncludes(a.failure, "pass the option peers");
});

test("another cluster at a started peer's address stops no member", async (all, a, b, c, d) => {
  const peers = await form(all, [a, b, c]);
  for (const program of [a, b, c]) program.kill();
  d.url = c.url;
  await form(all, [d]);
  await startAll([a, b], { peers });
  await all.sleep(10_000);
  assertEquals([a.failure, b.failure, await read(all, a)], [null, null, "v"]);
});

test("a cluster survives the rollback of wrong peerUrls", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  for (const program of [a, b, c]) {
    await program.start({ peers, peerUrls: [`https://wrong.${program.name}.test`] });
    await program.reported(`https://wrong.${program.name}.test`);
    await all.sleep(5_000);
  }
  await all.untilUrls(a, b, c);
  await startAll([a, b, c], { peers });
  assertEquals(await read(all, a), "v");
});

test("a removed member reports its removal", async (all, a, b, c) => {
  await form(all, [a, b, c]);
  await kvorum.memberRemove(all.connect(a), c.member.status.memberId);
  assertStringIncludes(await c.stopped(), "removed from the cluster");
  assertEquals(c.reports.at(-1), c.failure);
});

test("readLastEntry() shows that a longer log can be the older one", async (all, a, b, c) => {
  await form(all, [a, b, c]);
  const deposed = [a, b, c].find(({ member }) => member.status.role === "leader");
  const other = deposed === a ? b : a;
  const client = all.connect(deposed);
  deposed.side = 1;
  for (let i = 0; i < 8; i++) {
    await assertRejects(() => client.put("k", "lost", { deadlineMs: 60 }));
  }
  await all.sleep(5_000);
  await all.connect(other).put("k", "acknowledged");
  for (const program of [a, b, c]) program.kill();
  const [older, newer] = await Promise.all(
    [deposed, other].map(({ storage }) => kvorum.readLastEntry({ storage })),
  );
  assertEquals([older.index > newer.index, older.term < newer.term], [true, true]);
});
