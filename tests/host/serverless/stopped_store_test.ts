import {
  assertEquals,
  assertInstanceOf,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import * as kvorum from "../../../src/entries/serverless.ts";
import { MemoryDatabase } from "../../backend/serverless/memory_database.ts";
import { until } from "../../support/until.ts";
import { captureWarnings } from "../../support/warnings.ts";

const CAUSE = "the data was erased";
/** Far longer than the test's time limit, so that only the stop can end a wait. */
const LONG = { deadlineMs: 3_600_000 };
const HELD = { ttlSeconds: 3_600 };

/** A store whose `erase` stops it. Its database takes until the end of the test to close. */
async function erasableStore() {
  const database = new MemoryDatabase();
  const closing = Promise.withResolvers<void>();
  database.close = () => closing.promise;
  const store = await kvorum.openStore({ database, onEvent() {} });
  const cause = new kvorum.StoreDataError(CAUSE);
  return {
    store,
    database,
    cause,
    async erase() {
      database.read = () => Promise.reject(cause);
      await assertRejects(() => store.client.get("k", LONG), kvorum.KvorumError, CAUSE);
    },
    async [Symbol.asyncDispose]() {
      closing.resolve();
      await store.close();
    },
  };
}

function untilAborted({ signal }: { signal: AbortSignal }): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve());
  });
}

/** Each runs until the store stops. */
function recipesOf(client: kvorum.KvorumClient, hold: typeof untilAborted) {
  const queue = new kvorum.Queue(client, "queue");
  return {
    watch: () => Array.fromAsync(client.watch("k")),
    watchState: () => Array.fromAsync(kvorum.watchState(client, "k")),
    leader: () => kvorum.lead(client, "leader", HELD, hold),
    candidate: () =>
      kvorum.lead(kvorum.namespaced(client, new TextEncoder().encode("lead")), "er", HELD, hold),
    holder: () => kvorum.lock(client, "lock", HELD, hold),
    waiter: () => kvorum.lock(client, "lock", HELD, hold),
    semaphore: () => kvorum.semaphore(client, "permits", { permits: 1, ...HELD }, hold),
    schedule: () => kvorum.schedule(client, "yearly", { cron: "0 0 1 1 *" }, () => {}),
    busyWorker: () => kvorum.work(client, "jobs", HELD, hold),
    idleWorker: () => kvorum.work(client, "none", HELD, () => {}),
    dequeue: () => queue.dequeue(),
    live: async () => (await kvorum.Live.follow(client, "k", () => 0)).until(() => false),
    presence: async () => (await kvorum.Presence.join(client, "room")).until(() => false),
    kvWatch: async () => Array.fromAsync((await openKv(client)).watch([["k"]])),
  };
}

async function outcomesOf(recipes: Record<string, () => Promise<unknown>>) {
  const outcomes = Object.entries(recipes).map(async ([name, run]) => {
    const outcome = await run().then(() => "resolved", String);
    return outcome.includes(CAUSE) ? [] : [`${name}: ${outcome}`];
  });
  return (await Promise.all(outcomes)).flat();
}

Deno.test("a store that stops fails the watches and recipes that run, and later ones", async () => {
  await using it = await erasableStore();
  const { client } = it.store;
  await new kvorum.Queue(client, "jobs").enqueue("job");
  let holders = 0;
  const recipes = recipesOf(client, (held) => (holders++, untilAborted(held)));
  const running = outcomesOf(recipes);
  await until(async () => holders === 4 && (await client.range({ prefix: "lock/" })).count === 2);
  await it.erase();
  assertEquals(await running, []);
  assertEquals(await outcomesOf(recipes), []);
});

Deno.test("a store that stops fails the calls of all its clients with the cause", async () => {
  await using it = await erasableStore();
  const before = it.store.connect();
  await before.put("k", "v");
  await it.erase();
  for (const client of [it.store.client, before, it.store.connect()]) {
    const error = await assertRejects(() => client.put("k", "w", LONG), kvorum.KvorumError);
    assertEquals(
      [error.name, error.code, error.retryable, error.cause],
      ["KvorumError", "FAILED_PRECONDITION", false, it.cause],
    );
    assertEquals([client.status.state, client.status.ended.reason], ["closed", error]);
  }
  await assertRejects(() => it.store.runDue(), kvorum.KvorumError, CAUSE);
});

Deno.test("a write in flight when the store stops has an unknown outcome", async () => {
  await using it = await erasableStore();
  const appending = Promise.withResolvers<void>();
  it.database.append = () => (appending.resolve(), new Promise(() => {}));
  const writing = it.store.client.put("k", "v", LONG).catch((error) => error);
  await appending.promise;
  await it.erase();
  assertInstanceOf(await writing, kvorum.OutcomeUnknownError);
  assertStringIncludes((await writing).message, CAUSE);
});

Deno.test("a store that stops fails live views and caches, and ends sessions", async () => {
  await using it = await erasableStore();
  const { client } = it.store;
  await client.put("k", "v");
  const live = await kvorum.Live.follow(client, "k", (keys) => keys.get("k")?.text());
  await client.put("web/port", "8080");
  const list = await kvorum.liveList(client, { prefix: "web/" });
  const settings = await kvorum.liveConfiguration(client, "web/", { port: 80 });
  using warnings = captureWarnings();
  const seen: unknown[] = [];
  live.subscribe(() => seen.push(live.value));
  live.subscribe(() => seen.push("notified"));
  const session = await kvorum.Session.open(client, HELD);
  const presence = await kvorum.Presence.join(client, "room");
  const cached = kvorum.leasing(client, "owners/");
  await cached.get("k");
  await it.erase();
  await untilAborted({ signal: live.ended });
  assertEquals([seen, warnings.lines.length], [["notified"], 1]);
  for (const view of [live, list, settings]) {
    await untilAborted({ signal: view.ended });
    assertThrows(() => view.value, kvorum.KvorumError, CAUSE);
    assertThrows(() => view.getSnapshot(), kvorum.KvorumError, CAUSE);
  }
  assertEquals(live.ended.reason.cause, it.cause);
  assertStringIncludes(session.lost.reason.message, CAUSE);
  await assertRejects(() => presence.update(1), kvorum.KvorumError, CAUSE);
  await assertRejects(() => cached.get("k"), kvorum.KvorumError, CAUSE);
});

Deno.test("Store.close() closes the clients that are still open", async () => {
  const store = await kvorum.openStore({ database: new MemoryDatabase() });
  const client = store.connect();
  const leading = kvorum.lead(client, "leader", HELD, untilAborted);
  await until(async () => await kvorum.leaderOf(client, "leader") !== null);
  await store.close();
  await leading;
  await assertRejects(() => client.get("k", LONG), kvorum.KvorumError, "closed");
  await assertRejects(() => store.connect().get("k", LONG), kvorum.KvorumError, "closed");
});
