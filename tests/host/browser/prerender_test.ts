import { assertEquals } from "@std/assert";
import { openUndriven } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { startSite } from "./life_site.ts";

/** Holds a session, and has the browser prerender `/next`. */
const FIRST = `const { client } = await open();
  await kvorum.Session.open(client, { ttlSeconds: 3600 });
  while (!(await navigator.locks.query()).held.some(({ name }) => name.includes(":lease:")));
  await client.put("greeting", "hello");
  const text = JSON.stringify({ prerender: [{ urls: ["/next"] }] });
  const rules = Object.assign(document.createElement("script"), { type: "speculationrules", text });
  document.head.append(rules);`;

const NEXT = `const read = async ({ client }) => (await client.get("greeting")).text();
  const result = await open().then(read).catch(String);
  await fetch("/report?" + new URLSearchParams({ result, prerendering: document.prerendering }));`;

function pageWith(script: string): Response {
  const html = `<!doctype html><script type="module">import "/page.js";
    const open = () => kvorum.openStore({ database: kvorum.indexedDbDatabase() });
    ${script}</script>`;
  return new Response(html, { headers: { "content-type": "text/html" } });
}

Deno.test("openStore() works in a prerendered page, beside a tab that has a session", {
  ignore: lacks("chromium"),
}, async () => {
  await using site = await startSite();
  let report = "";
  site.routes.set("/", () => pageWith(FIRST));
  site.routes.set("/next", () => pageWith(NEXT));
  site.routes.set("/report", ({ search }) => new Response(report = search));
  await using _chromium = openUndriven(tempDirectory(), site.url);
  await until(() => report !== "");
  assertEquals(report, "?result=hello&prerendering=true");
});
