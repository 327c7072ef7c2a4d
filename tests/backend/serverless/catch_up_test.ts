/** What an instance reads to catch up with a busy store, and what the database keeps for it. */
import { assert, assertEquals, assertLess, assertRejects } from "@std/assert";
import { errorOf } from "../../../src/extras/bucket/s3_errors.ts";
import { DatabaseRejectedError } from "../../../src/backend/serverless/errors.ts";
import { isNote } from "../../../src/backend/serverless/snapshots/replaced_snapshots.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";
import { payloadBytes } from "./network.ts";

const VALUE = new Uint8Array(250_000);
const KEY_COUNT = 24;
const STORE_BYTES = KEY_COUNT * VALUE.length;
const UNKNOWN_LEASE = 1n;

/** Overwrites the keys in turn, with 1 MB a second. */
async function write(it: Deployment, writer: Instance, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await Promise.all([writer.put(`key/${i % KEY_COUNT}`, VALUE), it.sleep(250)]);
  }
}

function test(
  name: string,
  settings: object,
  scenario: (it: Deployment, writer: Instance) => Promise<void>,
) {
  Deno.test(name, () =>
    new Deployment().run(async (it) => {
      Object.assign(it.database, settings);
      const writer = await it.start({ retainedRevisions: 8 });
      await write(it, writer, KEY_COUNT);
      await scenario(it, writer);
    }));
}

function manifestCount({ database }: Deployment): number {
  return [...database.objects.keys()].filter((name) => /manifest-\w+$/.test(name)).length;
}

test("an instance that was idle beside a busy store reads only the log", {}, async (it, writer) => {
  const idle = await it.start();
  await write(it, writer, 16);
  await writer.put("last", "v");
  idle.calls.length = 0;
  assertEquals([await idle.get("last"), new Set(idle.calls)], ["v", new Set(["read"])]);
});

test("a reload fetches only the segments that the instance lacks", {
  keepsReplacedSnapshots: false,
}, async (it, writer) => {
  let fetchedBytes = 0;
  const idle = await it.start({
    fate(method, names) {
      if (method === "getObjects") {
        fetchedBytes += payloadBytes(names.map((name) => it.database.objects.get(name)));
      }
      return NEAR;
    },
  });
  for (let i = 0; i < 12; i++) await writer.put(`new/${i}`, VALUE).then(() => it.sleep(250));
  fetchedBytes = 0;
  await idle.log.linearize();
  assertEquals(idle.events.map(({ type }) => type), ["snapshotLoaded"]);
  assertEquals(idle.log.machine.hash(), writer.log.machine.hash());
  assertLess(fetchedBytes, STORE_BYTES * 0.75);
});

test(
  "replaced snapshots are bounded by size and age, and defragment removes them",
  {},
  async (it, writer) => {
    const { entries, objects } = it.database;
    await write(it, writer, 60);
    const storeBytes = writer.events.findLast(({ type }) => type === "snapshotSaved").byteLength;
    assertLess(
      payloadBytes([...entries.values(), ...objects.values()]),
      3 * storeBytes + 1_048_576,
    );
    assert(manifestCount(it) > 3);
    await it.sleep(45_000);
    await write(it, writer, 5);
    assert(manifestCount(it) <= 3);
    await write(it, writer, 12);
    await writer.log.disk.defragment();
    assertEquals([manifestCount(it), entries.size], [2, 1]);
  },
);

test("snapshots are published while objects cannot be listed", {}, async (it, writer) => {
  const before = await it.database.readSnapshot();
  it.database.listObjects = () => Promise.reject(new Error("listing is refused"));
  await write(it, writer, 12);
  assertLess(before.generation + 1, (await it.database.readSnapshot()).generation);
  assertEquals((await it.start()).log.machine.hash(), writer.log.machine.hash());
});

test("a store with one owner keeps two snapshots", { isExclusive: true }, async (it, writer) => {
  await write(it, writer, 5);
  assertEquals(manifestCount(it), 2);
  assert(![...it.database.objects.keys()].some((name) => name.includes("replaced")));
});

