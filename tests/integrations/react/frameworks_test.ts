/** The hooks and stores of the packed package in React, Preact, Vue and Svelte. */
import { assertEquals } from "@std/assert";
import { run } from "../../../tools/release/npm_package.ts";
import { webProject } from "../../demo/web_project.ts";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { node, runtimesIgnored } from "../../runtimes/runtimes.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { untilEquals } from "../../host/browser/life_site.ts";
import { blocksOf } from "../cloudflare/guide.ts";

const read = (path: string) => Deno.readTextFileSync(new URL(path, import.meta.url));
const block = (language: string) => blocksOf("build/react.md", language)[0];

const FILES = {
  "cards.jsx": block("jsx"),
  "use_store.js": blocksOf("build/react.md", "js").at(-1)!,
  "page.jsx": read("page.jsx"),
  "count_streams.ts": read("../stores/count_streams.ts"),
  "compile.js": `import { compile } from "svelte/compiler";
    console.log(compile(${JSON.stringify(block("svelte"))}, {}).js.code);`,
  "server.jsx": `import { useBrowserReplica, useClient } from "@kvorum/kvorum/react";
    import { renderToString } from "react-dom/server";
    import { Cards } from "./cards.jsx";
    function App() {
      const client = useBrowserReplica({ worker: "/worker.js", endpoints: ["/kv"] }).value?.client;
      // A client that connected here would keep the process from exiting.
      return <><Cards client={client} /><Cards client={useClient("127.0.0.1:1").value} /></>;
    }
    process.stdout.write(renderToString(<App />));`,
};
const ALIASES = {
  React: [],
  Preact: ["--alias:react=preact/compat", "--alias:react-dom=preact/compat"],
};

const shows = (page, selector: string, text: string) =>
  untilEquals(page, `document.querySelector("${selector}").textContent`, text);

/** Mounts `copies` lists, which must follow the keys through one watch, and end it. */
async function checkList(page, name: string, copies: number): Promise<void> {
  await page.evaluate(`client.delete({ prefix: "cards/" })`);
  await page.evaluate(`streams.opened = 0, void (globalThis.unmount = lists.${name}())`);
  await page.evaluate(`client.put("cards/2", '{ "title": "B" }')`);
  await shows(page, "main", "B".repeat(copies));
  await page.evaluate(`client.put("cards/1", '{ "title": "A" }')`);
  await shows(page, "main", "AB".repeat(copies));
  assertEquals(await page.evaluate("unmount(), streams.opened"), 1);
  await untilEquals(page, "streams.open.size", 0);
}

async function checkPrefixChange(page, name: string): Promise<void> {
  await page.evaluate(`client.put("others/1", '{ "title": "C" }')`);
  await page.evaluate(`void (globalThis.unmount = lists.${name}())`);
  await shows(page, "main", "AB");
  await page.evaluate('setPrefix("others/")');
  await shows(page, "main", "C");
  await untilEquals(page, "streams.open.size", 1);
  await page.evaluate("unmount()");
  await untilEquals(page, "streams.open.size", 0);
}

async function checkEditor(page): Promise<void> {
  await page.evaluate(`client.put("title", "Board"), edit({ lockName: null, user: "Ann" })`);
  await shows(page, "aside", "connected Board Ann unlocked");
  const { revision } = await page.evaluate(`streams.opened = 0, client.put("other", "")`);
  await page.evaluate(`edit({ lockName: "card", user: "Ann" })`);
  // The lock's key is the next write, so the render has neither rejoined nor published anything.
  await shows(page, "aside", `connected Board Ann ${revision + 1}`);
  await page.evaluate(`edit({ lockName: "card", user: "Bob" })`);
  await shows(page, "aside", `connected Board Bob ${revision + 1}`);
  assertEquals(await page.evaluate("edit(null), streams.opened"), 0);
  await untilEquals(page, "(await client.leases.list()).length + streams.open.size", 0);
}

Deno.test("Hooks and stores work in their frameworks", {
  ignore: runtimesIgnored || lacks("chromium"),
}, async (t) => {
  const cwd = await webProject("react-dom", "preact", "svelte", "vue");
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const bundle = (...args) =>
    run(esbuild, ["--bundle", "--format=esm", "--jsx=automatic", ...args], { cwd });
  const inNode = async (script: string) => await run(await node(), [script], { cwd });
  for (const [name, text] of Object.entries(FILES)) {
    await Deno.writeTextFile(`${cwd}/${name}`, text);
  }
  await Deno.writeTextFile(`${cwd}/cards.svelte.js`, await inNode("compile.js"));
  await bundle("server.jsx", "--packages=external", "--outfile=server.js");
  const rendered = await inNode("server.js");
  assertEquals(rendered, "<p>Loading…</p>".repeat(2));

  const html = `<!doctype html><main>${rendered}</main><aside></aside>`;
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(html, { headers: { "content-type": "text/html; charset=utf-8" } }),
  );
  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));

  for (const [name, aliases] of Object.entries(ALIASES)) {
    await page.goto(`http://127.0.0.1:${server.addr.port}/`);
    await page.addScriptTag({ type: "module", content: await bundle("page.jsx", ...aliases) });
    await untilEquals(page, '"lists" in globalThis', true);
    await t.step(
      `${name} hydrates two lists that share a watch`,
      () => checkList(page, "hooks", 2),
    );
    await t.step(`${name} holds a lock and a presence while mounted`, () => checkEditor(page));
  }
  await t.step("Vue follows a list", () => checkList(page, "vue", 1));
  await t.step("Svelte follows a list", () => checkList(page, "svelte", 1));
  await t.step("Vue follows a new prefix", () => checkPrefixChange(page, "vue"));
  await t.step("Svelte follows a new prefix", () => checkPrefixChange(page, "svelte"));
  assertEquals(errors, []);
});
