/** Entries that reach a watching tab with the writer's announcement, in every engine. */
import { assertEquals, assertLessOrEqual } from "@std/assert";
import { ENGINES } from "../../../support/engines.ts";
import { lacks } from "../../../support/programs.ts";
import { until } from "../../../support/until.ts";
import {
  bundleWith,
  cachedRelease,
  hasHistory,
  PREVIOUS,
  RELEASES,
  ROOT,
} from "../../../upgrade/releases.ts";
import { inPage, serveSite, snapshotTimes } from "./site.ts";

/** Counts the requests to IndexedDB, and keeps announcements back while `held` is an array. */
const INSTRUMENT = `Object.assign(globalThis, { requestCount: 0, held: null });
  for (const name of ["add", "put", "delete", "get", "getAll", "getKey", "openCursor"]) {
    const original = IDBObjectStore.prototype[name];
    IDBObjectStore.prototype[name] = function (...args) {
      return requestCount++, original.apply(this, args);
    };
  }
  const { postMessage } = BroadcastChannel.prototype;
  BroadcastChannel.prototype.postMessage = function (data) {
    postMessage.call(this, globalThis.posted = data);
  };
  const { set } = Object.getOwnPropertyDescriptor(BroadcastChannel.prototype, "onmessage");
  Object.defineProperty(BroadcastChannel.prototype, "onmessage", {
    set(listener) {
      globalThis.deliver = listener;
      set.call(this, (event) => held ? held.push(() => listener(event)) : listener(event));
    },
  });`;

/** Opens a store that never polls, and collects the values of the key `k` in `seen`. */
const follow = (name) => `await globalThis.store?.close();
  await open("${name}", { pollIntervalMs: 3600000 });
  const seen = globalThis.seen = [], watch = client.watch("k");
  globalThis.held = globalThis.deliver = null;
  await watch.opened();
  (async () => {
    for await (const { events } of watch) seen.push(...events.map(({ kv }) => kv.text().trim()));
  })().catch((error) => seen.push(String(error)));`;

const put = (tab, ...values) =>
  inPage(tab, `for (const it of ${JSON.stringify(values)}) await client.put("k", it);`);
const untilHeld = (tab, count) => until(() => inPage(tab, `return held.length >= ${count};`));

async function assertSees(tab, ...values) {
  await until(() => inPage(tab, `return seen.length >= ${values.length};`));
  assertEquals(await inPage(tab, "return seen;"), values);
}

async function checkTabs(t, open, url) {
  const [writer, watcher, old] = [await open(url), await open(url), await open(`${url}old`)];
  for (const tab of [writer, watcher]) await inPage(tab, INSTRUMENT);
  async function begin(name) {
    await inPage(writer, `await globalThis.store?.close(); await open("${name}");`);
    await inPage(watcher, follow(name));
    await put(writer, "0");
    await assertSees(watcher, "0");
  }

  await t.step("small entries need no read, and a large one is read", async () => {
    await begin("small");
    const values = Array.from({ length: 20 }, (_, at) => `${at + 1}`);
    await inPage(watcher, 'await client.get("k"); requestCount = 0;');
    await put(writer, ...values);
    await assertSees(watcher, "0", ...values);
    assertLessOrEqual(await inPage(watcher, "return requestCount;"), 4, "One read may be late");
    await put(writer, "large".padEnd(20_000), "small");
    await assertSees(watcher, "0", ...values, "large", "small");
  });

  await t.step("a tab reads the entries of a gap", async () => {
    await begin("gap");
    await inPage(watcher, "held = [];");
    await put(writer, "1", "2", "3");
    await untilHeld(watcher, 3);
    await inPage(watcher, "held.pop()();");
    await assertSees(watcher, "0", "1", "2", "3");
    await inPage(watcher, "held.forEach((deliver) => deliver()); held = null;");
    await put(writer, "4");
    await assertSees(watcher, "0", "1", "2", "3", "4");
  });

  await t.step("a tab that gets no messages until the log is trimmed skips no event", async () => {
    await begin("frozen");
    await inPage(watcher, "held = [];");
    await put(writer, "1");
    await inPage(writer, snapshotTimes("frozen", 2));
    await put(writer, "2");
    await untilHeld(watcher, 3);
    await inPage(watcher, "held.forEach((deliver) => deliver()); held = null;");
    await assertSees(watcher, "0", "1", "2");
  });

  await t.step("a tab applies no entry of a recreated store", async () => {
    // A second store stands for the recreated one. Its entry has the index that comes next.
    for (const values of [[], ["0"]]) {
      const name = `recreated-${values.length}`;
      await inPage(watcher, follow(name));
      await inPage(writer, `await store.close(); await open("${name}-again");`);
      await put(watcher, ...values);
      await put(writer, ...values);
      await put(writer, "foreign");
      const text = "JSON.stringify(posted, (_, it) => it instanceof Uint8Array ? [...it] : it)";
      await until(() => inPage(watcher, "return deliver !== null;"));
      await inPage(
        watcher,
        `const data = ${await inPage(writer, `return ${text};`)};
        data.entry.bytes = Uint8Array.from(data.entry.bytes);
        deliver({ data });`,
      );
      await put(watcher, "own");
      await assertSees(watcher, ...values, "own");
    }
  });

  await t.step("a tab reads the mailbox before it appends to an announced entry", async () => {
    await begin("mail");
    const database = 'kvorum.indexedDbDatabase({ name: "mail" })';
    await inPage(watcher, "held = [];");
    await put(writer, "1");
    await untilHeld(watcher, 1);
    await inPage(writer, `await ${database}.post({ id: "later", bytes: Uint8Array.of(0) });`);
    await inPage(watcher, "held.pop()();");
    await put(watcher, "2");
    assertEquals(await inPage(writer, `return (await ${database}.read(1)).mail;`), []);
  });

  await t.step(`tabs of ${PREVIOUS} and current ones see each other's writes`, async () => {
    await inPage(old, follow("mixed"));
    await begin("mixed");
    for (const [at, tab] of [writer, old, watcher, old, writer].entries()) {
      await put(tab, `${at + 1}`);
    }
    await assertSees(old, "0", "1", "2", "3", "4", "5");
    await assertSees(watcher, "0", "1", "2", "3", "4", "5");
  });

  await t.step("a tab that only watches frees the lock of a tab that is gone", async () => {
    await begin("lock");
    await inPage(
      writer,
      `const session = await kvorum.Session.open(client, { ttlSeconds: 3600 });
      await new Promise(function untilTied(resolve) {
        const request = indexedDB.open("kvorum-store:lock");
        request.onsuccess = () => {
          const keys = request.result.transaction("head").objectStore("head").getAllKeys();
          request.result.close();
          keys.onsuccess = () =>
            keys.result.some(([kind]) => kind === "lease") ? resolve() : untilTied(resolve);
        };
      });
      await client.put("k", "leased", { lease: session.lease });`,
    );
    await assertSees(watcher, "0", "leased");
    await inPage(writer, "setTimeout(() => location.reload());");
    await assertSees(watcher, "0", "leased", "");
  });
}

for (const [name, { needs, start }] of Object.entries(ENGINES)) {
  Deno.test(`Tabs announce their entries in ${name}`, {
    ignore: lacks(...needs) || !hasHistory,
  }, async (t) => {
    const { root } = await cachedRelease(RELEASES[PREVIOUS]);
    const page = `${ROOT}/tests/backend/serverless/indexeddb/page.ts`;
    await using site = await serveSite(await bundleWith(root, page));
    await using resources = new AsyncDisposableStack();
    await checkTabs(t, await start(resources), site.url);
  });
}
