/** The guide's project on the packed package, and the demo, as a user starts them. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { connect } from "../../../src/client/mod.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { installedPackage } from "../../support/bundle_program.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { blocksOf } from "./guide.ts";
import { wranglerDev } from "./wrangler.ts";

const ignore = runtimesIgnored || lacks("chromium");

Deno.test("the Cloudflare guide's Worker serves calls and the dashboard", { ignore }, async () => {
  const project = await installedPackage();
  await Deno.writeTextFile(`${project}/wrangler.jsonc`, blocksOf("hosts/cloudflare.md", "json")[0]);
  // `leaving_deno_deploy_test.ts` runs it as it stands, without the dashboard.
  const script = blocksOf("hosts/cloudflare.md", "js")[0].replaceAll("/slim", "");
  await Deno.writeTextFile(`${project}/worker.js`, script);
  await Deno.writeTextFile(`${project}/.dev.vars`, "KVORUM_ROOT_PASSWORD=secret\n");
  await using worker = await wranglerDev(project);
  assertEquals(await (await fetch(`${worker.url}/hello`)).text(), "hello");
  await using root = connect(worker.url, { user: "root", password: "secret" });
  assertEquals((await root.get("greeting"))?.text(), "hello");
  assertStringIncludes(await (await fetch(`${worker.url}/dashboard.js`)).text(), "/kvorum/v1");

  await using chromium = await ChromiumPage.open(tempDirectory(), worker.url);
  const { page } = chromium;
  await page.getByLabel(/^(User|Name)/).first().fill("root");
  await page.getByLabel("Password").first().fill("secret");
  await page.getByLabel("Password").first().press("Enter");
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByText("greeting").first().waitFor();
});

Deno.test("the demo Worker serves a cart that two tabs share", { ignore }, async () => {
  await using worker = await wranglerDev(
    fileURLToPath(new URL("../../../demo/worker", import.meta.url)),
  );
  await using chromium = await ChromiumPage.open(tempDirectory(), worker.url);
  const { page } = chromium;
  const other = await page.context().newPage();
  await other.goto(worker.url);
  const submit = async (label: string, text: string) => {
    await page.getByLabel(label).fill(text);
    await page.getByLabel(label).press("Enter");
  };
  await submit("Name", "ann");
  await submit("Item", "apples");
  await other.getByText("apples").waitFor();
  // The object hibernates after 10 s.
  await page.waitForTimeout(12_000);
  await submit("Item", "pears");
  await other.getByText("pears").waitFor();
  assertEquals(await other.locator("li span").allTextContents(), ["apples", "pears"]);
  assertStringIncludes(await other.getByRole("status").innerText(), "Live");
});

Deno.test("rate_limits.md: the Worker allows ten of many concurrent requests", {
  ignore: runtimesIgnored,
}, async () => {
  const project = await installedPackage();
  await Deno.writeTextFile(`${project}/wrangler.jsonc`, blocksOf("hosts/cloudflare.md", "json")[0]);
  await Deno.writeTextFile(`${project}/worker.js`, blocksOf("build/rate_limits.md", "js")[2]);
  await using worker = await wranglerDev(project);
  const outcomes = await Promise.all(Array.from({ length: 15 }, async () => {
    const response = await fetch(worker.url);
    await response.body?.cancel();
    return `${response.status} ${Number(response.headers.get("retry-after")) > 0}`;
  }));
  assertEquals(outcomes.sort(), [...Array(10).fill("200 false"), ...Array(5).fill("429 true")]);
});
