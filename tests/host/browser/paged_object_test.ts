/** A browser replica of a paged Durable Object, whose cache holds a fraction of the data. */
import { assertEquals } from "@std/assert";
import { LEVEL } from "../../../src/base/level.ts";
import { connect, defragment, status } from "../../../src/client/mod.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { Workerd } from "../../integrations/cloudflare/workerd.ts";
import { isLive, localNames, run } from "./driven_page.ts";
import { Site, WORKER } from "./site.ts";

const ignore = runtimesIgnored || lacks("chromium");
const OPTIONS = { cors: ["*"], cacheBytes: 65_536 };

Deno.test("openBrowserReplica() follows a paged Durable Object", { ignore }, async (t) => {
  const script = await bundleProgram(
    new URL("../../integrations/cloudflare/store/paged_worker.ts", import.meta.url),
  );
  await using workerd = await Workerd.start(
    `globalThis.OPTIONS = ${JSON.stringify(OPTIONS)};\n${script}`,
    { Store: "Store" },
  );
  const modules = { "/page.js": new URL("page.ts", import.meta.url), "/worker.js": WORKER };
  await using site = await Site.open(modules);
  await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
  const { page } = chromium;
  const url = workerd.urlOf("Store/shop");
  await using client = connect(url, { deadlineMs: 120_000 });
  const fill = async (from: number, to: number) => {
    const input = JSON.stringify({ from, to, valueBytes: 1_000 });
    assertEquals(await workerd.run("fill", "Store/shop", input), null);
  };
  /** A linearizable read makes the copy current. */
  const assertCopied = async (count: number) => {
    await until(() => isLive(page));
    const { kvs } = await client.range({ prefix: "key/" });
    assertEquals(await run(page, "get", kvs.at(-1)!.name), kvs.at(-1)!.text());
    assertEquals(await localNames(page, "key/"), kvs.map(({ name }) => name));
    assertEquals(kvs.length, count);
  };

  await t.step("it loads the keys", async () => {
    await fill(0, 3_000);
    assertEquals((await status(client)).level, LEVEL);
    assertEquals(await run(page, "open", url), "open");
    await assertCopied(3_000);
  });

  await t.step("it follows writes, a large delete and an expiry", async () => {
    await run(page, "put", "key/page", "from the page");
    await client.delete({ from: "key/0001", to: "key/0002" });
    await assertCopied(2_001);
    await client.put("key/leased", "", { ttlSeconds: 2 });
    await run(page, "get", "key/leased");
    await until(async () => (await localNames(page, "key/leased")).length === 0);
    assertEquals(await run(page, "lock", "lock"), true);
  });

  await t.step("it resumes after the object is killed", async () => {
    await workerd.restart();
    await fill(3_000, 3_500);
    await assertCopied(2_501);
  });

  await t.step("its stored copy catches up, also past a compaction", async () => {
    for (const [from, compacts] of [[3_500, false], [4_000, true]] as const) {
      await run(page, "close");
      await fill(from, from + 500);
      const { revision } = await client.delete({ prefix: `key/000${from / 100}` });
      if (compacts) await client.compact(revision).then(() => defragment(client));
      assertEquals(await run(page, "open", url), "open");
      await assertCopied(compacts ? 3_301 : 2_901);
    }
  });
  assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);
});
