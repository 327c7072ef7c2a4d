/** A page that leaves during a sign-out, and tabs that outlast the worker's tab, in each engine. */
import { assertEquals } from "@std/assert";
import { authEnable, connect, issueToken, Users } from "../../../src/client/mod.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { Firefox } from "../../support/firefox.ts";
import { lacks } from "../../support/programs.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { WebKit } from "../../support/webkit.ts";
import type { Tab } from "./driven_page.ts";
import {
  COPY_COUNT,
  type LifeSite,
  navigate,
  openReplica,
  startSite,
  untilEquals,
  untilStored,
} from "./life_site.ts";

const LOGIN = `<!doctype html><script type="module">import "/page.js"; fetch("/arrived");</script>`;

/** Defines `leave()`. No later storage request of the page runs, however slowly it unloads. */
const LEAVE = `const leave = () => {
    IDBFactory.prototype.open = IDBFactory.prototype.deleteDatabase = () => new EventTarget();
    IDBFactory.prototype.databases = () => new Promise(() => {});
    location.replace("/login?" + crypto.randomUUID());
  };
  const clearAndLeave = () => leave(localStorage.clear());
  const leaveBefore = (method, pattern) => {
    const original = IDBFactory.prototype[method];
    IDBFactory.prototype[method] = function (name, ...rest) {
      if (!pattern.test(name)) return original.call(this, name, ...rest);
      leave();
      return new EventTarget();
    };
  };`;

/** Scripts that sign out and leave, by the moment at which they leave. */
const EXITS = {
  "before the first request": 'leaveBefore("deleteDatabase", /-owners$/); replica.signOut();',
  "right after the call": "replica.signOut(); leave();",
  "after clearing localStorage at once": "replica.signOut(); clearAndLeave();",
  "before the copy is marked": 'leaveBefore("open", / to erase$/); replica.signOut();',
  "before the copy is emptied": 'leaveBefore("open", /-copy-[^ ]+$/); replica.signOut();',
  "before the copy is deleted": 'leaveBefore("deleteDatabase", /-copy-/); replica.signOut();',
  "before the marker is deleted": 'leaveBefore("deleteDatabase", / to erase$/); replica.signOut();',
  "in onStatus": "globalThis.onClosed = clearAndLeave; replica.signOut();",
  "in a view's subscriber": "view.subscribe(clearAndLeave); kvorum.signOutBrowserReplica();",
};

/** Enables authentication, and returns a token for the key `mail/1`. */
async function signIn({ client, clientUrl }: LifeSite): Promise<string> {
  await client.put("mail/1", "private");
  await new Users(client).add("root", "password");
  await new Users(client).grant("root", "root");
  await authEnable(client);
  await using root = connect(clientUrl, { user: "root", password: "password", deadlineMs: 60_000 });
  const permissions = [{ access: "readwrite", range: { prefix: "mail/" } }] as const;
  return (await issueToken(root, { subject: "ann", ttlSeconds: 3600, permissions })).token;
}

