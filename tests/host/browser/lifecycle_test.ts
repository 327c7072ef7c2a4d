import { assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../../src/client/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { isLive, localNames, type Page, run, type Status } from "./driven_page.ts";
import { Site } from "./site.ts";
import { until } from "../../support/until.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { lacks } from "../../support/programs.ts";

const ignore = lacks("chromium");

/** The database of a Raft learner, which no replica reads. */
const OLD_DATABASE = "kvorum-browser-browser";

Deno.test(
  "openBrowserReplica() survives frozen tabs and storage failures",
  { ignore },
  async (t) => {
    await using cluster = new LocalCluster(1, ["--storage", "memory", "--cors", "*"]);
    const [site] = await Promise.all([
      Site.open({
        "/page.js": new URL("page.ts", import.meta.url),
        "/worker.js": new URL("program.ts", import.meta.url),
      }),
      cluster.start(),
    ]);
    await using _site = site;
    const [server] = cluster.members;
    const { clientUrl } = server;
    await using servers = connect(clientUrl);
    await Promise.all(Array.from({ length: 50 }, (_, i) => servers.put(`k/${i}`, `${i}`)));
    const profile = tempDirectory();
    const chromium = await ChromiumPage.open(profile, site.url);
    const openTab = async () => {
      const page = await chromium.page.context().newPage();
      await page.goto(site.url);
      assertEquals(await run(page, "open", clientUrl), "open");
      return page;
    };
    const seesAll = async (page: Page) => {
      const { revision } = await servers.put("k/now", "");
      await until(async () =>
        (await run<{ revision: number }>(page, "local", "k/now")).revision >= revision
      );
      assertEquals((await localNames(page, "k/")).length, 51);
    };
    const isStored = async (page: Page) => {
      const { revision } = await servers.put("k/now", "");
      await until(async () => await run<number>(page, "storedRevision") >= revision);
    };
    try {
      await t.step(
        "keeps running when the quota is exceeded, and stores the copy once space is free",
        async () => {
          // Set the quota before the first use of IndexedDB, because Chromium caches it.
          await chromium.setQuota(site.url, 3_000_000);
          const page = await openTab();
          await seesAll(page);
          const problem = async () => (await run<Status>(page, "status")).storageProblem;
          for (let i = 0; i < 8; i++) {
            // Random bytes, because the browser compresses what it stores.
            const value = new Uint8Array(1_000_000).map(() => Math.random() * 256);
            await servers.put(`large/${i}`, value);
          }
          await until(async () =>
            (await problem()).includes("this site's storage quota is exceeded")
          );
          await seesAll(page);
          assertEquals(await isLive(page), true);
          await chromium.setQuota(site.url, 500_000_000);
          await until(async () => await problem() === "");
          await isStored(page);
          await servers.delete({ prefix: "large/" });
          await run(page, "close");
          await page.close();
        },
      );

      await t.step("serves a script in its worker", async () => {
        const page = await openTab();
        const response = await run(page, "callWorkerScript", "from/program");
        assertEquals(response, ["written in the worker", true, true]);
        await run(page, "close");
        await page.close();
      });

      await t.step("the worker fails over from a frozen tab", async () => {
        const [frozen, other] = [await openTab(), await openTab()];
        assertEquals([await run(frozen, "isHolder"), await run(other, "isHolder")], [true, false]);
        await seesAll(other);
        const process = await chromium.processOf(frozen);
        Deno.kill(process, "SIGSTOP");
        try {
          await until(() => run(other, "isHolder"));
          await until(() => isLive(other));
          await seesAll(other);
          await isStored(other);
        } finally {
          Deno.kill(process, "SIGCONT");
        }
        await until(async () => !await run(frozen, "isHolder"));
        await seesAll(frozen);
        await isStored(other);
        assertEquals(await run(other, "isHolder"), true);
        await frozen.close();
        await run(other, "close");
        await other.close();
      });

      await t.step(
        "reopens after it was forgotten beside a frozen tab that ran the worker",
        async () => {
          const [frozen, other] = [await openTab(), await openTab()];
          const process = await chromium.processOf(frozen);
          Deno.kill(process, "SIGSTOP");
          try {
            await until(() => run(other, "isHolder"));
            await run(other, "close");
            assertEquals(await run(other, "forget"), "forgotten");
            assertEquals(await run(other, "open", clientUrl), "open");
            await seesAll(other);
          } finally {
            Deno.kill(process, "SIGCONT");
          }
          await isStored(other);
          await frozen.close();
          await run(other, "close");
          await other.close();
        },
      );

      await t.step("reloads when the browser has lost part of the stored copy", async () => {
        const page = await openTab();
        await isStored(page);
        await run(page, "close");
        await run(page, "losePart");
        assertEquals(await run(page, "open", clientUrl), "open");
        await seesAll(page);
        await run(page, "close");
        await page.close();
      });

      await t.step("leaves nothing behind when it is forgotten", async () => {
        const page = await openTab();
        assertStringIncludes(await run(page, "forget"), "close it in all tabs first");
        await run(page, "close");
        assertEquals(await run(page, "forget"), "forgotten");
        assertEquals(await run(page, "stored"), []);
        await run(page, "leaveOldData");
        assertEquals(await run(page, "open", clientUrl), "open");
        await until(async () => !(await run<string[]>(page, "stored")).includes(OLD_DATABASE));
        await seesAll(page);
        await run(page, "close");
        await page.close();
      });

      await t.step("stores the copy again after the site's data was cleared", async () => {
        const page = await openTab();
        await isStored(page);
        await chromium.clearData(site.url);
        await isStored(page);
        await seesAll(page);
        await run(page, "close");
      });
    } finally {
      await chromium.kill();
    }
  },
);
