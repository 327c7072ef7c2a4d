import { assertEquals } from "@std/assert";
import { openStore, restoreStore } from "../../../../src/host/serverless/mod.ts";
import { sqliteDatabase } from "../../../../src/backend/serverless/adapters/sqlite/mod.ts";
import { ChromiumPage } from "../../../support/chromium.ts";
import { lacks } from "../../../support/programs.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { inPage, serveSite } from "./site.ts";

Deno.test("indexedDbDatabase() in Chromium", { ignore: lacks("chromium") }, async (t) => {
  await using site = await serveSite();
  const { url } = site;
  const profile = tempDirectory();
  let chromium = await ChromiumPage.open(profile, url);
  await using _ = { [Symbol.asyncDispose]: () => chromium.close() };
  const newTab = (name: string) => site.newTab(chromium.page, name);

  await t.step("it commits with strict durability", async () => {
    const tab = await newTab("strict");
    const durabilities = await inPage(
      tab,
      `const seen = new Set();
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...args) {
        const made = transaction.apply(this, args);
        if (made.mode === "readwrite") seen.add(made.durability);
        return made;
      };
      await client.put("k", "v");
      return [...seen];`,
    );
    await tab.close();
    assertEquals(durabilities, ["strict"]);
  });

  await t.step("an idle store reads, and then extends, another's latest write", async () => {
    const values = await inPage(
      chromium.page,
      `await open("idle");
      const other = await kvorum.openStore({ database: kvorum.indexedDbDatabase({ name: "idle" }) });
      const values = [];
      for (let round = 0; round < 2; round++) {
        await client.increment("n");
        for (let i = 0; i < 3; i++) await client.get("n");
        await other.client.increment("n");
        values.push((await client.get("n")).text());
      }
      await Promise.all([store.close(), other.close()]);
      return values;`,
    );
    assertEquals(values, ["2", "4"]);
  });

  await t.step("another tab is elected when the leader's tab closes", async () => {
    const [first, second] = [await newTab("election"), await newTab("election")];
    const campaign = (
      name: string,
      ttlSeconds: number,
    ) => `const session = await kvorum.Session.open(client, { ttlSeconds: ${ttlSeconds} });
      await kvorum.Leadership.campaign(session, "leader", "${name}");
      return (await client.range({ prefix: "leader" })).kvs.map((kv) => kv.text());`;
    // The first session must outlast its campaign, and expires if the tab's close does not release
    // it.
    assertEquals(await inPage(first, campaign("first", 10)), ["first"]);
    const elected = inPage(second, campaign("second", 3600));
    await first.close();
    assertEquals(await elected, ["second"]);
    await second.close();
  });

  await t.step("a write survives a crash, and a backup restores elsewhere", async () => {
    await inPage(chromium.page, 'await open("kept"); await client.put("k", "v");');
    await chromium.kill();
    chromium = await ChromiumPage.open(profile, url);
    const backup = await inPage<number[]>(
      chromium.page,
      `await open("kept");
      const parts = await Array.fromAsync(kvorum.snapshot(client), (part) => part.slice());
      const backup = new Uint8Array(await new Blob(parts).arrayBuffer());
      // As on a page served over plain HTTP.
      delete Crypto.prototype.subtle;
      await kvorum.restoreStore(backup, { database: kvorum.indexedDbDatabase({ name: "copy" }) });
      await open("copy");
      return (await client.get("k")) && [...backup];`,
    );
    const path = `${tempDirectory()}/store.db`;
    await restoreStore(new Uint8Array(backup), { database: sqliteDatabase(path) });
    await using store = await openStore({ database: sqliteDatabase(path) });
    assertEquals((await store.client.get("k"))?.text(), "v");
  });
});
