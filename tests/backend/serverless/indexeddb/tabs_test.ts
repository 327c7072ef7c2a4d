/** Tabs that freeze, reload, close or lose their data. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Page } from "../../../support/packages/playwright_core.ts";
import { ChromiumPage } from "../../../support/chromium.ts";
import { lacks } from "../../../support/programs.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { until } from "../../../support/until.ts";
import { inPage, serveSite, snapshotTimes, stallBeforeWrite } from "./site.ts";

/** Leads until the tab goes. The TTL outlasts the test, so only a release can end it. */
const lead = (value: string) => `await new Promise((leads) => {
    globalThis.leading = kvorum.lead(client, "sync", { value: "${value}", ttlSeconds: 3600 },
      ({ signal }) => new Promise((done) => { leads(); signal.onabort = done; })).catch(String);
  });`;

/** The values of all candidates, the leader's included. */
function candidatesIn(tab: Page): Promise<string[]> {
  const read = `(await client.range({ prefix: "sync/" })).kvs.map((kv) => kv.text()).sort()`;
  return inPage(tab, `return ${read};`);
}

/** Waits until `count` leases are tied to a tab. */
function untilTied(tab: Page, name: string, count: number): Promise<void> {
  const script = `const request = indexedDB.open("kvorum-store:${name}");
    await new Promise((resolve) => request.onsuccess = resolve);
    const keys = request.result.transaction("head").objectStore("head").getAllKeys();
    request.result.close();
    await new Promise((resolve) => keys.onsuccess = resolve);
    return keys.result.filter(([kind]) => kind === "lease").length;`;
  return until(async () => await inPage(tab, script) === count);
}

