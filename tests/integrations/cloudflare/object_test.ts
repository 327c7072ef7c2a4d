/** A store's Durable Object in workerd, through its binding and from outside. */
import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { openStore, restoreStore } from "../../../src/host/serverless/mod.ts";
import { sqliteDatabase } from "../../../src/backend/serverless/adapters/sqlite/mod.ts";
import {
  connect,
  FetchTransport,
  KvorumError,
  Queue,
  snapshot,
  Users,
  type Watch,
  work,
} from "../../../src/entries/client.ts";
import { TEXT_PONG } from "../../../src/net/channel/channel.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { sleep } from "../../support/sleep.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { KEEPS_CONNECTION, Workerd } from "./workerd.ts";

const ROOT = { user: "root", password: "secret" };

function call(workerd: Workerd, object: string, ...methodAndArguments: unknown[]) {
  return workerd.run("call", object, JSON.stringify(methodAndArguments));
}

/** Returns a function that waits for a watch's next batch, as `type key` texts. */
async function eventsOf(watch: Watch): Promise<() => Promise<string[]>> {
  await watch.opened();
  const batches = watch[Symbol.asyncIterator]();
  return async () => (await batches.next()).value!.events.map((e) => `${e.type} ${e.kv.name}`);
}

/**
 * Counts the connections of the clients that have its `options`, and the pongs that they receive.
 */
class Traffic {
  dials = 0;
  readonly #pongCounts: number[] = [];
  readonly options = {
    ...KEEPS_CONNECTION,
    webSocket: (url: string) => {
      const [socket, at] = [new WebSocket(url), this.dials++];
      this.#pongCounts[at] = 0;
      socket.addEventListener(
        "message",
        ({ data }) => data === TEXT_PONG && this.#pongCounts[at]++,
      );
      return socket;
    },
  };