async function checkLeaving(t: Deno.TestContext, site: LifeSite, tab: Tab): Promise<void> {
  const token = await signIn(site);
  site.routes.set(
    "/login",
    () => new Response(LOGIN, { headers: { "content-type": "text/html" } }),
  );
  const options = `token: "${token}",
    onStatus: ({ state }) => state === "closed" && globalThis.onClosed?.()`;
  for (const [moment, script] of Object.entries(EXITS)) {
    await t.step(`a sign-out holds if the page leaves ${moment}`, async () => {
      await inPage(tab, openReplica(site.clientUrl, "mail/", options));
      await untilStored(tab);
      await navigate(site, tab, LEAVE + script);
      // A visitor whose token function fails opens the last user's copy, if there is one.
      const visit = openReplica(site.clientUrl, "mail/", "token: () => Promise.reject(++calls)");
      await inPage(
        tab,
        `globalThis.calls = 0;
        globalThis.seen = (async () => { ${visit} return view.value; })().catch(() => null);`,
      );
      // The second call comes from the worker.
      await untilEquals(tab, "calls > 1", true);
      await untilEquals(tab, COPY_COUNT, 0);
      assertEquals(await inPage(tab, "await kvorum.signOutBrowserReplica(); return seen;"), null);
    });
  }

  for (const call of ["replica.signOut()", "kvorum.signOutBrowserReplica()"]) {
    await t.step(`${call} ends reads, writes and views before it returns`, async () => {
      const script = `${openReplica(site.clientUrl, "mail/", `token: "${token}"`)}
        const signingOut = ${call};
        const keys = view.value;
        const calls = await Promise.allSettled([
          replica.client.get("mail/1", { serializable: true }),
          replica.client.put("mail/2", "late"),
        ]);
        await signingOut;
        await replica.close();
        const client = kvorum.connect("${site.clientUrl}", { token: "${token}", deadlineMs: 60000 });
        const late = await client.get("mail/2").finally(() => client.close());
        return [keys, ...calls.map(({ status }) => status), late];`;
      assertEquals(await inPage(tab, script), ["", "rejected", "rejected", null]);
    });
  }

  await t.step("a relative endpoint follows the page's base element", async () => {
    const script = `const base = document.head.appendChild(document.createElement("base"));
      base.href = "/app/";
      const dialled = new Set();
      const webSocket = (url) => (dialled.add(new URL(url).pathname), new WebSocket(url));
      for (const endpoint of ["./kv", "//" + location.host + "/other"]) {
        await kvorum.connect(endpoint, { webSocket }).close();
      }
      base.remove();
      return [...dialled];`;
    assertEquals(await inPage(tab, script), ["/app/kv/kvorum/v1", "/other/kvorum/v1"]);
  });

  await t.step(
    "a worker starts from memory on a silent network, with its URL as the base",
    async () => {
      const source = await bundleProgram(new URL("relative_worker.ts", import.meta.url));
      const headers = { "content-type": "text/javascript", "cache-control": "no-store" };
      site.routes.set("/app/worker.js", () => new Response(source, { headers }));
      await inPage(
        tab,
        `const { createObjectURL } = URL;
      globalThis.savedScripts = 0;
      URL.createObjectURL = (blob) => (savedScripts++, createObjectURL(blob));
      const options = { worker: "app/worker.js", endpoints: ["${site.clientUrl}"], token: "${token}" };
      globalThis.first = await kvorum.openBrowserReplica(options);
      globalThis.second = await kvorum.openBrowserReplica(options);
      globalThis.reports = new BroadcastChannel("dialled");
      reports.onmessage = ({ data }) => globalThis.report = data;`,
      );
      await untilEquals(tab, "savedScripts", 2);
      const silence = Promise.withResolvers<void>();
      site.routes.set("/app/worker.js", () => silence.promise.then(() => new Response()));
      try {
        await inPage(tab, "await first.close();");
        await untilEquals(tab, "second.isHolder && second.status.state", "live");
        await untilEquals(tab, "globalThis.report", "blob: /app/kv/kvorum/v1");
      } finally {
        silence.resolve();
        await inPage(tab, "await second.close();");
      }
    },
  );

  await t.step("an endpoint may be a path or a URL object", async () => {
    const script = `const dialled = [];
      const webSocket = (url) => new WebSocket(dialled[0] = url);
      await kvorum.connect("/kv", { webSocket }).close();
      const options = { token: "${token}", deadlineMs: 60000 };
      const client = kvorum.connect(new URL("${site.clientUrl}"), options);
      const kv = await client.get("mail/1").finally(() => client.close());
      return [dialled[0].startsWith("ws://" + location.host + "/kv/"), kv.text()];`;
    assertEquals(await inPage(tab, script), [true, "private"]);
  });

  // Two replicas of one page elect a worker as two tabs do.
  await using wire = new TcpProxy(Number(new URL(site.clientUrl).port));
  const open = (token: string) => `await kvorum.openBrowserReplica(
      { worker: "/worker.js", endpoints: [new URL("${wire.url}")], token: ${token} })`;

  await t.step("a replica takes over from one whose token function hangs", async () => {
    const hanging = `() => globalThis.hangs ? new Promise(() => {}) : "${token}"`;
    await inPage(tab, `globalThis.first = ${open(hanging)};`);
    await inPage(tab, `globalThis.second = ${open(`() => "${token}"`)}; globalThis.hangs = true;`);
    wire.cut();
    await untilEquals(tab, "second.isHolder && second.status.state", "live");
  });

  await t.step("a replica takes over after a deployment has removed the script", async () => {
    site.routes.set("/worker.js", () => new Response(null, { status: 404 }));
    await inPage(tab, "globalThis.hangs = false; await second.close();");
    await untilEquals(tab, "first.isHolder && first.status.state", "live");
    assertEquals(await inPage(tab, 'return (await first.client.get("mail/1")).text();'), "private");
    await inPage(tab, "await first.close();");
  });
}

Deno.test("pages that leave in Chromium", { ignore: lacks("chromium") }, async (t) => {
  await using site = await startSite();
  await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
  await checkLeaving(t, site, chromium.page);
});

Deno.test("pages that leave in Firefox", { ignore: lacks("firefox") }, async (t) => {
  await using site = await startSite();
  await using firefox = await Firefox.start();
  await checkLeaving(t, site, await firefox.open(site.url));
});

Deno.test("pages that leave in WebKit", { ignore: lacks("webkit", "xvfb") }, async (t) => {
  await using site = await startSite();
  await using webKit = await WebKit.start();
  await checkLeaving(t, site, await webKit.open(site.url));
});
