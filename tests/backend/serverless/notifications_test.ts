/** How an instance with watchers uses the database's notifications, in virtual time. */
import { assert, assertEquals } from "@std/assert";
import { Deployment, NEAR } from "./deployment.ts";
import { MemoryDatabase } from "./memory_database.ts";

/** Far below the poll interval of 1 s: a notification and one read. */
const NOTIFIED_MS_MAX = 50;

/** Starts a watcher, and returns a function that measures how late a write reaches it. */
async function startWatcher(it: Deployment) {
  const [writer, { store, events }] = [await it.start(), await it.open()];
  const watch = store.client.watch("k");
  await watch.opened();
  const batches = watch[Symbol.asyncIterator]();
  const delaysMs = async () => {
    const delays = [];
    // At two phases of the poll interval, so that a poll cannot explain both.
    for (const pauseMs of [10_200, 10_400]) {
      await it.sleep(pauseMs);
      await writer.put("k", "v");
      const writtenMs = it.clock.nowMs();
      await batches.next();
      delays.push(it.clock.nowMs() - writtenMs);
    }
    return delays;
  };
  return { events, delaysMs };
}

Deno.test("a notification delivers a write to watchers before the next poll", () =>
  new Deployment().run(async (it) => {
    const delays = await (await startWatcher(it)).delaysMs();
    assert(Math.max(...delays) < NOTIFIED_MS_MAX, `${delays}`);
  }));

Deno.test("an instance reports lost notifications once, and subscribes again", () =>
  new Deployment().run(async (it) => {
    const { database } = it;
    const subscribe = database.subscribe.bind(database);
    let refusals = 2;
    database.subscribe = (onTip, onEnd) => {
      if (refusals-- <= 0) return subscribe(onTip);
      it.clock.after(1, () => onEnd(new Error("refused")));
      return { stop() {} };
    };
    const { events, delaysMs } = await startWatcher(it);
    const delays = await delaysMs();
    assert(Math.max(...delays) < NOTIFIED_MS_MAX, `${delays}`);
    assertEquals(events.map(({ type }) => type), ["notificationsLost"]);
  }));

/** A watcher that never polls, and whose notifications carry their entries. */
async function startAnnounced(it: Deployment, options = {}) {
  it.database.announcesEntries = true;
  const writer = await it.start();
  const { store, calls } = await it.open({ pollIntervalMs: 3_600_000, ...options });
  const watch = store.client.watch("k");
  await watch.opened();
  const seen: string[] = [];
  (async () => {
    for await (const { events } of watch) seen.push(events[0].kv.text());
  })().catch((error) => seen.push(error.message));
  await writer.put("k", "first");
  await it.sleep(100);
  const readsDuring = async (write) => {
    calls.length = 0;
    await write();
    await it.sleep(100);
    return calls.filter((call) => call === "read").length;
  };
  return { writer, store, seen, readsDuring };
}

Deno.test("an announced entry needs no read, unless it follows a gap or a lease exists", () =>
  new Deployment().run(async (it) => {
    let isDeaf = false;
    const fate = (method) => ({
      ...NEAR,
      ...method === "subscribe" && isDeaf && { lost: "response" },
    });
    const { writer, store, seen, readsDuring } = await startAnnounced(it, { fate });
    const counts = [await readsDuring(() => writer.put("k", "a"))];
    // The mailbox is read before the next append.
    counts.push(await readsDuring(() => store.client.put("k", "b")));
    isDeaf = true;
    await writer.put("k", "c");
    isDeaf = false;
    counts.push(await readsDuring(() => writer.put("k", "d")));
    await readsDuring(() => writer.putFor("leased", 60));
    counts.push(await readsDuring(() => writer.put("k", "e")));
    assertEquals([seen, counts], [["first", "a", "b", "c", "d", "e"], [0, 1, 1, 1]]);
  }));

Deno.test("an instance applies no announced entry of another store", () =>
  new Deployment().run(async (it) => {
    const other = new MemoryDatabase();
    other.announcesEntries = true;
    it.database.subscribe = other.subscribe.bind(other);
    const { store } = await it.open();
    const { store: recreated } = await it.open({ database: other });
    for (const { client } of [store, recreated]) await client.put("k", "own");
    await store.client.watch("k").opened();
    await it.sleep(100);
    await recreated.client.put("k", "foreign");
    await it.sleep(100);
    assertEquals((await store.client.get("k", { serializable: true }))?.text(), "own");
  }));
