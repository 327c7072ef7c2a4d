/** A store in a model bucket: what it costs, and what it does when the bucket misbehaves. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { seal } from "../../../src/backend/serverless/entry.ts";
import { KvorumError } from "../../../src/client/mod.ts";
import { assertPasses } from "../../sweep/simulator.ts";
import { ModelBucket } from "./model_bucket.ts";
import { BUCKET, openAll, SMALL_RING } from "./simulation.ts";

const test = (name, scenario) =>
  Deno.test(`a store in a bucket ${name}`, () => new ModelBucket(1).run(scenario));
const namesOf = (model, folder) => [...model.objects.keys()].filter((it) => it.startsWith(folder));

test("takes one PUT to write, one GET to read, and nothing while idle", async (model) => {
  await using store = await model.openInstance();
  const { client } = store;
  const writes = await model.count(async () => {
    for (let i = 0; i < 1_200; i++) await client.put("k", "v");
  });
  assert(writes.PUT + writes.LIST <= 1.1 * 1_200, JSON.stringify(writes));
  await model.sleep(5_000);
  const none = { GET: 0, PUT: 0, LIST: 0, DELETE: 0 };
  assertEquals(await model.count(() => client.get("k")), { ...none, GET: 1 });
  assertEquals(await model.count(() => client.put("k", "w")), { ...none, PUT: 1 });
  assertEquals(await model.count(() => model.sleep(3_600_000)), none);
});

test("is polled once a second by a watcher, also after a change", async (model) => {
  await using all = await openAll(model, 2, SMALL_RING);
  const [reader, writer] = all.stores;
  await using watch = reader.client.watch("k", { startRevision: 1 });
  await writer.client.put("k", "v");
  await watch[Symbol.asyncIterator]().next();
  const { GET } = await model.count(() => model.sleep(10_000));
  assert(GET >= 9 && GET <= 11, `${GET}`);
});

test("opens over a slow link although old slots hold large entries", async (model) => {
  const VALUE_BYTES = 60_000;
  {
    await using store = await model.openInstance({ ...SMALL_RING, retainedRevisions: 1 });
    // The last of these completes 3 MiB of log, so a snapshot covers them all.
    for (let i = 0; i < 53; i++) await store.client.put("k", new Uint8Array(VALUE_BYTES));
    for (let i = 0; i < 20; i++) await store.client.put("k", `${i}`);
  }
  model.bytesPerSecond = 4 * VALUE_BYTES;
  model.transferredBytes = 0;
  await using store = await model.openInstance();
  assertEquals((await store.client.get("k")).text(), "19");
  assert(model.transferredBytes < 64 * VALUE_BYTES, `${model.transferredBytes}`);
});

for (const [name, GET] of [["faster", 20], ["slower", 60]]) {
  test(`serves each of 16 writers if reads are ${name} than writes`, async (model) => {
    await using all = await openAll(model, 16);
    model.latencyMs = { ...model.latencyMs, GET };
    const { counts, slowestMs } = await model.load(all.stores, 1, 5_000);
    assert(Math.min(...counts) >= 4 && slowestMs <= 1_500, `${counts}; ${slowestMs} ms`);
  });
}

test("serves 32 instances that each write once at the same moment", async (model) => {
  await using all = await openAll(model, 32, SMALL_RING);
  const { total, slowestMs } = await model.load(all.stores, 1, 1);
  assert(total === 32 && slowestMs <= 1_500, `${slowestMs} ms`);
});

Deno.test("a store in a bucket counts exactly with lost, late and repeated requests", async () => {
  await assertPasses(BUCKET, [1, 2, 3]);
});

test("catches up from a snapshot after the ring has passed it", async (model) => {
  await using all = await openAll(model, 2, SMALL_RING);
  const [sleeper, writer] = all.stores;
  await sleeper.client.put("k", "");
  for (let i = 0; i < 150; i++) await writer.client.put("k", "");
  await sleeper.client.put("k", "");
  assertEquals((await writer.client.get("k")).version, 152);
});

test("writes again once a snapshot succeeds after the ring was full", async (model) => {
  await using store = await model.openInstance(SMALL_RING);
  model.beforePut = (key, condition) => {
    if (key.startsWith("objects/")) throw new Error("503");
    return condition;
  };
  for (let i = 0; i < 64; i++) await store.client.put("k", "");
  await assertRejects(() => store.client.put("blocked", "", { deadlineMs: 3_000 }), KvorumError);
  assertEquals((await store.client.get("k")).version, 64);
  model.beforePut = (_key, condition) => condition;
  await store.client.put("k", "");
  await using fresh = await model.openInstance();
  assertEquals((await fresh.client.get("k")).version, 65);
});

const ERASURES = {
  "emptied": (model) => model.objects.clear(),
  "emptied and used for a new store": async (model) => {
    model.objects.clear();
    await (await model.openInstance(SMALL_RING)).close();
  },
  "stripped of its log": (model) => namesOf(model, "log/").map((key) => model.objects.delete(key)),
};
for (const [name, erase] of Object.entries(ERASURES)) {
  for (const [verb, call] of [["write", (it) => it.put("k", "2")], ["read", (it) => it.get("k")]]) {
    test(`stops at its next ${verb} when the bucket was ${name}`, async (model) => {
      await using store = await model.openInstance(SMALL_RING);
      await store.client.put("k", "1");
      await erase(model);
      await assertRejects(() => call(store.client), KvorumError);
      assertMatch(String(await store.closed), /StoreDataError: .* deleted from the bucket/);
    });
  }
}

test("does not open, or start anew, when only some objects remain", async (model) => {
  await (await model.openInstance(SMALL_RING)).close();
  for (const key of ["ring", "snapshot"]) {
    model.objects.delete(key);
    await assertRejects(() => model.openInstance(), Error, "deleted from the bucket");
  }
});

test("reports an object that is corrupt", async (model) => {
  await (await model.openInstance(SMALL_RING)).close();
  model.objects.get("log/1").bytes[3] ^= 1;
  await assertRejects(() => model.openInstance(), Error, "log/1: checksum mismatch");
});

test("reports a slot that holds the entry of another slot", async (model) => {
  await using store = await model.openInstance(SMALL_RING);
  for (let i = 0; i < 70; i++) await store.client.put("k", "");
  model.objects.set("log/20", model.objects.get("log/21"));
  await assertRejects(() => model.connect().read(20), Error, "or replaced");
});

test("keeps its snapshot if a paused instance publishes an older one", async (model) => {
  const database = model.connect(SMALL_RING.slotCount);
  const publish = (generation) =>
    database.publishSnapshot({ generation, index: generation, manifest: "m" });
  for (const generation of [1, 2, 3]) assert(await publish(generation));
  assertEquals([await publish(2), (await database.readSnapshot()).generation], [false, 3]);
});

const BROKEN_SERVERS = {
  "ignores If-Match": (condition) => condition === null ? null : undefined,
  "ignores If-None-Match": (condition) => condition ?? undefined,
  "fails every If-Match": (condition) => condition && "another",
};
for (const [name, change] of Object.entries(BROKEN_SERVERS)) {
  test(`is not created on a server that ${name}`, async (model) => {
    model.beforePut = (_key, condition) => change(condition);
    await assertRejects(() => model.openInstance(), Error, "does not keep the conditions");
    assertEquals([...model.objects.keys()].filter((key) => !key.startsWith("objects/")), []);
    assertEquals(model.events.map(({ type }) => type), ["databaseWarning"]);
  });
}

test("is created once by instances that race and fail, at one write per second", async (model) => {
  [model.limitsWrites, model.faultRate] = [true, 0.01];
  const stores = await Promise.all([1, 2, 3, 4].map(() => model.openInstance(SMALL_RING)));
  model.faultRate = 0;
  for (const store of stores) await store.client.put("k", "");
  assertEquals((await stores[0].client.get("k")).version, 4);
  for (const store of stores) await store.close();
});

test("deletes old snapshots and abandoned mail", async (model) => {
  await using all = await openAll(model, 4, SMALL_RING);
  await model.load(all.stores, 1, 3_000);
  model.objects.set("mail/left", { bytes: seal(() => {}), etag: "e", writtenMs: 0 });
  await model.sleep(61_000);
  for (let i = 0; i < 300; i++) {
    await all.stores[0].client.put("k", "");
    await model.sleep(500);
  }
  const generations = new Set(namesOf(model, "objects/").map((key) => key.split("/")[1]));
  assertEquals([namesOf(model, "mail/"), generations.size], [[], 2]);
  assertEquals(namesOf(model, "log/").length, 64);
});
