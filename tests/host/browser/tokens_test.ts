/** A browser replica whose site issues scoped tokens, on a network that fails in several ways. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { authEnable, connect, issueToken, op, Users } from "../../../mod.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { sleep } from "../../support/sleep.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { openClusterSite } from "./cluster_site.ts";
import { isLive, type Page, run } from "./driven_page.ts";

const ROOT = { user: "root", password: "root!" };

Deno.test("openBrowserReplica() with scoped tokens", { ignore: lacks("chromium") }, async (t) => {
  await using site = await openClusterSite();
  await using root = connect(site.clientUrl, ROOT);
  await new Users(root).add(ROOT.user, ROOT.password);
  await new Users(root).grant(ROOT.user, "root");
  await authEnable(root);
  await root.put("ann/1", "ann's");
  await root.put("team/plan", "team secret");
  await using proxy = new TcpProxy(Number(new URL(site.clientUrl).port));

  const defaults = { subject: "ann", prefixes: ["ann/"], ttlSeconds: 300, gate: null };
  let grant = { ...defaults };
  let issued = 0;
  await using tokens = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async () => {
    await grant.gate?.promise;
    const { subject, prefixes, ttlSeconds } = grant;
    const permissions = prefixes.map((prefix) => ({ access: "readwrite", range: { prefix } }));
    const { token } = await issueToken(root, { subject, permissions, ttlSeconds });
    issued++;
    return new Response(token, { headers: { "access-control-allow-origin": "*" } });
  });
  await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
  const open = async (page: Page) => {
    const tokenUrl = `http://127.0.0.1:${tokens.addr.port}/`;
    assertEquals(await run(page, "openWithFetch", proxy.url, tokenUrl), "open");
  };
  const step = (name: string, body: (page: Page) => Promise<void>) =>
    t.step(name, async () => {
      await using page = await chromium.page.context().newPage();
      await page.goto(site.url);
      try {
        await body(page);
        assertEquals(await run(page, "errors"), []);
        assertEquals(await run(page, "signOut"), "signed out");
      } finally {
        grant.gate?.resolve();
        grant = { ...defaults };
        Object.assign(proxy, { refuses: false, passesRequests: true });
      }
    });

  await step("renews the token on the open connection and stays live", async (page) => {
    grant.ttlSeconds = 10;
    await open(page);
    await run(page, "follow", "ann/");
    const [connections, before] = [proxy.accepted, issued];
    await until(async () => {
      assertEquals(await run(page, "write", "ann/2", 30_000), "written");
      await sleep(250);
      return issued >= before + 2;
    });
    await root.delete("ann/2");
    await until(async () => await run(page, "rendered") === "ann's");
    assertEquals([await run(page, "states"), proxy.accepted], [["live"], connections]);
  });

  for (
    const [problem, brokenFetch] of [
      ["token the cluster no longer accepts", 'async () => new Response("Sign in")'],
      ["token function throws", '() => Promise.reject(new Error("No session"))'],
    ]
  ) {
    await step(`takes over from a tab whose ${problem}`, async (page) => {
      grant.ttlSeconds = 8;
      await using first = await chromium.page.context().newPage();
      await first.goto(site.url);
      await open(first);
      await open(page);
      await first.evaluate(`void (globalThis.fetch = ${brokenFetch})`);
      await until(async () => await run(page, "isHolder") && await isLive(page));
      grant = { ...defaults };
      for (const tab of [page, first]) {
        await until(async () => await run(tab, "write", "ann/2", 5_000) === "written");
      }
      await root.delete("ann/2");
      await run(first, "close");
    });
  }

  await step("takes over again when its rejected token function has recovered", async (page) => {
    grant.ttlSeconds = 8;
    await using other = await chromium.page.context().newPage();
    await other.goto(site.url);
    await open(page);
    await open(other);
    await page.evaluate("void (globalThis.workingFetch = fetch)");
    for (const tab of [other, page]) {
      await tab.evaluate(`void (globalThis.fetch = async () => new Response("Sign in"))`);
    }
    await until(async () =>
      await run(other, "isHolder") &&
      (await run<{ state: string }>(other, "status")).state === "refused"
    );
    grant = { ...defaults };
    await page.evaluate("void (globalThis.fetch = workingFetch)");
    await until(async () => await run(page, "isHolder") && await isLive(page));
    await run(other, "close");
  });

  await step("does not resend a write as the next user", async (page) => {
    await open(page);
    assertEquals(await run(page, "read", "ann/1"), "ann's");
    proxy.passesResponses = false;
    const write = run<string>(page, "write", "ann/once", 50_000);
    await until(async () => await root.get("ann/once") !== null);
    grant.subject = "bob";
    proxy.cut();
    proxy.passesResponses = true;
    const outcome = await write;
    assertEquals((await root.get("ann/once"))?.version, 1);
    assertMatch(outcome, /^OutcomeUnknownError: .*the user has changed/);
    await root.delete("ann/once");
  });

  await step("erases a revoked prefix, and keeps the views of the others", async (page) => {
    Object.assign(grant, { prefixes: ["ann/", "team/"], ttlSeconds: 8 });
    await open(page);
    await run(page, "follow", "ann/");
    await until(async () => await run(page, "countStored", "team secret") === 1);
    grant = { ...defaults };
    await until(async () => await run(page, "read", "team/plan") === "PERMISSION_DENIED");
    await until(async () => await run(page, "countStored", "team secret") === 0);
    assertEquals(await run(page, "view"), "ann's");
  });

  await step("applies a new permission at renewToken()", async (page) => {
    await open(page);
    assertEquals(await run(page, "read", "team/plan"), "PERMISSION_DENIED");
    grant.prefixes = ["ann/", "team/"];
    await run(page, "renewToken");
    assertEquals(await run(page, "read", "team/plan"), "team secret");
  });

  await step("erases a prefix that was revoked while the page was closed", async (page) => {
    grant.prefixes = ["ann/", "team/"];
    await open(page);
    await run(page, "close");
    assertEquals(await run(page, "countStored", "team secret"), 1);
    grant = { ...defaults };
    await open(page);
    await until(async () => await run(page, "countStored", "team secret") === 0);
  });

  await step("downloads only a prefix that the user has gained", async (page) => {
    const puts = Array.from({ length: 100 }, (_, i) => op.put(`ann/big/${i}`, "x".repeat(5_000)));
    await root.txn().do(...puts).commit();
    await open(page);
    await run(page, "close");
    grant.prefixes = ["ann/", "team/"];
    const before = proxy.responseBytes;
    await open(page);
    assertEquals(await run(page, "read", "team/plan"), "team secret");
    assertEquals((await run<{ names: string[] }>(page, "local", "ann/big/")).names.length, 100);
    assert(proxy.responseBytes - before < 50_000, `${proxy.responseBytes - before} bytes`);
    await until(async () => await run(page, "countStored", "team secret") === 1);
    await until(async () => await run(page, "countStored", "ann's") === 1);
    await root.delete({ prefix: "ann/big/" });
  });

  await step("fails a write while offline, and never sends it", async (page) => {
    await open(page);
    proxy.refuses = true;
    proxy.cut();
    await until(async () => !await isLive(page));
    const offline = /^KvorumError: offline: the write was not sent/;
    assertMatch(await run(page, "write", "ann/late/1", 30_000), offline);
    assertMatch(await run(page, "write", "ann/late/2", 30_000, 1), /TimeoutError/);
    proxy.refuses = false;
    await until(async () => await run(page, "write", "ann/3", 5_000) === "written");
    assertEquals((await root.range({ prefix: "ann/late/" })).count, 0);
    await root.delete("ann/3");
  });

  await step("starts on a silent network, and drops the copy for a late token", async (page) => {
    await open(page);
    await run(page, "close");
    proxy.passesRequests = false;
    grant.gate = Promise.withResolvers();
    await open(page);
    await run(page, "follow", "ann/");
    assertEquals(await run(page, "rendered"), "ann's");
    Object.assign(grant, { subject: "bob", prefixes: ["bob/"] });
    grant.gate.resolve();
    await until(async () => await run(page, "rendered") === "");
  });
});
