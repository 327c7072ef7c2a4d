/** A browser replica whose user changes without a sign-out, or is refused by the cluster. */
import { assertEquals } from "@std/assert";
import { authEnable, connect, issueToken, Users } from "../../../src/client/mod.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { sleep } from "../../support/sleep.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { openReplica, startSite, untilEquals } from "./life_site.ts";

const ROOT = { user: "root", password: "root!" };
/** Longer than a tab reuses its first token. */
const TOKEN_REUSE_MS = 10_500;
const COUNT_CHANGES = `globalThis.changes = 0;
  replica.client.status.addEventListener("userchange", () => changes++);`;
const PUT = 'replica.client.put("team/1", "1").then(() => "written", (error) => error.code)';
/** Opens a store, and records each state that its subscriber sees in `shown`. */
const MOUNT = `const store = kvorum.keyStore(replica.client, "team/1");
  globalThis.shown = [];
  store.subscribe(() => {
    const { value, isLoading, error } = store.getSnapshot();
    shown.push(isLoading ? "loading" : value ?? error?.code);
  });`;

Deno.test(
  "openBrowserReplica() reports a changed or refused user",
  { ignore: lacks("chromium") },
  async (t) => {
    await using site = await startSite("store_page.ts");
    await using root = connect(site.clientUrl, ROOT);
    await new Users(root).add(ROOT.user, ROOT.password);
    await new Users(root).grant(ROOT.user, "root");
    await authEnable(root);
    await root.put("team/1", "1");
    await using wire = new TcpProxy(Number(new URL(site.clientUrl).port));
    await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
    const { page } = chromium;
    const valueOf = (expression: string) => inPage(page, `return await ${expression};`);
    const tokenOf = async (subject: string, prefix: string) => {
      const permissions = [{ access: "readwrite", range: { prefix } }] as const;
      return (await issueToken(root, { subject, ttlSeconds: 3600, permissions })).token;
    };
    /** @param first A token that the page's function returns once, before this user's. */
    const signIn = async (subject: string, prefix: string, ...first: string[]) => {
      const token = await tokenOf(subject, prefix);
      await inPage(page, `Object.assign(globalThis, ${JSON.stringify({ token, first })});`);
      wire.cut();
    };
    const step = (name: string, body: () => Promise<void>) =>
      t.step(name, async () => {
        await signIn("ann", "team/");
        const options = 'select: { prefix: "team/" }, token: () => first.pop() ?? token';
        await inPage(page, openReplica(wire.url, "team/", options) + MOUNT);
        await untilEquals(page, "replica.status.state + shown.at(-1)", "live1");
        await body().finally(() => inPage(page, "await replica.signOut();"));
      });

    for (const [who, subject] of [["a new user", "bob"], ["the same user", "ann"]]) {
      await step(`calls fail and views wait while ${who} may not read the selection`, async () => {
        await signIn(subject, "other/");
        await untilEquals(page, "replica.status.state", "refused");
        assertEquals(await valueOf(PUT), "PERMISSION_DENIED");
        // The same user keeps the value that the page has already shown.
        await untilEquals(page, "shown.at(-1)", subject === "ann" ? 1 : "PERMISSION_DENIED");

        await inPage(page, "shown.length = 0;");
        await signIn("cy", "team/");
        await untilEquals(page, "`${view.value} ${shown.at(-1)}`", "team/1 1");
        const beforeValue = await valueOf("shown[shown.indexOf(1) - 1]");
        assertEquals([beforeValue, await valueOf(PUT)], ["loading", "written"]);
      });
    }

    await step("views empty if another user follows a change of permissions", async () => {
      await signIn("bob", "other/", await tokenOf("ann", "t"));
      // The replica logs in with the first token, and requests the next one when it reconnects.
      await untilEquals(page, "first.length + replica.status.state", "0live");
      wire.cut();
      await untilEquals(page, "replica.status.state", "refused");
      assertEquals(await valueOf("`${view.value}${shown.at(-1)}`"), "PERMISSION_DENIED");
    });

    await step("after a rejected token, calls and views resume with the next one", async () => {
      const transition = (type: string) =>
        `dispatchEvent(new PageTransitionEvent("${type}", { persisted: true }));`;
      await inPage(page, transition("pagehide"));
      await untilEquals(page, "replica.status.reason", "the page was suspended");
      await inPage(page, `token = "Bad Gateway"; ${transition("pageshow")}`);
      await untilEquals(page, "replica.status.state + view.value", "refused");
      const get = 'replica.client.get("team/1", { deadlineMs: Infinity })';
      await inPage(page, `globalThis.read = ${get}.then((kv) => kv.text(), ({ code }) => code);`);
      await untilEquals(page, "shown.at(-1)", "UNAUTHENTICATED");

      await inPage(page, "shown.length = 0;");
      await signIn("ann", "team/");
      await untilEquals(page, "`${view.value} ${shown.at(-1)}`", "team/1 1");
      assertEquals([await valueOf("shown[0]"), await valueOf(PUT)], ["loading", "written"]);
      assertEquals(await valueOf("read"), "1");
    });

    await step("a tab notices its new user when the worker's tab gets no token", async () => {
      await using other = await page.context().newPage();
      await other.goto(site.url);
      await inPage(other, `globalThis.token = "${await tokenOf("ann", "team/")}";`);
      const options = 'select: { prefix: "team/" }, token: () => token';
      await inPage(other, openReplica(wire.url, "team/", options));
      await sleep(TOKEN_REUSE_MS);
      await inPage(other, `token = "${await tokenOf("bob", "other/")}";`);
      await inPage(page, "delete globalThis.token;");
      wire.cut();
      await untilEquals(other, "replica.status.state + view.value", "refused");
    });

    for (const [kind, before, after] of [["with", "ann", "cy"], ["without"]]) {
      await t.step(
        `after Clear-Site-Data, a tab notices another token ${kind} a subject`,
        async () => {
          const token = await tokenOf(before, "team/");
          const options = 'select: { prefix: "team/" }, token: () => token';
          const open = `globalThis.token = "${token}"; ${openReplica(wire.url, "team/", options)}`;
          await inPage(page, open);
          await untilEquals(page, "replica.status.state", "live");
          await inPage(page, `${COUNT_CHANGES} token = "${await tokenOf(after, "t")}";`);
          await using newer = await page.context().newPage();
          await newer.goto(`${site.url}?clear-site-data="storage"`);
          await inPage(newer, open);
          await untilEquals(page, "replica.status.state + changes", "live1");
          for (const tab of [newer, page]) await inPage(tab, "await replica.close();");
        },
      );
    }
  },
);