Deno.test("opening ends at its timeout if the store changes faster than it loads", () =>
  new Deployment().run(async (it) => {
    const writer = await it.start({ snapshotBytes: 2_560 });
    for (const slowMethod of ["getObjects", "read"]) {
      const fate = (method) => method === slowMethod ? { ...NEAR, requestMs: 500 } : NEAR;
      let isOver = false;
      const opening = it.start({ fate, openTimeoutMs: 1_000 }).finally(() => isOver = true);
      const rejected = assertRejects(() => opening, Error, "changes faster than this instance");
      for (let i = 0; !isOver; i++) {
        assertLess(i, 200);
        await Promise.all([writer.put("k", "v"), it.sleep(100)]);
      }
      await rejected;
    }
  }));

test("replaced snapshots give way when the database is full", {}, async (it, writer) => {
  const { database } = it;
  await write(it, writer, 36);
  const usedBytes = () => payloadBytes([...database.objects.values()]);
  const [capacityBytes, before] = [usedBytes(), await database.readSnapshot()];
  const putObject = database.putObject.bind(database);
  database.putObject = (name, bytes) =>
    usedBytes() + bytes.length > capacityBytes
      ? Promise.reject(new DatabaseRejectedError("the disk is full"))
      : putObject(name, bytes);
  await write(it, writer, 8);
  assertLess(before.generation, (await database.readSnapshot()).generation);
  assertEquals((await it.start()).log.machine.hash(), writer.log.machine.hash());
});

/** Rejects appends for as long as the database holds replaced snapshots. */
function fillWithReplaced(
  it: Deployment,
  error: Error = new DatabaseRejectedError("the disk is full"),
): void {
  const { database } = it;
  assertLess(2, manifestCount(it));
  for (const method of ["append", "appendOrdered"].filter((name) => database[name])) {
    const append = database[method].bind(database);
    database[method] = (...args) => manifestCount(it) > 2 ? Promise.reject(error) : append(...args);
  }
}

test(
  "defragment frees replaced snapshots although nothing can be appended",
  {},
  async (it, writer) => {
    fillWithReplaced(it);
    await writer.log.disk.defragment();
    await writer.put("key", "v");
    assertEquals(await (await it.start()).get("key"), "v");
  },
);

test("a rejected append frees replaced snapshots before the store closes", {}, async (it) => {
  const first = await it.start();
  fillWithReplaced(it);
  await assertRejects(() => first.put("key", "v"), Error, "the disk is full");
  await first.log.close();
  await (await it.start()).put("key", "v");
  assertEquals(await (await it.start()).get("key"), "v");
});

test(
  "rejected appends share one cleanup, which is repeated if it fails",
  {},
  async (it, writer) => {
    await writer.log.runDue();
    fillWithReplaced(it);
    const { deleteObjects } = it.database;
    it.database.deleteObjects = () => Promise.reject(new Error("connection reset"));
    writer.calls.length = 0;
    for (let i = 0; i < 20; i++) await assertRejects(() => writer.put("key", "v"));
    assertEquals(writer.calls.filter((call) => call === "deleteObjects").length, 1);

    it.database.deleteObjects = deleteObjects;
    await it.sleep(10_000);
    await assertRejects(() => writer.put("key", "v"), Error, "the disk is full");
    await writer.log.runDue();
    await writer.put("key", "v");
  },
);

test("a failed cleanup does not hide why a snapshot failed", {}, async (it) => {
  const writer = await it.start();
  it.database.putObject = () => Promise.reject(new DatabaseRejectedError("the disk is full"));
  it.database.deleteObjects = () => Promise.reject(new Error("connection reset"));
  await write(it, writer, 8);
  const { error } = writer.events.find(({ type }) => type === "snapshotFailed");
  assertEquals(error.cause.message, "the disk is full");
});

