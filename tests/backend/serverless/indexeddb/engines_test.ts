/** What differs between browser engines: whether a failed request undoes its transaction. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { ChromiumPage } from "../../../support/chromium.ts";
import { Firefox } from "../../../support/firefox.ts";
import { lacks } from "../../../support/programs.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { WebKit } from "../../../support/webkit.ts";
import { inPage, raceToCreate, serveSite } from "./site.ts";

const RACES = 10;

const ENGINES = [
  {
    name: "Chromium",
    ignore: lacks("chromium"),
    start() {
      const resources = new AsyncDisposableStack();
      const open = async (url) => resources.use(await ChromiumPage.open(tempDirectory(), url)).page;
      return Object.assign(resources, { open });
    },
  },
  { name: "Firefox", ignore: lacks("firefox"), start: () => Firefox.start() },
  { name: "WebKit", ignore: lacks("webkit", "xvfb"), start: () => WebKit.start() },
];

for (const { name, ignore, start } of ENGINES) {
  Deno.test(`indexedDbDatabase() keeps its conditions in ${name}`, { ignore }, async (t) => {
    await using site = await serveSite();
    await using browser = await start();
    const tab = await browser.open(site.url);
    await inPage(tab, "globalThis.errors = []; onerror = (message) => errors.push(message);");

    await t.step("it passes the adapter suite", async () => {
      const count = await inPage(
        tab,
        `globalThis.tests = [];
        const connect = (name) => kvorum.indexedDbDatabase({ name });
        kvorum.sharedDatabaseSuite("IndexedDB", connect, (...test) => tests.push(test));
        return tests.length;`,
      );
      assert(count > 10);
      // One call per check, because the driver's time limit applies to each call.
      for (let i = 0; i < count; i++) {
        const check = `const [title, run] = tests[${i}];
          return await run().then(() => "", (error) => title + ": " + error);`;
        assertEquals(await inPage(tab, check), "");
      }
    });

    await t.step("one of two stores wins a race, and both read its value", async () => {
      for (let round = 0; round < RACES; round++) {
        const { winners, values } = await inPage(tab, raceToCreate(`race-${round}`));
        assertEquals(winners.length, 1);
        assertEquals(values, [winners[0], winners[0]]);
      }
    });

    await t.step("store.fetch() reads the bodies of calls and streams", async () => {
      const results = await inPage(
        tab,
        `await open("fetch", { allowUnauthenticated: true });
        const post = async (path, message) => {
          const init = { method: "POST", body: JSON.stringify(message) };
          const reader = (await store.fetch(new Request("/v3/" + path, init))).body.getReader();
          const { value } = await reader.read();
          await reader.cancel();
          return JSON.parse(new TextDecoder().decode(value).split("\\n")[0]);
        };
        const key = btoa("owner");
        const create = {
          compare: [{ key, target: "CREATE", create_revision: 0 }],
          success: [{ request_put: { key, value: btoa("me") } }],
        };
        const lease = await client.leases.grant(60);
        return [
          (await post("kv/txn", create)).succeeded,
          (await post("kv/txn", create)).succeeded ?? false,
          (await client.get("owner"))?.text(),
          (await post("lease/keepalive", { ID: String(lease.id) })).result.TTL,
          (await post("watch", { create_request: { key } })).result.created,
        ];`,
      );
      assertEquals(results, [true, false, "me", "60", true]);
    });

    await t.step("a lost race is no uncaught error", async () => {
      assertEquals(await inPage(tab, "return errors;"), []);
    });
  });
}

Deno.test("indexedDbDatabase() loses no write when Firefox's storage is full", {
  ignore: lacks("firefox"),
}, async () => {
  await using site = await serveSite();
  // In KiB, for all sites.
  await using firefox = await Firefox.start({
    "dom.quotaManager.temporaryStorage.fixedLimit": 4096,
  });
  const { acknowledged, failure, stored } = await inPage(
    await firefox.open(site.url),
    `await open("full");
    let acknowledged = 0, failure = "";
    // Firefox writes a value of over 1 MiB to a file at once, so the request fails and not the
    // commit.
    const noise = () => Uint8Array.from({ length: 1200000 }, () => Math.random() * 256);
    while (failure === "" && acknowledged < 50) {
      await client.put("k/" + acknowledged, noise()).then(() => acknowledged++, (e) => failure += e);
    }
    await store.close();
    await open("full");
    return { acknowledged, failure, stored: (await client.range({ prefix: "k/" })).kvs.length };`,
  );
  assertMatch(failure, /storage quota is exceeded/);
  assertEquals(stored, acknowledged);
});

Deno.test("the write after an exceeded quota in Firefox fails only if it does not fit", {
  ignore: lacks("firefox"),
}, async () => {
  await using site = await serveSite();
  await using firefox = await Firefox.start({
    "dom.quotaManager.temporaryStorage.fixedLimit": 2048,
  });
  const outcomes = await inPage(
    await firefox.open(site.url),
    `const database = kvorum.indexedDbDatabase({ name: "full" });
    const large = Uint8Array.from({ length: 3000000 }, () => Math.random() * 256);
    const outcomes = [];
    for (const bytes of [large, large, large, Uint8Array.of(7)]) {
      outcomes.push(await database.putObject("1/a", bytes).then(() => "stored", (e) => e.name));
    }
    return outcomes;`,
  );
  assertEquals(outcomes, [...Array(3).fill("DatabaseRejectedError"), "stored"]);
});

for (const { name, ignore, start } of ENGINES) {
  Deno.test(`an aborted transaction fails although a request has no event in ${name}`, {
    ignore,
  }, async () => {
    await using site = await serveSite();
    await using browser = await start();
    // Chromium drops the event only now and then, so the script hides it.
    const outcomes = await inPage(
      await browser.open(site.url),
      `const database = kvorum.indexedDbDatabase({ name: "aborted" });
      await database.putObject("1/a", Uint8Array.of(7));
      const { getAllKeys } = IDBObjectStore.prototype;
      IDBObjectStore.prototype.getAllKeys = function () {
        IDBObjectStore.prototype.getAllKeys = getAllKeys;
        const { transaction } = this;
        transaction.addEventListener("error", (event) => event.stopImmediatePropagation(), true);
        transaction.commit = () => transaction.abort();
        return getAllKeys.call(this);
      };
      return [await database.listObjects().catch((e) => e.message), await database.listObjects()];`,
    );
    assertEquals(outcomes, ["the transaction aborted", ["1/a"]]);
  });
}

/**
 * A script that undoes the transaction of the next request `method` on `table`, and reports it as
 * complete. WebKit does this now and then to a page that enters the back/forward cache during a
 * write.
 */