  /** Waits until each connection has sent a new ping and received its pong. */
  async untilPinged(): Promise<void> {
    // The first pong may belong to an earlier ping.
    const expected = this.#pongCounts.map((count) => count + 2);
    await until(() => expected.every((count, at) => this.#pongCounts[at] >= count));
  }
}

/** Hibernates an object once it holds no timer, as the platform would. */
async function hibernate(workerd: Workerd, object: string): Promise<void> {
  await until(async () => (await workerd.run("counts", object)).timers === 0);
  assertEquals(await workerd.run("hibernate", object), null);
}

Deno.test("connectObject() reaches the store through the binding", async (t) => {
  await using workerd = await Workerd.start();

  await t.step("concurrent requests take a lock in turn", async () => {
    const runs = Array.from({ length: 8 }, () => workerd.run("increment", "Closed/locks"));
    assertEquals((await Promise.all(runs)).sort(), [1, 2, 3, 4, 5, 6, 7, 8]);
  });

  await t.step("a write whose object aborts before the response is applied once", async () => {
    assertEquals(await workerd.run("putOnceThroughAbort", "Open/once"), 1);
    assertEquals((await workerd.run("counts", "Open/once")).starts, 2);
  });

  await t.step("a watch continues through hibernation, an abort and an eviction", async () => {
    const seen = await workerd.run("watchThroughRestarts", "Closed/watch");
    assertEquals(seen, ["w/hibernate", "w/abort", "w/evict"]);
  });

  await t.step("a watch keeps its connection through hibernation in a closed store", async () => {
    // A stalled machine can also make the client redial, so it has several tries.
    const redialCounts = [];
    while (redialCounts.length < 5 && !redialCounts.includes(0)) {
      const object = `Closed/kept-${redialCounts.length}`;
      redialCounts.push(await workerd.run("countRedialsAfterHibernation", object));
      assertEquals((await workerd.run("counts", object)).starts, 2);
    }
    assertEquals(redialCounts.at(-1), 0, `${redialCounts}`);
  });

  await t.step("more writes than the deduplication window apply in order", async () => {
    const revisions = await workerd.run("manyWrites", "Closed/many");
    assertEquals(revisions, Array.from({ length: 2_500 }, (_, i) => i + 2));
  });

  await t.step("large values and responses survive an eviction", async () => {
    assertEquals(await workerd.run("largeValues", "Closed/large"), Array(5).fill(1_400_000));
    await workerd.run("evict", "Closed/large");
    assertEquals((await call(workerd, "Closed/large", "get", "4")).length, 1_400_000);
  });

  await t.step("an oversized request or store is rejected with its limit", async () => {
    const request = await call(workerd, "Small/a", "put", "k", "x".repeat(2_000_000));
    assertMatch(request.message, /request is too large.*1572864/);
    const store = await call(workerd, "Small/a", "put", "k", "x".repeat(200_000));
    assertMatch(store.message, /quota is 100000/);
  });

  await t.step("a mistake in the setup is named", async () => {
    const messageAt = async (object: string) => (await call(workerd, object, "get", "k")).message;
    assertMatch(await messageAt("Misconfigured/a"), /quotaBytes.*8589934592/);
    assertMatch(await messageAt("WithoutSql/a"), /new_sqlite_classes/);
    assertMatch(await messageAt("Bare/a"), /must be KvorumObject/);
    const [namespace, credentials] = await workerd.run("misuse", "Open/a");
    assertMatch(namespace, /^TypeError.*name or ID/);
    assertMatch(credentials, /^TypeError: Unknown option user/);
  });

  await t.step("an object whose storage is deleted starts an empty store", async () => {
    await call(workerd, "Closed/erased", "put", "k", "v");
    await workerd.run("erase", "Closed/erased");
    assertEquals(await call(workerd, "Closed/erased", "get", "k"), null);
    assertEquals(await call(workerd, "Closed/erased", "put", "k", "v"), 2);
  });

  await t.step("a restore into deleted storage replaces the open store at once", async () => {
    await call(workerd, "Closed/reset", "put", "k", "saved");
    const backup = new Uint8Array(await workerd.run("backup", "Closed/reset"));
    await call(workerd, "Closed/reset", "put", "k", "deleted");
    await workerd.run("erase", "Closed/reset");
    assertEquals(await workerd.run("restore", "Closed/reset", backup), null);
    assertEquals(await call(workerd, "Closed/reset", "get", "k", { serializable: true }), "saved");
  });

  await t.step("corrupt storage is reported", async () => {
    await call(workerd, "Closed/corrupt", "put", "k", "v");
    await workerd.run("sql", "Closed/corrupt", 'DELETE FROM "kvorum:default:log"');
    await workerd.run("evict", "Closed/corrupt");
    assertEquals((await call(workerd, "Closed/corrupt", "get", "k")).code, "DATA_LOSS");
  });

  await t.step("it works at the first compatibility date that has RPC", async () => {
    const path = `${workerd.directory}/config.capnp`;
    const config = Deno.readTextFileSync(path);
    Deno.writeTextFileSync(path, config.replace(/(compatibilityDate = )".*"/, '$1"2024-04-03"'));
    await workerd.restart();
    assertEquals(await workerd.run("increment", "Closed/old"), 1);
    await using client = connect(workerd.urlOf("Open/old"));
    assertEquals((await client.put("k", "v")).revision, 2);
  });
});

Deno.test(
  "KvorumObject.fetch() gives outside clients only their own rights",
  { ignore },
  async (t) => {
    await using workerd = await Workerd.start();
    const statusOf = async (object: string, path: string, headers: HeadersInit = {}) => {
      const init = { method: "POST", body: '{"key":"aw=="}', headers };
      const response = await fetch(workerd.urlOf(object) + path, init);
      await response.body?.cancel();
      return response.status;
    };

    await t.step("it refuses requests while authentication is disabled", async () => {
      assertEquals(await statusOf("Closed/a", "/v3/kv/range"), 403);
      assertEquals(await statusOf("Closed/a", "/kvorum/v1"), 403);
      assertEquals(await statusOf("Open/a", "/v3/kv/range"), 200);
    });

    await t.step("it tells only the log and the binding why its store cannot open", async () => {
      const response = await fetch(`${workerd.urlOf("Misconfigured/a")}/health`);
      assertEquals([response.status, /quotaBytes/.test(await response.text())], [503, false]);
      await until(() => /cannot open the store.*quotaBytes/.test(workerd.log));
      assertEquals(
        (await call(workerd, "Misconfigured/a", "get", "k")).code,
        "FAILED_PRECONDITION",
      );
    });

    await t.step("it refuses a ticket that it did not issue, and foreign origins", async () => {
      for (const ticket of ["", crypto.randomUUID()]) {
        assertEquals(await statusOf("Secure/a", "/kvorum/v1", { "kvorum-ticket": ticket }), 403);
      }
      assertEquals(
        await statusOf("Open/a", "/v3/kv/range", { origin: "https://evil.example" }),
        403,
      );
    });

    await t.step(
      "users, anonymous clients and tokens keep their rights after hibernation",
      async () => {
        const url = workerd.urlOf("Secure/a");
        await using root = connect(url, { ...ROOT, ...KEEPS_CONNECTION, deadlineMs: 60_000 });
        await using overFetch = connect(url, { transport: new FetchTransport([url], ROOT) });
        await using anonymous = connect(url);
        await using ada = connect(url, { token: await workerd.run("token", "Secure/a") });
        for (const user of ["grace", "alan"]) {
          // The client never retries this call, so it needs a connection that survived.
          await new Users(root).add(user, "password");
          await overFetch.put("secret", "value");
          await ada.put("cart/ada/milk", "1");
          await assertRejects(() => ada.get("secret"), KvorumError, "permission denied");
          await assertRejects(() => anonymous.get("secret"), KvorumError, "user name is empty");
          await hibernate(workerd, "Secure/a");
        }
        await workerd.run("authDisable", "Secure/a");
        await assertRejects(() => anonymous.get("secret", { deadlineMs: 500 }), KvorumError);
      },
    );

    await t.step("a password works where PBKDF2 is limited, as on the hosted service", async () => {
      assertEquals(await statusOf("Secure/b", "/v3/kv/range"), 400);
      await workerd.run("limitPbkdf2", "Secure/b");
      const url = workerd.urlOf("Secure/b");
      const body = JSON.stringify({ name: ROOT.user, password: ROOT.password });
      const response = await fetch(`${url}/v3/auth/authenticate`, { method: "POST", body });
      assertStringIncludes(await response.text(), '"token"');
    });
  },
);

Deno.test("KvorumObject hibernates with idle watchers", { ignore }, async (t) => {
  await using workerd = await Workerd.start();

  await t.step("pings do not wake it, and the next write reaches the same connection", async () => {
    const traffic = new Traffic();
    await using client = connect(workerd.urlOf("Open/idle"), traffic.options);
    const next = await eventsOf(client.watch({ prefix: "k" }));
    await hibernate(workerd, "Open/idle");
    const before = await workerd.run("counts", "Open/idle");
    // The client pings after each second of silence.
    await traffic.untilPinged();
    assertEquals(await workerd.run("counts", "Open/idle"), before);
    await call(workerd, "Open/idle", "put", "k1", "");
    assertEquals(await next(), ["put k1"]);
    assertEquals([traffic.dials, (await workerd.run("counts", "Open/idle")).starts], [1, 2]);
    // The runtime itself hibernates an object after 10 s.
    await sleep(13_000);
    await client.put("k2", "");
    assertEquals(await next(), ["put k2"]);
    assertEquals([traffic.dials, (await workerd.run("counts", "Open/idle")).starts], [1, 3]);
  });

  await t.step("a watcher of quiet keys survives a compaction", async () => {
    await using client = connect(workerd.urlOf("Open/quiet"));
    const next = await eventsOf(client.watch("quiet"));
    await call(workerd, "Open/quiet", "put", "busy", "1");
    await call(workerd, "Open/quiet", "put", "busy", "2");
    await call(workerd, "Open/quiet", "compact", 3);
    await hibernate(workerd, "Open/quiet");
    await call(workerd, "Open/quiet", "put", "quiet", "");
    assertEquals(await next(), ["put quiet"]);
  });

  await t.step(
    "idle job workers keep their connections, and run new and delayed jobs",
    async () => {
      const traffic = new Traffic();
      await using clients = new AsyncDisposableStack();
      const open = (options = {}) => clients.use(connect(workerd.urlOf("Open/jobs"), options));
      const [stop, done, producer] = [new AbortController(), [] as string[], open()];
      const workers = [1, 2, 3].map(() =>
        work(
          open(traffic.options),
          "q",
          { signal: stop.signal },
          ({ item }) => void done.push(item.text()),
        )
      );
      const queue = new Queue(producer, "q");
      const untilIdle = () => until(async () => (await producer.leases.list()).length === 0);
      await queue.enqueue("first");
      await until(() => done.length === 1);
      await untilIdle();
      await hibernate(workerd, "Open/jobs");
      const before = await workerd.run("counts", "Open/jobs");
      // Their pings do not wake the object.
      await traffic.untilPinged();
      assertEquals(await workerd.run("counts", "Open/jobs"), before);
      await queue.enqueue("new");
      await until(() => done.length === 2);
      await queue.enqueue("delayed", { delayMs: 5_000 });
      await untilIdle();
      await hibernate(workerd, "Open/jobs");
      await until(() => done.length === 3);
      stop.abort();
      await Promise.all(workers);
      assertEquals([done, traffic.dials], [["first", "new", "delayed"], 3]);
    },
  );

  await t.step("an alarm expires a lease", async () => {
    await using client = connect(workerd.urlOf("Open/lease"));
    const next = await eventsOf(client.watch("leased"));
    await call(workerd, "Open/lease", "put", "leased", "", { ttlSeconds: 3 });
    assertEquals(await next(), ["put leased"]);
    await hibernate(workerd, "Open/lease");
    assertEquals(await next(), ["delete leased"]);
    assert((await workerd.run("counts", "Open/lease")).alarms > 0);
  });

  await t.step("it writes a snapshot before it hibernates, and wakes from it", async () => {
    const value = "x".repeat(300_000);
    await call(workerd, "Open/pause", "put", "k", value);
    await hibernate(workerd, "Open/pause");
    await workerd.run("sql", "Open/pause", 'DELETE FROM "kvorum:default:log"');
    assertEquals(await call(workerd, "Open/pause", "get", "k"), value);
  });

  await t.step("a lease may last for centuries", async () => {
    assertEquals(await call(workerd, "Open/long", "put", "k", "v", { ttlSeconds: 9e9 }), 2);
    await workerd.run("evict", "Open/long");
    assertEquals(await call(workerd, "Open/long", "get", "k"), "v");
  });

  await t.step("a cancelled HTTP stream leaves no timer", async () => {
    const body = JSON.stringify({ create_request: { key: "aw==", progress_notify: true } });
    const response = await fetch(`${workerd.urlOf("Open/http")}/v3/watch`, {
      method: "POST",
      body,
    });
    const reader = response.body!.getReader();
    await reader.read();
    await reader.cancel();
    await until(async () => {
      // The runtime notices a closed connection when it next writes to it.
      await call(workerd, "Open/http", "put", "k", "");
      return (await workerd.run("counts", "Open/http")).timers === 0;
    });
  });

  assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);
});

Deno.test("backups restore between a Durable Object and a SQLite file", { ignore }, async () => {
  await using workerd = await Workerd.start();
  const path = `${tempDirectory()}/store.db`;
  await using source = await openStore({ database: sqliteDatabase(path) });
  await source.client.put("k", "old");
  await source.client.put("k", "new");
  await source.client.put("large", crypto.getRandomValues(new Uint8Array(60_000)));
  await source.client.put("large", crypto.getRandomValues(new Uint8Array(60_000)));
  const parts = await Array.fromAsync(snapshot(source.client), (part) => part.slice());
  const backup = await new Blob(parts).bytes();

  const corrupt = await workerd.run("restore", "Closed/copy", backup.slice(0, -1));
  assertEquals(corrupt.name, "StoreDataError");
  assertMatch((await workerd.run("restoreHuge", "Small/copy")).message, /quotaBytes is 100000/);
  assertEquals((await workerd.run("restoreBroken", "Small/copy")).name, "RangeError");
  assertEquals(await workerd.run("restoreStream", "Small/copy", backup), null);
  assertEquals(await call(workerd, "Small/copy", "get", "k"), "new");
  assertEquals(await workerd.run("restore", "Closed/copy", backup), null);
  assertMatch((await workerd.run("restore", "Closed/copy", backup)).message, /the store exists/);
  await call(workerd, "Closed/copy", "put", "k", "newest");
  await workerd.restart();

  const database = () => sqliteDatabase(path, { name: "copy" });
  await restoreStore(new Uint8Array(await workerd.run("backup", "Closed/copy")), {
    database: database(),
  });
  await using copy = await openStore({ database: database() });
  assertEquals((await copy.client.get("k"))?.text(), "newest");
  assertEquals((await copy.client.get("k", { revision: 2 }))?.text(), "old");
});

Deno.test("the backup of a full object restores into one of its class", { ignore }, async () => {
  await using workerd = await Workerd.start();
  const value = "x".repeat(4_000);
  // The results that are kept for retries make the file larger than the quota.
  for (let i = 0; i < 40; i++) {
    await call(workerd, "Small/full", "put", "k", value, { previous: true });
  }
  let count = 0;
  while (typeof await call(workerd, "Small/full", "put", `${count}`, value) === "number") count++;
  assert((await workerd.run("backup", "Small/full")).length > 200_000);
  assertEquals(await workerd.run("copyFrom", "Small/copy", "full"), null);
  for (const key of ["k", "0", `${count - 1}`]) {
    assertEquals(await call(workerd, "Small/copy", "get", key), value);
  }
  await call(workerd, "Small/copy", "delete", { all: true });
  assertEquals(typeof await call(workerd, "Small/copy", "put", "k", value), "number");
});