Deno.test("the tabs of an IndexedDB store", { ignore: lacks("chromium") }, async (t) => {
  await using site = await serveSite();
  await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
  const newTab = (name: string) => site.newTab(chromium.page, name);

  await t.step("a writer that freezes at any callback blocks no other tab", async () => {
    await using writer = await newTab("writer");
    await using other = await newTab("writer");
    const outcomes: string[] = [];
    site.onStall = async () => {
      const write = `await client.put("other", "", { deadlineMs: 30000 }); return "written";`;
      if (outcomes.every((it) => it === "written")) {
        outcomes.push(await inPage<string>(other, write).catch(String));
      }
    };
    const version = await inPage(
      writer,
      `const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...args) {
        const made = transaction.apply(this, args);
        made.addEventListener("success", stall, { capture: true, once: true });
        return made;
      };
      await kvorum.lock(client, "lock", { ttlSeconds: 3600 }, () => client.put("k", "v"));
      const database = kvorum.indexedDbDatabase({ name: "writer" });
      const pointer = await database.readSnapshot();
      await database.putObject("1/large", new Uint8Array(1000000));
      await database.getObjects(await database.listObjects());
      await database.deleteObjects(["1/large"]);
      await database.publishSnapshot({ ...pointer, generation: pointer.generation + 1 });
      await database.trim(0);
      IDBDatabase.prototype.transaction = transaction;
      return (await client.get("k")).version;`,
    );
    assert(outcomes.length > 10, `${outcomes}`);
    assertEquals([new Set(outcomes), version], [new Set(["written"]), 1]);
  });

  await t.step("a write that resumes after the log was trimmed overwrites nothing", async () => {
    await using writer = await newTab("trimmed");
    await using other = await newTab("trimmed");
    {
      // With stopped clocks, only the transaction itself can notice.
      await using _ = await site.freeze(
        writer,
        `const database = kvorum.indexedDbDatabase({ name: "trimmed" });
        const { tip: after } = await database.read(1);
        const [nowMs, wallMs] = [performance.now(), Date.now()];
        [performance.now, Date.now] = [() => nowMs, () => wallMs];
        ${stallBeforeWrite("append")}
        globalThis.appended =
          await database.append({ after, entryId: "late", bytes: Uint8Array.of(1), takenMail: [] });`,
      );
      await inPage(other, `${snapshotTimes("trimmed", 2)} await client.put("k", "kept");`);
    }
    assertEquals(await inPage(writer, "return appended;"), null);
    const read = `await open("trimmed"); return (await client.get("k")).text();`;
    assertEquals(await inPage(other, read), "kept");
  });

  await t.step("a reload releases sessions, and keeps other leases", async () => {
    await using tab = await newTab("reload");
    await inPage(
      tab,
      `await client.put("expiring", "", { ttlSeconds: 3600 });
      await client.put("leased", "", { lease: (await client.leases.grant(3600)).id });`,
    );
    // The first page is older than the database, and the second is not.
    for (const value of ["first", "second", "third"]) {
      await inPage(tab, lead(value));
      assertEquals(await candidatesIn(tab), [value]);
      await until(() => inPage(tab, "return (await navigator.locks.query()).held.length === 1;"));
      await untilTied(tab, "reload", 1);
      await tab.reload();
      await inPage(tab, 'await open("reload");');
    }
    await until(async () => (await candidatesIn(tab)).length === 0);
    const names = "return (await client.range({ all: true })).kvs.map((kv) => kv.name);";
    assertEquals(await inPage(tab, names), ["expiring", "leased"]);
    await untilTied(tab, "reload", 0);
  });

  await t.step("a frozen leader stays until its tab closes, and no poll is needed", async () => {
    const leader = await newTab("closing");
    await using other = await newTab("closing");
    await inPage(leader, lead("first"));
    await untilTied(other, "closing", 1);
    await inPage(other, 'await open("closing", { pollIntervalMs: 3600000 });');
    const elected = inPage(other, lead("second"));
    await untilTied(other, "closing", 2);
    {
      await using _ = await site.freeze(leader);
      await until(() => inPage(other, "return (await navigator.locks.query()).pending.length > 0"));
      assertEquals(await candidatesIn(other), ["first", "second"]);
    }
    await leader.close();
    await elected;
    assertEquals(await candidatesIn(other), ["second"]);
  });

  await t.step("a frozen tab loses its lease at the TTL", async () => {
    await using frozen = await newTab("ttl");
    await using other = await newTab("ttl");
    await using _ = await site.freeze(
      frozen,
      `await kvorum.lock(client, "lock", { ttlSeconds: 2 }, stall).catch(String);`,
    );
    assertEquals(await inPage(other, 'return await kvorum.lock(client, "lock", () => 1);'), 1);
  });

  await t.step("a function that outlasts its closed store keeps the lock", async () => {
    await using holder = await newTab("outlast");
    await using other = await newTab("outlast");
    await inPage(
      holder,
      `await new Promise((holds) => {
        kvorum.lead(client, "sync", { value: "busy", ttlSeconds: 3600 }, () => new Promise(holds));
      });`,
    );
    await untilTied(other, "outlast", 1);
    // A second connection reads the lease's key, and checks its Web Lock only after the release.
    await inPage(
      other,
      `await store.close();
      const { query } = LockManager.prototype;
      await new Promise((paused) => {
        LockManager.prototype.query = function () {
          LockManager.prototype.query = query;
          return new Promise((resume) => paused(void (globalThis.resume = resume)))
            .then(() => this.query());
        };
        globalThis.reading = kvorum.indexedDbDatabase({ name: "outlast" }).read(1);
      });`,
    );
    await inPage(holder, "await store.close();");
    await until(() => inPage(other, "return (await navigator.locks.query()).held.length === 0;"));
    assertEquals(
      await inPage(other, "resume(); return (await reading).abandonedLeases.length;"),
      0,
    );
    await inPage(other, 'await open("outlast");');
    assertEquals(await candidatesIn(other), ["busy"]);
  });

  await t.step("an idle page returns from the back/forward cache", async () => {
    await using tab = await newTab("idle");
    await inPage(tab, 'await kvorum.lock(client, "lock", () => client.put("k", "v"));');
    await untilTied(tab, "idle", 0);
    await until(() => inPage(tab, "return (await navigator.locks.query()).held.length === 0;"));
    // Playwright loses track of a restored page, so the page reports through the site.
    const restored = Promise.withResolvers<void>();
    site.onStall = () => Promise.resolve(restored.resolve());
    await inPage(
      tab,
      `addEventListener("pageshow", async () => {
        if ((await client.get("k")).text() === "changed") await fetch("/stall");
      });`,
    );
    await tab.goto(`${site.url}elsewhere`);
    await inPage(
      tab,
      `await open("idle");
      await kvorum.lock(client, "lock", () => client.put("k", "changed"));
      setTimeout(() => history.back());`,
    );
    let isRestored = false;
    restored.promise.then(() => isRestored = true);
    await until(() => isRestored);
  });

  await t.step("openStore() gives up while a frozen tab blocks a deletion", async () => {
    await using frozen = await newTab("blocked");
    await using other = await newTab("unrelated");
    {
      await using _ = await site.freeze(frozen);
      const [timedOut, aborted] = await inPage<string[]>(
        other,
        `const deletion = indexedDB.deleteDatabase("kvorum-store:blocked");
        globalThis.deleted = new Promise((resolve) => deletion.onsuccess = resolve);
        const limits = [{ openTimeoutMs: 100 }, { signal: AbortSignal.timeout(100) }];
        return await Promise.all(limits.map((limit) => open("blocked", limit).catch(String)));`,
      );
      assertMatch(timedOut, /unavailable: .* a frozen tab may be blocking its deletion/);
      assertMatch(aborted, /TimeoutError/);
    }
    assertMatch(await inPage(frozen, "return String(await store.closed);"), /was deleted/);
    // The requests that were given up are ahead of this one, and must not create the database.
    const probe = `await deleted;
      const request = indexedDB.open("kvorum-store:blocked");
      await new Promise((resolve) => request.onsuccess = resolve);
      return request.result.objectStoreNames.length;`;
    assertEquals(await inPage(other, probe), 0);
  });

  await t.step("clearing the site's data fails calls and recipes with the cause", async () => {
    await using tab = await newTab("cleared");
    await inPage(
      tab,
      `await client.put("k", "v");
      globalThis.live = await kvorum.Live.follow(client, "k", (keys) => keys.size);
      ${lead("old")}`,
    );
    await chromium.clearData(site.url);
    await using later = await newTab("cleared");
    const [size, ...failures] = await inPage<[number, ...string[]]>(
      tab,
      `const failures = [await store.closed, await leading, await live.until(() => false).catch(String)];
      failures.push(await client.put("k", "w").catch(String));
      return [live.value, ...failures.map(String)];`,
    );
    for (const failure of failures) assertMatch(failure, /was deleted while the store was open/);
    assertEquals(size, 0);

    // The two tabs now have separate Web Locks, and must not take each other for closed.
    await inPage(tab, `await open("cleared"); ${lead("reopened")}`);
    await inPage(later, `(async () => { ${lead("later")} })();`);
    await until(async () => (await candidatesIn(later)).includes("later"));
    await until(() => inPage(later, "return (await navigator.locks.query()).held.length > 0;"));
    await untilTied(later, "cleared", 1);
    for (const it of [tab, later]) assertEquals(await candidatesIn(it), ["later", "reopened"]);
  });

  await t.step("a holder that sends no request learns that the data was cleared", async () => {
    await using tab = await newTab("quiet");
    await inPage(
      tab,
      `await new Promise((holds) => {
        const run = ({ signal }) => new Promise(() => holds(globalThis.held = signal));
        kvorum.lock(client, "lock", { ttlSeconds: 3600 }, run);
      });`,
    );
    await untilTied(tab, "quiet", 1);
    // Chromium usually fails the first request to open.
    await inPage(
      tab,
      `const { open } = IDBFactory.prototype;
      IDBFactory.prototype.open = () => {
        IDBFactory.prototype.open = open;
        throw new DOMException("The connection was closed.", "UnknownError");
      };`,
    );
    await chromium.clearData(site.url);
    await until(() => inPage(tab, "return held.aborted;"));
  });

  await t.step("a store that has lost its connection rejects a recreated database", async () => {
    await using tab = await newTab("recreated");
    const outcome = await inPage<string>(
      tab,
      `const { transaction } = IDBDatabase.prototype;
      let connection;
      IDBDatabase.prototype.transaction = function (...values) {
        return transaction.apply(connection = this, values);
      };
      const database = kvorum.indexedDbDatabase({ name: "replaced" });
      await database.listObjects();
      // Safari loses a connection like this, without an event.
      connection.close();
      indexedDB.deleteDatabase("kvorum-store:replaced");
      await kvorum.indexedDbDatabase({ name: "replaced" }).listObjects();
      await database.listObjects().catch(String);
      return await database.listObjects().then(() => "read the new database", String);`,
    );
    assertMatch(outcome, /was deleted while the store was open/);
  });

  await t.step("a clock that is set back does not hide a clearing of the data", async () => {
    await using tab = await newTab("clock");
    await inPage(tab, lead("old"));
    await untilTied(tab, "clock", 1);
    await chromium.clearData(site.url);
    await inPage(
      tab,
      `await store.closed;
      const { now } = Date;
      Date.now = () => now() - 600000;
      await open("clock");
      ${lead("reopened")}`,
    );
    await using later = await newTab("clock");
    await inPage(later, `(async () => { ${lead("later")} })();`);
    await until(async () => (await candidatesIn(later)).includes("later"));
    assertEquals(await candidatesIn(later), ["later", "reopened"]);
  });

  await t.step("a page that removes unknown frames can use the store", async () => {
    await using tab = await newTab("frames");
    await using other = await newTab("frames");
    await inPage(
      tab,
      `new MutationObserver(() => document.querySelector("iframe")?.remove())
        .observe(document.head, { childList: true });`,
    );
    await inPage(other, lead("other"));
    await untilTied(other, "frames", 1);
    assertEquals(await candidatesIn(tab), ["other"]);
  });
});
