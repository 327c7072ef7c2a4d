/** A store in a model bucket, in the conditions that CI jobs meet. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { BusyKeyError } from "../../../src/extras/bucket/bucket.ts";
import { nextClockOffsetMs } from "../../../src/extras/bucket/clock_offset.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { EMPTY_TIP } from "../../../src/backend/serverless/database.ts";
import { seal } from "../../../src/backend/serverless/entry.ts";
import { KvorumError, Lock, Session } from "../../../src/client/mod.ts";
import { StoreDataError } from "../../../src/host/serverless/mod.ts";
import { ModelBucket } from "./model_bucket.ts";

const SMALL_RING = { slotCount: 64 };
const test = (name, scenario, seed = 1) =>
  Deno.test(`a store in a bucket ${name}`, () => new ModelBucket(seed).run(scenario));
const latencyOf = (putMs) => ({ GET: putMs / 2, PUT: putMs, LIST: putMs, DELETE: putMs / 2 });

async function commit(model, count) {
  await using store = await model.openInstance();
  for (let i = 0; i < count; i++) await store.client.put("k", "");
}

test("starts with few extra reads while 3 % of requests are throttled", async (model) => {
  await commit(model, 300);
  model.throttleRate = 0.03;
  for (let start = 0; start < 5; start++) {
    const { GET } = await model.count(async () => await (await model.openInstance()).close());
    assert(GET < 400, `${GET}`);
  }
  assertEquals(model.events, []);
});

test("replays a long log in a few round trips if it is distant", async (model) => {
  await commit(model, 400);
  model.latencyMs = latencyOf(600);
  const startMs = model.clock.nowMs();
  await using _ = await model.openInstance();
  const roundTrips = (model.clock.nowMs() - startMs) / 300;
  assert(roundTrips < 25, `${roundTrips}`);
});

test("stops opening when its signal aborts during the replay", async (model) => {
  await commit(model, 100);
  model.latencyMs = latencyOf(600);
  const opening = new AbortController();
  model.clock.after(1_500, () => opening.abort(new Error("cancelled")));
  await assertRejects(() => model.openInstance({ signal: opening.signal }), Error, "cancelled");
});

test("backs off while a slot stays busy, and reports the cause", async (model) => {
  await using store = await model.openInstance(SMALL_RING);
  model.beforePut = () => {
    throw new BusyKeyError("409");
  };
  const counts = await model.count(() =>
    assertRejects(() => store.client.put("k", ""), KvorumError)
  );
  assert(counts.GET + counts.PUT < 100, JSON.stringify(counts));
  assertEquals(model.events[0].error.message, "409");
});

test("is created at the first attempt if a PUT takes a second", async (model) => {
  model.latencyMs = latencyOf(1_000);
  await commit(model, 1);
  assertEquals(model.events, []);
});

test("is created by twenty instances that share the writes, under R2's limit", async (model) => {
  [model.limitsWrites, model.throttleRate] = [true, 0.03];
  const { PUT } = await model.count(() =>
    Promise.all(Array.from({ length: 20 }, () => commit(model, 1)))
  );
  await using store = await model.openInstance();
  assertEquals([(await store.client.get("k")).version, model.events], [20, []]);
  assert(PUT < 5_000, `${PUT}`);
});

test("leaves a user's files in its folders alone", async (model) => {
  const files = [
    "log/build.txt",
    "mail/inbox",
    "mail/2026/welcome.eml",
    "objects/1/photo.jpg",
    "objects/1-report.pdf",
    "objects/0",
  ];
  for (const key of files) {
    model.objects.set(key, { bytes: new Uint8Array(9), etag: "e", writtenMs: 0 });
  }
  await using first = await model.openInstance(SMALL_RING);
  await using second = await model.openInstance(SMALL_RING);
  await model.load([first, second], 1, 15_000);
  assert(model.events.filter(({ type }) => type === "snapshotSaved").length >= 3);
  assertEquals(files.filter((key) => !model.objects.has(key)), []);
});

test("deletes only an object that has both the name and the checksum of mail", async (model) => {
  const [sealed, plain] = [seal(() => {}), new Uint8Array(9)];
  const files = { "mail/left": sealed, "mail/left.copy": sealed, "mail/inbox": plain };
  for (const [key, bytes] of Object.entries(files)) {
    model.objects.set(key, { bytes, etag: "e", writtenMs: 0 });
  }
  await model.sleep(61_000);
  await model.connect(64).trim(0);
  assertEquals([...model.objects.keys()], ["mail/left.copy", "mail/inbox"]);
});

test("reports a slot that has gone back to an older entry", async (model) => {
  const database = model.connect(64);
  await database.publishSnapshot({ generation: 1, index: 0, manifest: "m" });
  const before = model.objects.get("log/1");
  await database.append({ after: EMPTY_TIP, entryId: "a", bytes: Uint8Array.of(1), takenMail: [] });
  model.objects.set("log/1", before);
  await assertRejects(() => database.read(1), StoreDataError, "replaced");
});

for (const [putMs, count] of [[600, 20], [1_000, 20], [600, 50]]) {
  test(`runs ${count} jobs that create it together in turn, at ${putMs} ms per PUT`, async (model) => {
    [model.latencyMs, model.limitsWrites, model.throttleRate] = [latencyOf(putMs), true, 0.03];
    let log = "";
    await Promise.all(Array.from({ length: count }, async () => {
      await using store = await model.openInstance();
      await using client = store.connect({ deadlineMs: 60_000 });
      await using session = await Session.open(client, { ttlSeconds: 60 });
      await Lock.acquire(session, "deploy");
      log += "(";
      await model.sleep(1_000);
      log += ")";
    }));
    assertEquals(log, "()".repeat(count));
  });
}

/** Holds a lock while `disturb` runs. It must stay held, and pass on soon after its holder dies. */
async function checkLock(model, disturb) {
  await using observer = await model.openInstance(SMALL_RING);
  const holder = await model.openInstance(SMALL_RING);
  const holderClock = model.clocks.at(-1);
  const { key } = await Lock.acquire(await Session.open(holder.client, { ttlSeconds: 30 }), "a");
  await disturb();
  await model.sleep(40_000);
  assert(await observer.client.get(key) !== null, "The lock was lost");
  holderClock.kill();
  await model.sleep(15_000);
  assert(await observer.client.get(key) !== null, "The lock expired early");
  await model.sleep(17_000);
  assertEquals(await observer.client.get(key), null);
}

