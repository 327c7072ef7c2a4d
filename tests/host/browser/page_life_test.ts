/**
 * What a user and a site do to a page: Back, cleared and blocked storage, a hidden tab, policies.
 */
import { assertEquals, assertMatch } from "@std/assert";
import { authEnable, connect, issueToken, lock, Users } from "../../../src/client/mod.ts";
import { inPage } from "../../backend/serverless/indexeddb/site.ts";
import { ChromiumPage } from "../../support/chromium.ts";
import { Firefox } from "../../support/firefox.ts";
import { lacks } from "../../support/programs.ts";
import { sleep } from "../../support/sleep.ts";
import { TcpProxy } from "../../support/tcp_proxy.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { WebKit } from "../../support/webkit.ts";
import type { Tab } from "./driven_page.ts";
import { checkFailedRequests, checkOfflineUserChange } from "./failure_steps.ts";
import {
  COPY_COUNT,
  navigate,
  openReplica,
  startSite,
  untilEquals,
  untilHasKey,
  untilStored,
} from "./life_site.ts";

/** Checks a browser that denies a site all storage. */
async function checkBlockedStorage(t: Deno.TestContext, site, tab: Tab, worker = '"/worker.js"') {
  await t.step("with blocked storage, a store fails at once with the cause", async () => {
    const open = `const database = kvorum.indexedDbDatabase();
      return await kvorum.openStore({ database, openTimeoutMs: 3600000 }).catch((e) => e.code + e);`;
    assertMatch(
      await inPage(tab, open),
      /^FAILED_PRECONDITION.* denies this page access to IndexedDB/,
    );
  });

  await t.step("with blocked storage, a replica runs from memory and signs out", async () => {
    await inPage(tab, openReplica(site.clientUrl, "blocked/", `worker: ${worker}`));
    await inPage(tab, 'await replica.client.put("blocked/1", "");');
    await untilEquals(tab, "view.value", "blocked/1");
    await untilEquals(tab, "!!replica.status.storageProblem && replica.status.state", "live");
    await inPage(tab, "await kvorum.signOutBrowserReplica();");
    await untilEquals(tab, "replica.status.state + view.value", "closed");
  });
}

