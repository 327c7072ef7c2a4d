/** Optimistic writes and the life of a page's client, with a real cluster in each engine. */
import { assertEquals } from "@std/assert";
import { connect } from "../../../src/client/mod.ts";
import { run } from "../../../tools/release/npm_package.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { webProject } from "../../demo/web_project.ts";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { Firefox } from "../../support/firefox.ts";
import { sized } from "../../support/size.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { WebKit } from "../../support/webkit.ts";
import { navigate, untilEquals } from "../../host/browser/life_site.ts";
import { blocksOf } from "../cloudflare/guide.ts";

const ROUND_TRIP_MS = 300;
const TEXT = "the quick brown fox";
const INPUT = 'document.querySelector("input")';
const WARNS = '!dispatchEvent(new Event("beforeunload", { cancelable: true }))';
const PAGE = `<!doctype html><meta charset="utf-8"><main></main>
  <script type="module">await import("/page.js"); fetch("/arrived");</script>`;

const shows = (tab, text: string) =>
  untilEquals(tab, 'document.querySelector("main").textContent', text);
const show = (tab, name: string, props = {}) =>
  tab.evaluate(`show("${name}", ${JSON.stringify(props)})`);

async function startSite() {
  const cwd = await webProject("react-dom", "zod");
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const bundle = (entry) =>
    run(esbuild, ["--bundle", "--format=esm", "--jsx=automatic", entry], { cwd });
  Deno.copyFileSync(new URL("typing_page.jsx", import.meta.url), `${cwd}/page.jsx`);
  for (const [at, name] of ["shop", "title", "contact"].entries()) {
    Deno.writeTextFileSync(`${cwd}/${name}.jsx`, blocksOf("build/react.md", "jsx")[at + 1]);
  }
  const scripts = {
    "/page.js": await bundle("page.jsx"),
    "/worker.js": await bundle("@kvorum/kvorum/browser/worker"),
  };
  const routes = new Map();
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    const { pathname } = new URL(url);
    const type = pathname in scripts ? "text/javascript" : "text/html";
    return routes.get(pathname)?.() ??
      new Response(scripts[pathname] ?? PAGE, { headers: { "content-type": type } });
  });
  return Object.assign(server, { routes, url: `http://127.0.0.1:${server.addr.port}/` });
}

function proxyOf({ clientUrl }): TcpProxy {
  return new TcpProxy(Number(new URL(clientUrl).port));
}

/** Types between two brackets, so that a caret that moves changes the text. */
async function checkTyping(tab, cluster: LocalCluster, client): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const links = cluster.members.map((member) => resources.use(proxyOf(member)));
  for (const link of links) link.delayMs = ROUND_TRIP_MS / 2;
  const { revision } = await client.put("title", '"[]"');
  await show(tab, "Typing", { endpoints: links.map(({ url }) => url) });
  await untilEquals(tab, `${INPUT}?.value + listed`, "[][]");
  await inPage(tab, `${INPUT}.focus(); ${INPUT}.setSelectionRange(1, 1); await type("the q");`);

  // The server rejects this write of the same text, while the user keeps typing.
  await shows(tab, "Saved");
  const rejected = `list.put("title", ${INPUT}.value, { lock: { key: "gone", token: 1 } })`;
  const typing = `const put = ${rejected}; await new Promise((go) => setTimeout(go));
    await type("uick "); return await put;`;
  assertEquals(await inPage(tab, typing), false);

  const leader = await cluster.leader();
  await inPage(tab, 'await type("bro")');
  await leader.end("SIGKILL");
  for (const link of links) link.cut();
  await inPage(tab, 'await type("wn fox")');
  await shows(tab, "Saved");
  const typed = Array.from({ length: TEXT.length + 1 }, (_, end) => `[${TEXT.slice(0, end)}]`);
  assertEquals(await tab.evaluate("listed.join()"), typed.join());
  assertEquals(await tab.evaluate(`${INPUT}.value + ${INPUT}.selectionStart`), `[${TEXT}]20`);

  const stored: string[] = [];
  const { modRevision } = await client.get("title");
  for await (const batch of client.watch("title", { startRevision: revision })) {
    stored.push(batch.events[0].kv.json());
    if (batch.revision === modRevision) break;
  }
  assertEquals([stored, stored.at(-1)], [typed.filter((it) => stored.includes(it)), `[${TEXT}]`]);

  await inPage(tab, 'await list.put("title", "lost", { lock: { key: "gone", token: 1 } })');
  await shows(tab, "the session is lost: the write's lock is not held");
  assertEquals(await tab.evaluate(`${INPUT}.value`), `[${TEXT}]`);
  await show(tab, "Nothing");
  await untilEquals(tab, "client.status.state", "closed");
  leader.start();
}