for (const aheadMs of [90_000, -90_000]) {
  test(`keeps a lock beside a machine whose clock is off by ${aheadMs} ms`, async (model) => {
    await using skewed = await model.openInstance({ ...SMALL_RING, aheadMs });
    await checkLock(model, () => skewed.client.put("k", ""));
  });

  test(`keeps the lock of a machine whose clock is off by ${aheadMs} ms`, async (model) => {
    await using correct = await model.openInstance(SMALL_RING);
    await using skewed = await model.openInstance({ aheadMs });
    await correct.client.put("k", "");
    await using session = await Session.open(skewed.client, { ttlSeconds: 30 });
    const { key } = await Lock.acquire(session, "a");
    await model.sleep(100_000);
    assert(await correct.client.get(key) !== null && session.isLive);
  });

  test(`keeps a lock when a machine's clock steps by ${aheadMs} ms`, async (model) => {
    await using stepping = await model.openInstance(SMALL_RING);
    const [clock] = model.clocks;
    await checkLock(model, async () => {
      await stepping.client.put("k", "");
      for (const stepMs of [aheadMs, -aheadMs]) {
        clock.jump(0, stepMs);
        await stepping.client.put("k", "");
        await stepping.client.put("k", "");
      }
    });
  });
}

Deno.test("nextClockOffsetMs() leaves a correct clock alone, and converges for a wrong one", () => {
  const prng = new SeededPrng(1);
  for (const trueMs of [0, 700, -700, 90_123, -90_123]) {
    let [offsetMs, serverMs] = [0, 0];
    for (let i = 0; i < 200; i++) {
      serverMs += prng.between(0, 2_000);
      const dateMs = serverMs - serverMs % 1_000;
      offsetMs = nextClockOffsetMs(offsetMs, {
        dateMs,
        arrivedMs: serverMs + 10 - trueMs,
        elapsedMs: 20,
      });
      assert(Math.abs(offsetMs - trueMs) <= (trueMs === 0 ? 0 : 1_010), `${trueMs}: ${offsetMs}`);
    }
    assert(Math.abs(offsetMs - trueMs) < 50, `${trueMs}: ${offsetMs}`);
  }
  assertEquals(nextClockOffsetMs(5, { dateMs: NaN, arrivedMs: 0, elapsedMs: 0 }), 5);
});