Deno.test("a page's life in WebKit", { ignore: lacks("webkit", "xvfb") }, async (t) => {
  await using site = await startSite();
  await using tab = await WebKit.start();
  /** Follows a link, runs `meanwhile`, and returns to the same page. */
  const leave = async (meanwhile: () => Promise<unknown>) => {
    await inPage(tab, 'onpageshow = () => fetch("/arrived");');
    await tab.open(`${site.url}away`);
    await meanwhile();
    await navigate(site, tab, "history.back();");
  };
  /**
   * A script that takes a lock, and sets `wasLost` to what its holder knows when the page returns.
   */
  const hold = (ttlSeconds: number) => `await new Promise((holds) => {
      kvorum.lock(client, "lock", { ttlSeconds: ${ttlSeconds} }, ({ signal }) => {
        addEventListener("pageshow", () => globalThis.wasLost = signal.aborted);
        return new Promise((lost) => holds(signal.onabort = lost));
      }).catch(String);
    });`;

  await t.step("after Back, a store's holder knows that it has lost its lock", async () => {
    const open = `globalThis.client =
      (await kvorum.openStore({ database: kvorum.indexedDbDatabase() })).client;`;
    await tab.open(`${site.url}store`);
    await inPage(tab, open + hold(3600));
    await untilEquals(
      tab,
      "(await navigator.locks.query()).held.some((it) => /:lease:/.test(it.name))",
      true,
    );
    await inPage(tab, 'await client.put("recorded", "");');
    const take = 'return await kvorum.lock(client, "lock", () => "taken");';
    await leave(() => inPage(tab, open + take));
    assertEquals([await inPage(tab, "return wasLost;"), await inPage(tab, take)], [true, "taken"]);
  });

  await t.step("after Back, a replica follows again, and an expired session is lost", async () => {
    await tab.open(`${site.url}replica`);
    await inPage(
      tab,
      `${openReplica(site.clientUrl, "cart/")} const { client } = replica; ${hold(10)}`,
    );
    await untilStored(tab);
    await leave(() => lock(site.client, "lock", () => site.client.put("cart/1", "")));
    assertEquals(await inPage(tab, "return wasLost;"), true);
    await untilEquals(tab, "view.value", "cart/1");
    assertEquals(await inPage(tab, `return ${COPY_COUNT};`), 1);
  });

  await t.step("Back does not undo a sign-out on the next page", async () => {
    await leave(() => inPage(tab, "await kvorum.signOutBrowserReplica();"));
    await untilEquals(tab, "replica.status.state + view.value", "closed");
    await untilEquals(tab, COPY_COUNT, 0);
  });

  await t.step("emptied caches neither cause nor undo a sign-out after Back", async () => {
    const clear = `localStorage.clear();
      for (const name of await caches.keys()) await caches.delete(name);`;
    await inPage(tab, openReplica(site.clientUrl, "cart/"));
    await leave(() => inPage(tab, clear));
    await untilEquals(tab, "replica.status.state + view.value", "livecart/1");
    await leave(() => inPage(tab, `await kvorum.signOutBrowserReplica(); ${clear}`));
    await untilEquals(tab, "replica.status.state + view.value", "closed");
    await untilEquals(tab, COPY_COUNT, 0);
  });

  const signInAgain = async () => {
    await inPage(tab, openReplica(site.clientUrl, "cart/"));
    await untilStored(tab);
    await inPage(tab, "await replica.close();");
  };

  await t.step("Back keeps the copy of a sign-in that followed the sign-out", async () => {
    await inPage(tab, openReplica(site.clientUrl, "cart/"));
    await leave(() => inPage(tab, "await kvorum.signOutBrowserReplica();").then(signInAgain));
    await untilEquals(tab, "replica.status.state + view.value", "closed");
    assertEquals(await inPage(tab, `await replica.close(); return ${COPY_COUNT};`), 1);
  });

  await t.step("Back does not apply an unfinished sign-out to a later sign-in", async () => {
    const signOut = "() => globalThis.signingOut = kvorum.signOutBrowserReplica()";
    await inPage(tab, `addEventListener("pagehide", ${signOut}, { once: true });`);
    await leave(signInAgain);
    assertEquals(await inPage(tab, `await signingOut; return ${COPY_COUNT};`), 1);
  });

  await t.step("a worker that is ended during its work blocks no database", async () => {
    const script = `const database = kvorum.indexedDbDatabase({ name: "busy" });
      const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
      for (let i = 0; i < 20; i++) {
        const worker = new Worker("/busy.js", { type: "module" });
        await new Promise((resolve) => worker.onmessage = resolve);
        await sleep(i);
        worker.terminate();
        await database.putObject("last", Uint8Array.of(i));
      }
      return (await database.getObjects(["last"]))[0][0];`;
    assertEquals(await inPage(tab, script), 19);
  });

  // WebKitGTK has no setting that blocks storage, but a sandboxed page has none.
  await tab.open(`${site.url}?content-security-policy=sandbox allow-scripts`);
  const blob = 'new Blob([await (await fetch("/worker.js")).text()], { type: "text/javascript" })';
  await checkBlockedStorage(t, site, tab, `URL.createObjectURL(${blob})`);

  await t.step("Back drops the keys of a user who is replaced, or gets no token", async () => {
    await site.client.put("mail/ann", "");
    await new Users(site.client).add("root", "password");
    await new Users(site.client).grant("root", "root");
    await authEnable(site.client);
    await using root = connect(site.clientUrl, { user: "root", password: "password" });
    const signIn = async (subject: string) => {
      const permissions = [{ access: "read", range: { prefix: `mail/${subject}` } }] as const;
      const { token } = await issueToken(root, { subject, ttlSeconds: 3600, permissions });
      await inPage(tab, `localStorage.token = "${token}";`);
    };
    await tab.open(`${site.url}users`);
    await signIn("ann");
    await inPage(tab, openReplica(site.clientUrl, "mail/ann", "token: () => localStorage.token"));
    await untilEquals(tab, "view.value", "mail/ann");
    await leave(() => signIn("bob"));
    await untilEquals(tab, "view.value", "");

    await signIn("ann");
    await inPage(tab, "await replica.close();");
    await inPage(tab, openReplica(site.clientUrl, "mail/ann", "token: () => localStorage.token"));
    await untilEquals(tab, "view.value", "mail/ann");
    await leave(() => inPage(tab, 'localStorage.token = "";'));
    await untilEquals(tab, "replica.status.state + view.value", "refused");
  });
});

