import { assertEquals, assertStringIncludes } from "@std/assert";
import { memberRemove } from "../../../src/host/embedded/mod.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { PEER_SECRET, serveMember } from "./served_member.ts";

Deno.test("a member on IndexedDB is replaced after its site data is cleared", {
  ignore: lacks("chromium"),
}, async () => {
  const script = await bundleProgram(new URL("member_page.ts", import.meta.url));
  const html = { "content-type": "text/html" };
  const files = {
    "/": ["", html],
    "/clear": ["", { ...html, "clear-site-data": '"storage"' }],
    "/page.js": [script, { "content-type": "text/javascript" }],
  };
  await using stack = new AsyncDisposableStack();
  const a = await serveMember(stack, { name: "a" }, ({ url }) => {
    const [body, headers] = files[new URL(url).pathname] ?? [];
    return headers && new Response(body, { headers });
  });
  const b = await serveMember(stack, { name: "b", join: { endpoints: a.url }, cors: [a.url] });
  await b.client.put("k", "v");

  await using browser = await ChromiumPage.open(tempDirectory(), a.url);
  const join = () =>
    browser.page.evaluate(`import("/page.js").then((it) => it.join("${PEER_SECRET}"))`);
  assertEquals(await join(), "v");
  await browser.page.goto(`${a.url}/clear`);
  const refusal = await join();
  assertStringIncludes(refusal, "has lost its data");
  await a.client.put("k", "w");
  await memberRemove(a.client, BigInt(/0x[0-9a-f]+/.exec(refusal)[0]));
  assertEquals(await join(), "w");
  await b.member.close();
  await a.client.put("k", "needs the page's vote");
});