test("status 507 frees replaced snapshots each time that they grow", {}, async (it, writer) => {
  fillWithReplaced(it, errorOf({ method: "PUT", status: 507, code: "XMinioStorageFull" }, {}));
  await write(it, writer, KEY_COUNT);
  assertEquals((await it.start()).log.machine.hash(), writer.log.machine.hash());
});

test("a close during a stalled cleanup reports no failed snapshot", {}, async (it) => {
  const writer = await it.start();
  fillWithReplaced(it);
  it.database.listObjects = () => new Promise(() => {});
  await assertRejects(() => writer.put("key", "v"), Error, "the disk is full");
  const startMs = it.world.nowMs;
  await writer.log.runDue();
  await writer.log.close();
  assertLess(it.world.nowMs - startMs, 1_100);
  await it.sleep(100);
  assertEquals(writer.events.filter(({ type }) => type === "snapshotFailed"), []);
});

Deno.test("a rejected append frees a replaced snapshot that has no note", () =>
  new Deployment().run(async (it) => {
    const { database } = it;
    const writer = await it.start();
    // Requests that store nothing make the log too large for a note.
    for (let i = 0; i < 5; i++) await assertRejects(() => writer.put("key", VALUE, UNKNOWN_LEASE));
    await writer.log.runDue();
    assertEquals([manifestCount(it), [...database.objects.keys()].filter(isNote)], [2, []]);

    const append = database.append.bind(database);
    const full = new DatabaseRejectedError("the disk is full");
    database.append = (entry) => manifestCount(it) > 1 ? Promise.reject(full) : append(entry);
    await assertRejects(() => writer.put("key", "v"), Error, "the disk is full");
    await writer.log.runDue();
    assertEquals(manifestCount(it), 1);
    await writer.put("key", "v");
    assertEquals(await (await it.start()).get("key"), "v");
  }));

test("the snapshot after a rejected one waits for the cleanup", {}, async (it) => {
  const { database } = it;
  // The second snapshot becomes due while the first one lists the objects.
  const slowMethods = ["listObjects", "deleteObjects"];
  const writer = await it.start({
    snapshotBytes: VALUE.length,
    fate: (method) => slowMethods.includes(method) ? { ...NEAR, requestMs: 500 } : NEAR,
  });
  const putObject = database.putObject.bind(database);
  const oldest = [...database.objects.keys()].find((name) => /manifest-\w+$/.test(name));
  database.putObject = (name, bytes) =>
    database.objects.has(oldest)
      ? Promise.reject(new DatabaseRejectedError("the disk is full"))
      : putObject(name, bytes);
  writer.events.length = 0;
  await write(it, writer, 2);
  await writer.log.runDue();
  assertEquals(
    writer.events.map(({ type }) => type).filter((type) => type.startsWith("snapshot")),
    ["snapshotFailed", "snapshotSaved"],
  );
});

test("an idle instance skips a burst by the snapshot, unless it has a watcher", {}, async (it) => {
  const lose = (method) => method === "subscribe" ? { ...NEAR, lost: "response" } : NEAR;
  const [idle, writer] = [await it.start(), await it.start()];
  const watching = await it.open({ fate: lose });
  await watching.store.client.watch("hot").opened();
  it.database.trim = () => Promise.resolve();
  watching.clock.pause(3_500);
  for (let i = 0; i < 300; i++) await writer.put("hot", VALUE.subarray(0, 65_536));
  await writer.log.runDue();
  idle.calls.length = 0;
  await idle.log.linearize();
  assertEquals(idle.log.machine.hash(), writer.log.machine.hash());
  assertLess(idle.calls.length, 12);
  assertEquals((await watching.store.client.get("hot")).version, 300);
  assertEquals(watching.events, []);
});

test("a local file keeps little replaced data", { isLocal: true }, async (it) => {
  const { entries, objects } = it.database;
  const writer = await it.start();
  await write(it, writer, 80);
  const storeBytes = writer.events.findLast(({ type }) => type === "snapshotSaved").byteLength;
  const usedBytes = payloadBytes([...entries.values(), ...objects.values()]);
  assertLess(usedBytes, 1.25 * storeBytes + 1_048_576);
});