/** The new page gets the lock and is alone in its group, although the old leases last an hour. */
async function checkReload(tab, site, component: string, props): Promise<void> {
  await show(tab, component, props);
  await shows(tab, "held 1");
  await navigate(site, tab, "location.reload()");
  await show(tab, component, props);
  await shows(tab, "held 1");
}

/** Two users fill different fields, and each adds 101 likes. The second has a replica. */
async function checkTwoUsers(tabs, cluster: LocalCluster, client): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const links = cluster.members.map((member) => resources.use(proxyOf(member)));
  for (const link of links) link.delayMs = ROUND_TRIP_MS / 2;
  await client.put("shop", JSON.stringify({ title: "", city: "", likes: 0 }));
  const endpoints = links.map(({ url }) => url);
  await show(tabs[0], "Example", { endpoints, name: "Shop" });
  await show(tabs[1], "ReplicatedShop", { endpoints });
  for (const tab of tabs) await shows(tab, "0 likesSaved");
  const edit = () =>
    Promise.all(
      tabs.map((tab, at) =>
        inPage(
          tab,
          `document.forms[0][${at}].focus(); await Promise.all([type("${TEXT}"), click(50)]);`,
        )
      ),
    );
  // The form warns of leaving while a like is pending.
  for (const tab of tabs) {
    const script = `document.querySelector("button").click(); await null; return ${WARNS};`;
    assertEquals(await inPage(tab, script), true);
  }
  const leader = await cluster.leader();
  await edit();
  await leader.end("SIGKILL");
  for (const link of links) link.cut();
  await edit();
  for (const tab of tabs) await shows(tab, "202 likesSaved");
  for (const tab of tabs) await untilEquals(tab, WARNS, false);
  const text = TEXT.repeat(2);
  assertEquals((await client.get("shop")).json(), { title: text, city: text, likes: 202 });
  for (const tab of tabs) await show(tab, "Nothing");
  leader.start();
}

async function checkDraft(tab, endpoints, client): Promise<void> {
  await show(tab, "Example", { endpoints, name: "Contact" });
  await shows(tab, "Save");
  await inPage(tab, `${INPUT}.focus(); await type("ann@"); await click(1);`);
  await until(() => tab.evaluate('document.body.innerText.includes("Invalid email")'));
  await inPage(tab, 'await type("example.com"); await click(1);');
  await until(async () => (await client.get("email"))?.json() === "ann@example.com");

  await shows(tab, "Save");
  await inPage(tab, 'await type(".au");');
  await client.put("email", '"bob@example.com"');
  await inPage(tab, "await click(1);");
  await shows(tab, "SaveCancelThe address has changed to bob@example.com");
  assertEquals(await tab.evaluate(`${INPUT}.value`), "ann@example.com.au");
  assertEquals((await client.get("email")).json(), "bob@example.com");
}

