/** What the playground in Chromium says about failed writes and about its waits. */
import { assert, assertEquals } from "@std/assert";
import { DemoSite } from "../dashboard/demo_site.ts";
import { openWithSlowAnimations, PHONE, picture } from "../dashboard/page_checks.ts";
import { ChromiumPage, pageWarnings } from "../support/chromium.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import "../support/no_warnings.ts";

/** Enough rows to make the table of keys taller than a phone's screen. */
const ROW_COUNT = 24;

Deno.test("The playground explains its failures and waits", {
  ignore: lacks("chromium"),
}, async (t) => {
  await using site = await DemoSite.open();
  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  await page.setViewportSize({ width: 1280, height: 800 });
  await openWithSlowAnimations(page, site.url);
  const button = (name) => page.getByRole("button", { name, exact: true });
  const member = (name) => page.locator(".stage").getByRole("button", { name });
  const form = page.locator(".writes");
  /** Submits all writes in one task, so that none ends before the next one starts. */
  const write = (...writes) =>
    form.locator("form").evaluate((element, writes) => {
      for (const { key, through } of writes) {
        element.elements.key.value = key;
        element.elements.member.value = through;
        element.requestSubmit();
      }
    }, writes);

  await t.step("after a reload, the tour says which lease it waits for", async () => {
    await page.getByText("Its lock is held").waitFor();
    await page.reload();
    await page.getByText("the previous holder's lease expires within 15 s").waitFor();
  });

  await t.step("the tour does not say that a lock survived before it was held", async () => {
    // The panel shows the leader until the user chooses a member.
    await button("Kill").click();
    await member(/stopped/).waitFor();
    await member(/leader/).waitFor();
    assert(await button("Start").isVisible(), "the panel stays on the killed member");
    await until(async () => {
      const lesson = await page.locator(".lesson").innerText();
      assert(!(lesson.includes("awaited") && lesson.includes("kept its lock")), lesson);
      return /Its lock is (still )?held/.test(lesson);
    });
    await button("Start all").click();
    await member(/stopped/).waitFor({ state: "detached" });
    await button(/^(Skip|Next)$/).click();
  });

  const isFocused = (locator) => locator.evaluate((element) => element.matches(":focus"));

  await t.step("the focus stays near a control that is disabled", async () => {
    await button("Isolate").press("Enter");
    await page.getByRole("button", { name: "Heal all links", disabled: false }).press("Enter");
    await until(() => isFocused(page.locator(".network .actions")));
  });

  await t.step("a write through a killed member blames that member", async () => {
    await member(/^a /).click();
    await button("Kill").click();
    await member(/^a stopped/).waitFor();
    await write({ key: "lost", through: "a" });
    await form.getByText("lost was not written: a is not running").waitFor();
    await button("Start").click();
    await member(/^a (follower|leader)/).waitFor();
  });

  await t.step("the table shows any key, and keeps the focus after an edit", async () => {
    await write({ key: "__x", through: "b" });
    await page.locator(".feed li").getByText("__x = hello").waitFor();
    await button("__x at b: hello").press("Enter");
    await page.getByRole("textbox", { name: "__x at b" }).fill("a value that is too long to fit");
    await page.keyboard.press("Enter");
    await until(() => isFocused(button(/^__x at b: a value/)));
  });

  await t.step("a late failure names its key, and leaves a later success in place", async () => {
    const keys = Array.from({ length: ROW_COUNT }, (_, i) => `row${i + 10}`);
    await write(...keys.map((key) => ({ key, through: "b" })));
    await until(async () => await button(/^row\d+ at a: hello/).count() === ROW_COUNT);
    for (const cut of await page.getByRole("radio", { name: "cut" }).all()) await cut.click();
    await member(/^[b-e] leader/).waitFor();
    await write({ key: "early", through: "a" }, { key: "later", through: "b" });
    await form.getByText(/^Earlier write: .*early/).waitFor();
    await form.getByText(/^Committed later/).waitFor();
  });

  await t.step("a failed edit is reported in view, at either end of the table", async () => {
    await page.setViewportSize(PHONE);
    await button("row10 at a: hello").click();
    await page.getByRole("textbox", { name: "row10 at a" }).fill("moin");
    await page.keyboard.press("Enter");
    const failure = page.locator(".keys .failed", { hasText: "row10" });
    await failure.waitFor();
    for (const row of await button(/^row(10|33) at a/).all()) {
      await row.evaluate((element) => element.scrollIntoView({ block: "center" }));
      const isInView = await failure.evaluate((element) => {
        const { x, y, height } = element.getBoundingClientRect();
        return element.ownerDocument.elementFromPoint(x + 5, y + height / 2) === element;
      });
      assert(isInView, await row.getAttribute("aria-label"));
    }
  });

  await t.step("the table fits a phone, and says that it omits keys", async () => {
    await write(...Array.from({ length: 20 }, (_, i) => ({ key: `z${i}`, through: "b" })));
    await page.getByText(/^The table shows the first 40 of 4\d keys/).waitFor();
    for (const screen of [{ width: 1280, height: 800 }, PHONE]) {
      await page.setViewportSize(screen);
      const { x, width } = await button(/^__x at e/).boundingBox();
      assert(x + width <= screen.width, `The last member ends at ${x + width} px`);
      await picture(page, `playground_keys_${screen.width}`, true);
    }
  });

  await t.step("the replay keeps the focus, and refuses a seed that is too long", async () => {
    await page.goto(`${site.url}replay.html`);
    const seed = page.getByLabel("Seed", { exact: true });
    await seed.fill("7");
    for (const name of ["Run", "Random seed"]) {
      await button(name).press("Enter");
      await page.getByRole("heading", { name: `Seed ${page.url().split("#")[1]}` }).waitFor();
      assert(await isFocused(button(name)), name);
    }
    const url = page.url();
    await seed.fill("12345678901234567890");
    await button("Run").click();
    assert(await seed.evaluate((field) => field.validity.rangeOverflow));
    assertEquals(page.url(), url);
  });
  // A member rightly reports a partition that lasts for some seconds.
  const isPartition = (text) => text.includes("No leader is known. This member cannot connect");
  pageWarnings.push(...pageWarnings.splice(0).filter((text) => !isPartition(text)));
});
