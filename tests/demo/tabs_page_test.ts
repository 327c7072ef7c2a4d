/** The page of `demo/tabs/` in Chromium, as `deno task demo` serves it. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { demoSite } from "../../tools/demo_site.ts";
import { axeViolations, isTooWide, picture } from "../dashboard/page_checks.ts";
import { copySite } from "../support/built_site.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import "../support/no_warnings.ts";

/** A 1366×768 screen, less the browser's toolbars. */
const LAPTOP = { width: 1366, height: 680 };
/** As wide as a phone, and tall enough for the whole page. */
const PHONE = { width: 390, height: 1_040 };
/** The Web Lock that protects the database of member a. */
const STORAGE_LOCK = "kvorum-indexeddb-member-a";

/** Checks the layout and the accessibility of a state, on both screens and in both schemes. */
async function check(page, state) {
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    for (const screen of [PHONE, LAPTOP]) {
      await page.setViewportSize(screen);
      assertEquals(await isTooWide(page), false);
      await picture(page, `tabs_${state}_${screen.width}_${colorScheme}`);
    }
    assertEquals(await axeViolations(page), []);
  }
}

Deno.test("The page of the cluster of tabs explains each state, and is accessible", {
  ignore: lacks("chromium"),
}, async (t) => {
  const directory = tempDirectory();
  await copySite(directory);
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using site = Deno.serve(options, demoSite(directory));
  const url = `http://127.0.0.1:${site.addr.port}`;
  await using chromium = await ChromiumPage.open(tempDirectory(), `${url}/guide.html`);
  const { page } = chromium;
  const problems = [];
  page.context().on("weberror", (error) => problems.push(error.error().message));
  const button = (tab, name) => tab.getByRole("button", { name });
  async function openTab(path = "/tabs") {
    const tab = await page.context().newPage();
    await tab.goto(url + path);
    return tab;
  }
  let second, third;

  await t.step("only this server links the playground to it", async () => {
    assertStringIncludes(await (await fetch(url)).text(), 'href="tabs/"');
    assertEquals(Deno.readTextFileSync(`${directory}/index.html`).includes("tabs/"), false);
  });

  await t.step("waits while its storage is taken, and keeps a click from that time", async () => {
    const blocker = await openTab("/guide.html");
    await blocker.evaluate(`new Promise((held) =>
      navigator.locks.request("${STORAGE_LOCK}", () => new Promise(held)))`);
    await page.getByRole("link", { name: "Tabs" }).click();
    await button(page, "Add one").click();
    await page.getByText("1 write waits").waitFor();
    await check(page, "starting");
    // The first attempt to open the storage fails after 3 s.
    await page.waitForTimeout(3_500);
    assertEquals(await page.locator("#state").innerText(), "This tab is starting its member.");
    await blocker.close();
    await page.getByText("One of three members is open").waitFor();
    await check(page, "alone");
    // The write outlasts a client's default deadline.
    await page.waitForTimeout(10_000);
    assertEquals(await page.locator("#error").innerText(), "");
    const asking = page.waitForEvent("dialog");
    await page.evaluate("void setTimeout(() => location.reload())");
    assertEquals((await asking).type(), "beforeunload", "a reload asks while a write waits");
    await (await asking).dismiss();
    second = await openTab();
    await page.getByText("Two of three members are a majority").waitFor();
    await until(async () => await second.locator("#count").innerText() === "1");
    await check(second, "two");
  });

  await t.step("does not advise closing one of two tabs", async () => {
    await button(page, "Take the lock").click();
    await button(second, "Wait for it").click();
    await page.getByText("Next is member b, once the holder releases it.").waitFor();
    await button(page, "Release").click();
    await button(second, "Release").click();
    await button(page, "Take the lock").waitFor();
  });

  await t.step("works with a keyboard", async () => {
    third = await openTab();
    await third.getByText("All three members are open").waitFor();
    await button(third, "Open another window").focus();
    for (const key of ["Tab", "Enter", "Tab", "Enter", "Tab"]) await third.keyboard.press(key);
    for (const item of ["Close the leader's tab", "Count the votes", "Mistake"]) {
      await third.keyboard.type(`${item}\n`);
      await page.getByRole("listitem").getByText(item).waitFor();
    }
    await button(third, "Remove Mistake").press("Enter");
    await page.getByText("Mistake").waitFor({ state: "detached" });
    await page.getByText("Held by member c").waitFor();
    assertEquals(await page.locator("#count").innerText(), "2");
  });

  await t.step("a double click removes one item", async () => {
    await third.locator("#item").fill("Stay");
    await third.keyboard.press("Enter");
    await button(third, "Remove Count the votes").hover();
    await button(third, "Remove Stay").waitFor();
    await third.mouse.down();
    await third.mouse.up();
    await button(third, "Remove Count the votes").waitFor({ state: "detached" });
    await button(third, "Remove Stay").dispatchEvent("click", { detail: 2 });
    await third.locator("#item").fill("Count the votes");
    await third.locator("#item").press("Enter");
    await button(third, "Remove Count the votes").waitFor();
    assertEquals(await third.locator("#items span").count(), 3);
  });

  await t.step("shows the lock's holder and its waiter", async () => {
    await button(page, "Wait for it").click();
    await third.getByText("Next is member a. Close this tab to pass it on.").waitFor();
    await check(page, "waiting");
    await third.evaluate("document.activeElement.blur()");
    await check(third, "holding");
    await picture(third, "tabs");
  });

  await t.step("stops claiming the lock when its worker falls silent", async () => {
    await third.evaluate(`Object.defineProperty(MessageEvent.prototype, "data", {
      configurable: true,
      get: ((read) => function () {
        if (!(this.target instanceof Worker) || globalThis.isAwake) return read.call(this);
        return globalThis.lastState ??= read.call(this);
      })(Object.getOwnPropertyDescriptor(MessageEvent.prototype, "data").get),
    }) && null`);
    await third.getByText("Possibly lost").waitFor();
    await third.evaluate("globalThis.isAwake = true");
    await third.getByText("Held by this tab").waitFor();
  });

  await t.step("a spare tab refuses input", async () => {
    const spare = await openTab();
    await spare.getByText("All three members are taken").waitFor();
    assertEquals(await button(spare, "Add one").isDisabled(), true);
    await check(spare, "spare");
    await spare.close();
  });

  await t.step("reports a lost lock", async () => {
    await third.close();
    await page.getByText("Held by this tab").waitFor();
    await second.close();
    await page.getByText("This tab lost the lock").waitFor();
    await check(page, "lost_lock");
    await button(page, "Wait for it").click();
    await button(page, "Stop waiting").waitFor();
    assertEquals(await page.locator("#holder").innerText(), "Not held");
    await button(page, "Stop waiting").click();
  });

  await t.step(
    "the list reports its own waiting items, which count towards its limit",
    async () => {
      // One task submits them all, as tabs do that have not seen each other's items.
      await page.locator("#item").evaluate((field) => {
        for (const text of ["Tea", "Rice", "Salt"]) {
          field.value = text;
          field.form.requestSubmit();
        }
      });
      await page.locator("#list-pending").getByText("3 writes wait for a majority").waitFor();
      assertEquals(await page.locator("#pending").innerText(), "");
      assertEquals(await button(page, "Add item").isDisabled(), true);
      await check(page, "waiting_items");
      const helper = await openTab("/tabs/?member=c");
      await page.locator("#list-pending span").waitFor({ state: "detached" });
      await until(async () => await page.locator("#items span").count() >= 5);
      assertEquals(await page.locator("#items span").count(), 5);
      await helper.close();
    },
  );

  await t.step("a member that has lost its storage stops, and says why", async () => {
    await page.evaluate(`new Promise((deleted) =>
      indexedDB.deleteDatabase("member-b").onsuccess = () => deleted())`);
    const emptied = await openTab("/tabs/?member=b");
    await emptied.getByText("This tab's member has stopped").waitFor();
    assertStringIncludes(await emptied.locator("#error").innerText(), "storage");
    await check(emptied, "stopped");
    await button(emptied, "Reset the demo").click();
    await until(async () => await page.locator("#count").innerText() === "0");
  });

  await t.step("stops at once when the site's data is cleared", async () => {
    await chromium.clearData(url);
    await page.getByText("This member has lost its storage").waitFor();
  });
  assertEquals(problems, []);
});