async function checkUsers(tab, endpoints): Promise<void> {
  for (const userId of ["ann", "bob", null]) {
    await tab.evaluate("void (globalThis.previous = client)");
    await show(tab, "Example", { endpoints, name: "Contact", userId });
    await untilEquals(tab, "previous.status.state", "closed");
    await untilEquals(tab, "`${client?.status.state}`", userId ? "connected" : "undefined");
  }
  const token = `header.${btoa('{"username":"ann"}')}.signature`;
  await show(tab, "Example", { endpoints, name: "Contact", userId: "bob", token });
  await untilEquals(tab, '`${client?.status.reason}`.includes("not the given userId")', true);
  await show(tab, "Example", { endpoints, name: "Contact", userId: 7, token });
  await shows(tab, "Invalid userId: expected a string, got number");
  await show(tab, "Example", { endpoints, name: "Contact", userId: 7 });
  await untilEquals(tab, "`${client?.status.state}`", "connected");
}

const ENGINES = {
  async Chromium(url: string, resources: AsyncDisposableStack) {
    return resources.use(await ChromiumPage.open(tempDirectory(), url)).page;
  },
  Firefox: async (url, resources) => await resources.use(await Firefox.start()).open(url),
  WebKit: async (url, resources) => await resources.use(await WebKit.start()).open(url),
};

Deno.test("A page that writes through hooks", {
  ignore: runtimesIgnored || lacks("chromium", "firefox", "webkit", "xvfb"),
}, async (t) => {
  await using site = await startSite();
  await using cluster = new LocalCluster(3, ["--cors", "*"]);
  await cluster.start();
  const endpoints = cluster.members.map(({ clientUrl }) => clientUrl);
  await using client = connect(endpoints, { deadlineMs: 60_000 });
  await using second = await ChromiumPage.open(tempDirectory(), site.url);
  await until(() => second.page.evaluate('"show" in globalThis'));
  await t.step(
    "a draft is stored once it is valid, and replaces no unseen value",
    () => checkDraft(second.page, endpoints, client),
  );
  await t.step("each user gets a client", () => checkUsers(second.page, endpoints));
  for (const [name, open] of Object.entries(ENGINES).slice(0, sized(1, Infinity))) {
    await using resources = new AsyncDisposableStack();
    const tab = await open(site.url, resources);
    await until(() => tab.evaluate('"show" in globalThis'));
    await t.step(
      `${name} loses no character through a rejected write and a failover`,
      () => checkTyping(tab, cluster, client),
    );
    await t.step(
      `${name} and a second browser lose no update through a failover`,
      () => checkTwoUsers([tab, second.page], cluster, client),
    );
    // The second browser is Chromium, so that engine has had both roles.
    if (name !== "Chromium") {
      await t.step(
        `${name} loses no update on a replica either`,
        () => checkTwoUsers([second.page, tab], cluster, client),
      );
    }
    await t.step(
      `${name} releases a client's lock and presence at a reload`,
      () => checkReload(tab, site, "Direct", { endpoints, name: `${name}-direct` }),
    );
    await t.step(`${name} opens a replica after an outage, and releases at a reload`, async () => {
      await using link = proxyOf(await cluster.leader());
      const props = { endpoints: [link.url], name: `${name}-replica` };
      if (name === "Chromium") {
        link.refuses = true;
        await show(tab, "Replicated", props);
        await until(async () => /^[A-Z_]+$/.test(await tab.evaluate("document.body.innerText")));
        link.refuses = false;
      }
      await checkReload(tab, site, "Replicated", props);
    });
    await t.step(`${name} opens the next user's replica after a sign-out`, async () => {
      await show(tab, "SignedIn", { endpoints, userId: "ann" });
      await shows(tab, `[${TEXT}]`);
      await inPage(tab, "await replica.signOut();");
      await shows(tab, "closed");
      await show(tab, "SignedIn", { endpoints, userId: null });
      await shows(tab, "no user");
      await show(tab, "SignedIn", { endpoints, userId: "bob" });
      await shows(tab, `[${TEXT}]`);
    });
  }
});
