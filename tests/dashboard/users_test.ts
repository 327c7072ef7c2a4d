// Signing in to the dashboard, managing users, and what each user may see.
import { assert, assertEquals, assertNotEquals } from "@std/assert";
import {
  authEnable,
  connect,
  databaseCreate,
  databaseUrl,
  Roles,
  Users,
} from "../../src/client/mod.ts";
import { copySite } from "../support/built_site.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { until } from "../support/until.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import {
  axeViolations,
  isTooWide,
  LAPTOP,
  openWithSlowAnimations,
  picture,
} from "./page_checks.ts";
import { lacks } from "../support/programs.ts";
import "../support/no_warnings.ts";

const PASSWORDS = { root: "open sesame", ann: "her own" } as const;

/** Holds back the worker's status messages, as if the replica were slow to open. */
const LET_NOTICES_WAIT = `
  var waiting = [];
  var { set } = Object.getOwnPropertyDescriptor(BroadcastChannel.prototype, "onmessage");
  Object.defineProperty(BroadcastChannel.prototype, "onmessage", {
    set(hear) {
      set.call(this, (event) => {
        if (waiting === null) hear(event);
        else if (event.data.type === "status") waiting.push(() => hear(event));
      });
    },
  });
`;

const ignore = lacks("chromium");