function undoNextWrite(table: string, method: string, sign: string): string {
  return `const original = IDBObjectStore.prototype.${method};
  IDBObjectStore.prototype.${method} = function (...values) {
    if (this.name !== "${table}") return original.apply(this, values);
    IDBObjectStore.prototype.${method} = original;
    const { transaction } = this;
    transaction.commit = () => {};
    transaction.addEventListener("abort", (event) => {
      event.stopImmediatePropagation();
      transaction.dispatchEvent(new Event("complete"));
    }, true);
    queueMicrotask(() => {
      transaction.abort();
      if (${sign === "a failed request"}) return;
      transaction.addEventListener("error", (event) => event.stopImmediatePropagation(), true);
      dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }));
    });
    return original.apply(this, values);
  };`;
}

for (const { name, ignore, start } of ENGINES) {
  Deno.test(`a write spans the back/forward cache in ${name}`, { ignore }, async (t) => {
    await using site = await serveSite();
    await using browser = await start();
    const tab = await browser.open(site.url);
    for (const sign of ["a failed request", "a return from the cache"]) {
      const database = sign.replaceAll(" ", "-");

      await t.step(`a store loses no undone put after ${sign}`, async () => {
        const stored = await inPage(
          tab,
          `await open("${database}");
          ${undoNextWrite("log", "add", sign)}
          await client.put("key", "acknowledged");
          await store.close();
          await open("${database}");
          const entry = await client.get("key");
          await store.close();
          return entry && [entry.text(), Number(entry.version)];`,
        );
        assertEquals(stored, ["acknowledged", 1]);
      });

      await t.step(`a member loses no undone write after ${sign}`, async () => {
        const stored = await inPage(
          tab,
          `const [log, reopened] = [0, 1].map(() => kvorum.indexedDbLogStore("${database}"));
          await log.open();
          ${undoNextWrite("kvorum", "put", sign)}
          await log.saveIdentity(Uint8Array.of(7));
          await log.close();
          const { identity } = await reopened.open();
          await reopened.close();
          return identity?.[0];`,
        );
        assertEquals(stored, 7);
      });
    }

    await t.step("a member keeps its storage unless the browser releases its lock", async () => {
      const outcome = await inPage(
        tab,
        `const log = kvorum.indexedDbLogStore("cached");
        await log.open();
        const saving = log.saveIdentity(Uint8Array.of(7));
        for (const type of ["pagehide", "pageshow"]) {
          dispatchEvent(new PageTransitionEvent(type, { persisted: true }));
        }
        return await saving.then(() => log.checkOwnership()).then(() => "kept", String);`,
      );
      assertMatch(outcome, name === "WebKit" ? /^StorageTakenError: .*forward cache/ : /^kept$/);
    });
  });
}