Deno.test("a page's life in Chromium", { ignore: lacks("chromium") }, async (t) => {
  await using site = await startSite();
  {
    await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
    const { page: older } = chromium;
    await using newer = await older.context().newPage();

    await t.step("tabs from before and after Clear-Site-Data keep their connections", async () => {
      await inPage(older, openReplica(site.clientUrl, "mail/"));
      await newer.goto(`${site.url}?clear-site-data="storage"`);
      await inPage(newer, openReplica(site.clientUrl, "mail/"));
      const counts = () =>
        Promise.all(
          [older, newer].map((tab) => inPage(tab, "return replica.client.status.connectionCount;")),
        );
      // Each worker reports twice a second, and a tab used to reconnect at each report of the
      // other.
      await until(async () => {
        const before = await counts();
        await sleep(1_500);
        return `${before}` === `${await counts()}`;
      });
      await site.client.put("mail/1", "");
      for (const tab of [older, newer]) await untilEquals(tab, "view.value", "mail/1");
    });

    await t.step("a sign-out reaches a tab from before Clear-Site-Data", async () => {
      await inPage(newer, "await kvorum.signOutBrowserReplica();");
      await untilEquals(older, "replica.status.state + view.value", "closed");
      await untilEquals(newer, COPY_COUNT, 0);
    });

    await t.step("a frozen tab that resumes keeps the copy of a later sign-in", async () => {
      await using frozen = await older.context().newPage();
      await frozen.goto(site.url);
      const signIn = async () => {
        await inPage(newer, openReplica(site.clientUrl, "mail/"));
        await untilStored(newer);
        await untilHasKey(newer, "-owners", "owners");
      };
      await signIn();
      // A tab reads the list of owners after it has opened. If it froze during that read, it would
      // block the list, and the later sign-in could leave no record.
      await inPage(
        frozen,
        `const hasRead = Promise.withResolvers();
        const { close } = IDBDatabase.prototype;
        IDBDatabase.prototype.close = function () {
          close.call(this);
          if (globalThis.replica && this.name.endsWith("-owners")) hasRead.resolve();
        };
        ${openReplica(site.clientUrl, "mail/")}
        await hasRead.promise;
        await indexedDB.databases();`,
      );
      // A resumed tab replays the changes of localStorage, so it may briefly see the old sign-out's
      // note. This makes it see the note until its first response from IndexedDB.
      await inPage(
        frozen,
        `const { getItem } = Storage.prototype;
        const databases = indexedDB.databases.bind(indexedDB);
        Storage.prototype.getItem = () => "";
        indexedDB.databases = () => databases().finally(() => Storage.prototype.getItem = getItem);`,
      );
      const process = await chromium.processOf(frozen);
      Deno.kill(process, "SIGSTOP");
      try {
        await inPage(newer, "await replica.signOut();");
        await signIn();
        await inPage(newer, "await replica.close();");
      } finally {
        Deno.kill(process, "SIGCONT");
      }
      await untilEquals(frozen, "replica.status.state + view.value", "closed");
      assertEquals(await inPage(frozen, `await replica.close(); return ${COPY_COUNT};`), 1);
    });

    await t.step("an error names a policy that forbids WebSockets", async () => {
      await newer.goto(`${site.url}?content-security-policy=connect-src ${site.clientUrl}`);
      await inPage(newer, `globalThis.client = kvorum.connect("${site.clientUrl}");`);
      await untilEquals(newer, "client.status.state", "lost");
      // The client's first probe of the server can time out, which gives another reason.
      await untilEquals(newer, 'client.status.reason.includes("connect-src")', true);
      const reason = await inPage<string>(newer, "return client.status.reason;");
      assertMatch(reason, /add ws:\/\/127\.0\.0\.1:\d+ to connect-src .*Content-Security-Policy/);
    });

    await t.step("an error names the browser's limit on FetchTransport's watches", async () => {
      const script = `const urls = ["${site.clientUrl}"];
        const client = kvorum.connect(urls, { transport: new kvorum.FetchTransport(urls) });
        for (let i = 0; i < 6; i++) await client.watch("key").opened();
        return await client.get("key", { deadlineMs: 4000 }).catch(String);`;
      assertMatch(await inPage(older, script), /at most five watches and live views/);
    });
  }
  const profile = tempDirectory();
  const preferences = { profile: { default_content_setting_values: { cookies: 2 } } };
  await Deno.mkdir(`${profile}/Default`);
  await Deno.writeTextFile(`${profile}/Default/Preferences`, JSON.stringify(preferences));
  await using blocked = await ChromiumPage.open(profile, site.url);
  await checkBlockedStorage(t, site, blocked.page);
});

Deno.test("a page's life in Firefox", { ignore: lacks("firefox") }, async (t) => {
  await using site = await startSite();
  {
    await using firefox = await Firefox.start();
    const tab = await firefox.open(site.url);
    await checkFailedRequests(t, tab);
    await checkOfflineUserChange(t, site, tab);

    await t.step(
      "a client reconnects after more unanswered handshakes than the pool holds",
      async () => {
        await using wire = new TcpProxy(Number(new URL(site.clientUrl).port));
        await inPage(
          tab,
          `globalThis.client = kvorum.connect("${wire.url}", { connectTimeoutMs: 500 });`,
        );
        await untilEquals(tab, "client.status.state", "connected");
        wire.passesRequests = false;
        wire.cut();
        await wire.untilAccepted(wire.accepted + 10);
        wire.passesRequests = true;
        await untilEquals(tab, "client.status.state", "connected");
        await inPage(tab, "await client.close();");
      },
    );

    await t.step("a hidden tab takes locks without waiting for a timer", async () => {
      await firefox.open("about:blank");
      await untilEquals(tab, "document.visibilityState", "hidden");
      const script =
        `const { client } = await kvorum.openStore({ database: kvorum.indexedDbDatabase() });
        globalThis.setTimeout = () => 0;
        let count = 0;
        while (count < 3) await kvorum.lock(client, "lock", () => client.put("count", "" + ++count));
        return (await client.get("count")).text();`;
      assertEquals(await inPage(tab, script), "3");
    });
  }
  await using blocked = await Firefox.start({ "network.cookie.cookieBehavior": 2 });
  await checkBlockedStorage(t, site, await blocked.open(site.url));
});
