/** The dashboard in Chromium does no harm by accident, and its claims are true. */
import { assert, assertEquals } from "@std/assert";
import {
  authEnable,
  authStatus,
  connect,
  databaseCreate,
  databaseList,
  Lock,
  Queue,
  Roles,
  Session,
  Users,
  work,
} from "../../src/entries/client.ts";
import { databaseOf } from "../../src/host/browser/names.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { axeViolations, isTooWide, openWithSlowAnimations, PHONE, picture } from "./page_checks.ts";
import "../support/no_warnings.ts";

const DESKTOP = { width: 1280, height: 800 };

Deno.test("The dashboard does no harm by accident", { ignore: lacks("chromium") }, async (t) => {
  const directory = tempDirectory();
  await using cluster = new LocalCluster(1, ["--dashboard", directory, "--storage", "memory"]);
  await Promise.all([copySite(directory), cluster.start()]);
  const [{ clientUrl }] = cluster.members;
  await using client = connect(clientUrl, { user: "root", password: "root!" });
  const [users, roles] = [new Users(client), new Roles(client)];
  await roles.add("app");
  await roles.grant("app", "readwrite", { prefix: "app/" });
  for (const [user, role] of [["root", "root"], ["ann", "app"]]) {
    await users.add(user, `${user}!`);
    await users.grant(user, role);
  }
  await client.put("app/json", '{"a": 1, "b": 2}');
  await authEnable(client);

  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  const errors = [];
  page.context().on("weberror", (error) => errors.push(error.error().message));
  await page.setViewportSize(DESKTOP);
  await openWithSlowAnimations(page, `${clientUrl}/#users`);
  const button = (name, tab = page) => tab.getByRole("button", { name, exact: true });
  const field = (name, tab = page) => tab.getByRole("textbox", { name, exact: true });
  const shows = (text, tab = page) => tab.getByText(text).first().waitFor();
  const go = (hash, tab = page) => tab.goto(`${clientUrl}/#${hash}`);
  const databaseNames = () =>
    page.evaluate("indexedDB.databases().then((all) => all.map(({ name }) => name))");
  const copyCount = async () => (await databaseNames()).length;
  async function signIn(user, tab = page) {
    await field("User", tab).fill(user);
    await field("Password", tab).fill(`${user}!`);
    await button("Sign in", tab).click();
    await button("Sign out", tab).waitFor();
  }
  async function startReplica(tab) {
    await go("", tab);
    await button("Start read replica", tab).click();
    await tab.getByRole("row", { name: "tab reader" }).waitFor();
    assert(await copyCount() > 0);
  }
  /** A tab that a page opens inherits its session storage, as a duplicated tab does. */
  async function duplicate() {
    const opening = page.context().waitForEvent("page");
    await page.evaluate("void open(location.href)");
    const tab = await opening;
    await button("Sign out", tab).waitFor();
    return tab;
  }
  async function check(name) {
    await picture(page, name);
    await page.setViewportSize(PHONE);
    assert(!await isTooWide(page), name);
    await picture(page, `${name}_phone`);
    await page.setViewportSize(DESKTOP);
  }
  await signIn("root");

  await t.step("choosing a role grants nothing", async () => {
    await page.getByLabel("Grant ann a role").press("ArrowDown");
    await button("Grant role root to ann").waitFor();
    await check("role_choice");
    assertEquals(await users.roles("ann"), ["app"]);
  });

  await t.step("a question outlasts a double click, and Enter declines it", async () => {
    await button("Disable authentication").dblclick();
    await shows("Give every client full access?");
    assertEquals(await page.evaluate("document.activeElement.textContent"), "No");
    assertEquals(await axeViolations(page), []);
    await button("No").click();
    await button("Disable authentication").press("Enter");
    await button("No").waitFor();
    await page.keyboard.press("Enter");
    await button("No").waitFor({ state: "detached" });
    await shows("Authentication is enabled");
  });

  await t.step("a held Enter key counts as one press", async () => {
    await button("Disable authentication").focus();
    await page.keyboard.down("Enter");
    await button("No").waitFor();
    // A key that is already down sends a repeat.
    await page.keyboard.down("Enter");
    await page.keyboard.up("Enter");
    await button("No").click();
  });

  await t.step("a permission reads a key as the Keys page writes it", async () => {
    await page.getByLabel("Range type").selectOption("single key");
    await field("Key").fill("bin\\xff");
    await button("Grant").click();
    await button("Revoke bin\\xff from role app").click();
    await check("revoke_question");
    await roles.revoke("app", Uint8Array.of(0x62, 0x69, 0x6e, 0xff));
    await button("No").click();
  });

  await t.step("revoking a token asks first, and hides its secret", async () => {
    const first = await databaseCreate(client, "shop");
    const tokenIds = async () => (await databaseList(client))[0].tokens.map(({ id }) => id);
    await go("databases");
    await button("New token").dblclick();
    await shows("Copy this token now");
    const id = (await tokenIds()).find((id) => id !== first.id);
    await button(`Revoke token ${id}`).dblclick();
    await shows(`Revoke token ${id}?`);
    assertEquals((await tokenIds()).length, 2);
    await button("Yes, revoke").click();
    await page.getByText("Copy this token now").waitFor({ state: "detached" });
    assertEquals(await tokenIds(), [first.id]);
  });

  await t.step("the second click of a double click misses the next job", async () => {
    const mails = new Queue(client, "mails");
    for (const to of ["ann", "bob", "cy", "di", "ed"]) await mails.enqueue(to);
    const stop = new AbortController();
    const options = { attempts: 1, signal: stop.signal, onError() {} };
    const working = work(client, "mails", options, () => Promise.reject(new Error("Full")));
    await until(async () => (await mails.counts()).dead === 5);
    stop.abort();
    await working;
    await go("jobs");
    await page.getByRole("link", { name: "5 dead in mails" }).click();
    await button("Retry").first().click();
    await button("Retry these 4").waitFor();
    await button("Retry").first().hover();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    // This click waits for any change that the previous one has started.
    await button("Purge").dblclick();
    await button("No").click();
    assertEquals((await mails.counts()).dead, 4);
  });

  await t.step("the second tap of a double tap misses the next job", async () => {
    const devTools = await page.context().newCDPSession(page);
    const startSeconds = Date.now() / 1_000;
    /** Chromium counts a finger's taps, so a pen stands in for a phone that does not. */
    async function tapRetry(afterSeconds) {
      await button("Retry").first().hover();
      const { x, y } = await button("Retry").first().boundingBox();
      const tap = { x: x + 10, y: y + 10, pointerType: "pen", button: "left", clickCount: 1 };
      const timestamp = startSeconds + afterSeconds;
      for (const type of ["mousePressed", "mouseReleased"]) {
        await devTools.send("Input.dispatchMouseEvent", { ...tap, type, timestamp });
      }
    }
    await tapRetry(0);
    await button("Retry these 3").waitFor();
    await tapRetry(0.2);
    await button("Purge").click();
    await button("No").click();
    assertEquals((await new Queue(client, "mails").counts()).dead, 3);
    await tapRetry(1);
    await button("Retry these 2").waitFor();
    await devTools.detach();
  });

  await t.step("finds a lock by its folder, and by an escaped name", async () => {
    await using session = await Session.open(client);
    await Lock.acquire(session, "a\\b", { label: "the holder" });
    await go(`locks?name=${encodeURIComponent("a\\\\b/")}`);
    await shows("the holder");
    assertEquals(await page.locator(".locks h3").allInnerTexts(), ["a\\\\b"]);
  });

  await t.step("an edit in the JSON view keeps the value's spaces", async () => {
    await go("keys?search=json&key=app/json");
    await field("Value").getByText('"b"').waitFor();
    await field("Value").fill('{\n  "a": 7,\n  "b": 2\n}');
    await button("Save").click();
    await shows("Saved app/json");
    assertEquals((await client.get("app/json")).text(), '{"a": 7, "b": 2}');
  });

  await t.step("a revert is not reported as another change", async () => {
    await page.getByRole("link", { name: "History" }).click();
    await page.locator(".history button").nth(1).click();
    await page.evaluate(`void new MutationObserver(() => {
      globalThis.sawChange ||= document.body.textContent.includes("has changed");
    }).observe(document.body, { subtree: true, childList: true })`);
    await button("Revert to this version").click();
    await shows("version 3");
    await page.locator(".history button").nth(2).waitFor();
    assertEquals(await page.evaluate("globalThis.sawChange"), false);
  });

  await t.step("a search keeps a match that was renamed", async () => {
    await button("Rename key").click();
    await field("New name").fill("app/json2");
    await button("Rename").click();
    await page.locator(".key-link", { hasText: "app/json2" }).waitFor();
  });

  await t.step("a new key keeps its name, starts as JSON, and reports a taken name", async () => {
    await go("keys?view=new");
    await field("Key").fill("app/json2");
    await go("leases");
    await field("Key").waitFor({ state: "detached" });
    await page.goBack();
    assertEquals(await field("Key").inputValue(), "app/json2");
    await button("JSON").click();
    await page.getByRole("button", { name: "JSON", pressed: true }).waitFor();
    assertEquals(await page.getByText("Invalid JSON").count(), 0);
    await button("Create").click();
    await shows("This key already exists");
    await check("name_taken");
  });

  await t.step("signing out reaches open, frozen and unloaded duplicates only", async () => {
    await go("leases");
    const [open, frozen, unloaded] = [await duplicate(), await duplicate(), await duplicate()];
    const separate = await page.context().newPage();
    await go("leases", separate);
    await signIn("root", separate);
    await startReplica(open);
    await unloaded.goto(`${clientUrl}/version`);
    const devTools = await page.context().newCDPSession(frozen);
    await devTools.send("Page.setWebLifecycleState", { state: "frozen" });
    await button("Sign out").click();
    await shows("Sign in to Kvorum", open);
    await until(async () => await copyCount() === 0);
    await devTools.send("Page.setWebLifecycleState", { state: "active" });
    await go("", unloaded);
    for (const tab of [open, frozen, unloaded]) {
      await shows("Sign in to Kvorum", tab);
      assertEquals(await tab.evaluate("sessionStorage.length"), 0);
      await tab.close();
    }
    await separate.reload();
    await button("Sign out", separate).waitFor();
    await separate.close();
  });

  await t.step("signing out erases the copy of a frozen duplicate", async () => {
    await signIn("ann");
    const frozen = await duplicate();
    await startReplica(frozen);
    const devTools = await page.context().newCDPSession(frozen);
    await devTools.send("Page.setWebLifecycleState", { state: "frozen" });
    await button("Sign out").click();
    await until(async () => await copyCount() === 0);
    await devTools.send("Page.setWebLifecycleState", { state: "active" });
    await shows("Sign in to Kvorum", frozen);
    await frozen.close();
    assertEquals(await copyCount(), 0);
  });

  await t.step("a load erases a copy named after its user, and no application's", async () => {
    const owner = `${"a".repeat(24)}.${"b".repeat(24)}`;
    const [own, foreign] = ["tab-1f2e3d4c5b6a7988-ann", "shop"].map((name) =>
      databaseOf(name, owner)
    );
    const request = (call) =>
      page.evaluate(`new Promise((done) =>
        indexedDB.${call}.onsuccess = ({ target }) => done(target.result?.close()))`);
    for (const name of [own, foreign]) await request(`open("${name}")`);
    await page.reload();
    await until(async () => !(await databaseNames()).includes(own));
    assert((await databaseNames()).includes(foreign));
    await request(`deleteDatabase("${foreign}")`);
  });

  await t.step("a denied lookup claims nothing about locks", async () => {
    await signIn("ann");
    await go("locks");
    await shows("No held locks were found");
    await go("locks?name=secret");
    await shows("Cannot refresh");
    assertEquals(await page.getByText("No held locks were found").count(), 0);
  });

  await t.step("the next load erases the copy of a tab that was closed", async () => {
    const tab = await duplicate();
    await startReplica(tab);
    await tab.close();
    await page.reload();
    await until(async () => await copyCount() === 0);
  });

  await t.step("deleting a user erases their copy", async () => {
    await startReplica(page);
    await check("overview");
    await users.remove("ann");
    await shows("Sign in to Kvorum");
    await until(async () => await copyCount() === 0);
  });

  await t.step("enabling authentication for an existing root asks first", async () => {
    await go("users");
    await signIn("root");
    await button("Disable authentication").click();
    await button("Yes, disable authentication").click();
    await button("Enable authentication").dblclick();
    await shows("Refuse every client that does not sign in?");
    await using anonymous = connect(clientUrl);
    assertEquals((await authStatus(anonymous)).isEnabled, false);
    await button("Yes, enable authentication").click();
    await until(async () => (await authStatus(anonymous)).isEnabled);
  });
  assertEquals(errors, []);
});