Deno.test("The dashboard manages users, and shows each user only their own data", {
  ignore,
}, async (t) => {
  const directory = tempDirectory();
  await using cluster = new LocalCluster(3, ["--dashboard", directory]);
  await Promise.all([copySite(directory), cluster.start()]);
  const [{ clientUrl }] = cluster.members;
  const urls = cluster.members.map((replica) => replica.clientUrl);
  {
    await using client = connect(urls);
    for (const key of ["orders/1", "orders/2", "prices/1", "secrets/1"]) await client.put(key, "1");
  }
  const chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  const problems: string[] = [];
  page.on("pageerror", ({ message }) => problems.push(message));
  const logged: string[] = [];
  page.on("console", (message) => logged.push(message.text()));
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const press = (name: string) => button(name).click();
  const field = (name: string) => page.getByRole("textbox", { name, exact: true });
  const go = (name: string) => page.getByRole("link", { name, exact: true }).click();
  const signIn = async (user: string, password: string) => {
    await field("User").fill(user);
    await field("Password").fill(password);
    await press("Sign in");
  };
  const assertAccessible = async () => assertEquals(await axeViolations(page), []);
  try {
    await page.setViewportSize(LAPTOP);
    await openWithSlowAnimations(page, clientUrl);

    await t.step("enables authentication with a root password, and signs root in", async () => {
      await go("Users");
      await page.getByText("Authentication is disabled").waitFor();
      await assertAccessible();
      await page.getByLabel("Password for root").fill(PASSWORDS.root);
      await page.getByLabel("Repeat the password").first().fill(PASSWORDS.root);
      await press("Enable authentication");
      await press("Yes, enable authentication");
      await page.getByText("Authentication is enabled").waitFor();
      await button("Sign out").waitFor();
    });

    await t.step("creates a role and a user", async () => {
      await field("New role").fill("shop");
      // The user types the next name before the response has arrived.
      await field("New role").evaluate((input) => {
        input.form.requestSubmit();
        input.value = "next";
      });
      const shop = page.getByRole("listitem", { name: "Role shop" });
      await shop.waitFor();
      assertEquals(await field("New role").inputValue(), "next");
      await field("New role").clear();
      for (const [access, key] of [["read and write", "orders/"], ["read", "prices/"]]) {
        await shop.getByLabel("Access").selectOption(access);
        await shop.getByLabel("Key", { exact: true }).fill(key);
        await shop.getByRole("button", { name: "Grant" }).click();
        await shop.getByText(`${access} ${key}…`).waitFor();
      }
      await shop.getByLabel("Range type").selectOption("all keys");
      await shop.getByRole("button", { name: "Grant" }).click();
      await press("Yes, grant");
      await press("Revoke all keys from role shop");
      await press("Yes, revoke");
      await button("Revoke all keys from role shop").waitFor({ state: "detached" });
      await field("New user").fill("ann");
      await page.getByLabel("Password", { exact: true }).fill("not this");
      await page.getByLabel("Repeat the password").fill("not this");
      await press("Add user");
      await page.getByLabel("Grant ann a role").selectOption("shop");
      await press("Grant role shop to ann");
      await button("Revoke role shop from ann").waitFor();
      const row = page.getByRole("listitem").filter({ hasText: "ann" });
      await row.getByRole("button", { name: "Change password" }).click();
      await page.getByLabel("New password for ann").fill(PASSWORDS.ann);
      await row.getByLabel("Repeat the password").fill(PASSWORDS.ann);
      await press("Set password");
      await page.getByLabel("New password for ann").waitFor({ state: "detached" });
      await assertAccessible();
      await picture(page, "users");
      await using root = connect(urls, { user: "root", password: PASSWORDS.root });
      assertEquals(await new Users(root).roles("ann"), ["shop"]);
      assertEquals((await new Roles(root).permissions("shop")).length, 2);
    });

    await t.step("keeps the login across a reload, outside the URL", async () => {
      await page.reload();
      await page.getByText("Authentication is enabled").waitFor();
      assertEquals(page.url(), `${clientUrl}/#users`);
    });

    await t.step("shows databases, with keys and values as JavaScript", async () => {
      await go("Databases");
      await field("New database").fill("shop");
      await press("Create");
      const given = await page.locator(".token pre").textContent();
      const [, token] = /^DENO_KV_ACCESS_TOKEN=(\S+)/.exec(given ?? "") ?? [];
      Deno.env.set("DENO_KV_ACCESS_TOKEN", token);
      using kv = await Deno.openKv(databaseUrl(clientUrl, "shop"));
      Deno.env.delete("DENO_KV_ACCESS_TOKEN");
      const order = { total: 12.5, items: ["tea", "cups"], paid: true, scan: Uint8Array.of(1, 2) };
      await kv.set(["orders", 7n, -0.5, true, Uint8Array.of(0, 1)], order);
      await kv.atomic().sum(["visits"], 3n).commit();
      await page.getByText("Entries", { exact: true }).click();
      await page.getByText('["orders", 7n, -0.5, true, new Uint8Array([0, 1])]').waitFor();
      await page.getByText('items: ["tea", "cups"]').waitFor();
      await page.getByText("scan: new Uint8Array([1, 2])").waitFor();
      await page.getByText("new Deno.KvU64(3n)").waitFor();
      await assertAccessible();
      await picture(page, "databases");
      await press("New read-only token");
      await page.locator(".chip", { hasText: "read-only" }).waitFor();
    });

    await t.step("requires a sign-in and rejects a wrong password", async () => {
      await press("Sign out");
      await page.getByText("Sign in to Kvorum").waitFor();
      await assertAccessible();
      assertEquals(await page.evaluate("sessionStorage.length"), 0);
      await signIn("ann", PASSWORDS.root);
      await page.getByText("Incorrect user name or password.").waitFor();
    });

    await t.step("shows a user only their own keys and permissions", async () => {
      await signIn("ann", PASSWORDS.ann);
      await go("Keys");
      await page.getByText("You can read orders/…, prices/…").waitFor();
      await button("prices/ 1").waitFor();
      assertEquals(await page.getByText("secrets/").count(), 0);
      assertEquals(await page.getByRole("link", { name: "Databases" }).count(), 0);
      await go("Overview");
      await page.getByRole("row", { name: /leader/ }).waitFor();
      await assertAccessible();
      await press("Start read replica");
      await page.getByRole("row", { name: "tab reader" }).waitFor();
      await go("My permissions");
      await page.getByText("Permissions of ann").waitFor();
      await assertAccessible();
    });

    await t.step("deletes the tab's replica at sign-out", async () => {
      await go("Overview");
      await page.getByRole("row", { name: "tab reader" }).waitFor();
      const databases = () =>
        page.evaluate<number>("indexedDB.databases().then((all) => all.length)");
      assertNotEquals(await databases(), 0);
      await press("Sign out");
      await until(async () => await databases() === 0);
      await signIn("ann", PASSWORDS.ann);
      await button("Sign out").waitFor();
    });

    await t.step("deletes a replica that is still opening at sign-out", async () => {
      await page.evaluate(LET_NOTICES_WAIT);
      await press("Start read replica");
      await until(() => page.evaluate<boolean>("waiting.length > 0"));
      await press("Sign out");
      await page.getByText("Sign in to Kvorum").waitFor();
      await page.evaluate("waiting.forEach((hear) => hear()); waiting = null");
      const isGone = () =>
        page.evaluate<boolean>(`(async () => {
          const { held } = await navigator.locks.query();
          return held.length + (await indexedDB.databases()).length === 0;
        })()`);
      await until(isGone);
      await signIn("ann", PASSWORDS.ann);
      await button("Sign out").waitFor();
    });

    await t.step(
      "keeps an unsaved edit across an expired session, for its author only",
      async () => {
        await using root = connect(urls, { user: "root", password: PASSWORDS.root });
        const edit = async () => {
          await field("Value").fill("unsaved");
          await button("Discard changes").waitFor();
        };
        const expire = () => new Users(root).setPassword("ann", PASSWORDS.ann);
        const valueAs = async (user: "ann" | "root") => {
          await page.getByText("Sign in to Kvorum").waitFor({ timeout: 60_000 });
          await signIn(user, PASSWORDS[user]);
          return await field("Value").innerText();
        };
        await page.goto(`${clientUrl}/#keys?key=orders/1`);
        await edit();
        await expire();
        assertEquals(await valueAs("ann"), "unsaved");
        await expire();
        assertEquals(await valueAs("root"), "1");
        await press("Sign out");
        assertEquals(await valueAs("ann"), "1");
        await edit();
        await press("Sign out");
        assertEquals(await valueAs("ann"), "1");
      },
    );

    await t.step("ends the session when the user is deleted", async () => {
      await using root = connect(urls, { user: "root", password: PASSWORDS.root });
      await new Users(root).remove("ann");
      await page.reload();
      await page.getByText("Your session expired.").waitFor();
    });

    await t.step("fits a phone, also in dark mode", async () => {
      await using root = connect(urls, { user: "root", password: PASSWORDS.root });
      const longName = "long_name_".repeat(6);
      await new Roles(root).add(longName);
      await new Users(root).add(longName, null);
      await new Users(root).grant(longName, longName);
      await databaseCreate(root, longName);
      await signIn("root", PASSWORDS.root);
      await page.emulateMedia({ colorScheme: "dark" });
      await page.setViewportSize({ width: 360, height: 740 });
      for (const part of ["Users", "Databases", "Overview"]) {
        await go(part);
        if (part !== "Overview") await page.getByRole("heading", { name: longName }).waitFor();
        assert(!await isTooWide(page), part);
        await picture(page, `${part.toLowerCase()}_phone`);
        await assertAccessible();
      }
    });
    await t.step(
      "disables authentication, and requires a sign-in once it is enabled again",
      async () => {
        await go("Users");
        await press("Disable authentication");
        await press("Yes, disable authentication");
        await page.getByText("Authentication is disabled").waitFor();
        assertEquals(await button("Sign out").count(), 0);
        await using client = connect(urls);
        await authEnable(client);
        await page.getByText("Sign in to Kvorum").waitFor();
      },
    );

    await t.step("keeps the login without a quorum", async () => {
      await signIn("root", PASSWORDS.root);
      await go("Overview");
      // From here on the browser logs failed connections.
      // Chromium warns when a sign-out closes a socket that is still connecting.
      assertEquals(logged.filter((line) => !line.includes("closed before the connection")), []);
      await Promise.all(cluster.members.slice(1).map((replica) => replica.end("SIGKILL")));
      await page.reload();
      await page.getByRole("row", { name: /follower/ }).waitFor();
      await button("Sign out").waitFor();
    });
    assertEquals(problems, []);
  } finally {
    await chromium.close();
  }
});
