import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { until } from "../support/until.ts";
import { ChromiumPage, pageWarnings } from "../support/chromium.ts";
import { DemoSite } from "../dashboard/demo_site.ts";
import {
  axeViolations,
  isTooWide,
  openWithSlowAnimations,
  picture,
} from "../dashboard/page_checks.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { lacks } from "../support/programs.ts";
import "../support/no_warnings.ts";

const ignore = lacks("chromium");

/** A 1366×768 screen, less the browser's toolbars. */
const LAPTOP = { width: 1366, height: 680 };

Deno.test("The playground page teaches Raft and is accessible", { ignore }, async (t) => {
  await using site = await DemoSite.open();
  await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
  const { page } = chromium;
  const problems: string[] = [];
  page.on("pageerror", ({ message }) => problems.push(message));
  const press = (name: string | RegExp) => page.getByRole("button", { name }).first().click();
  const member = (name: RegExp) => page.locator(".stage").getByRole("button", { name });
  // A deposed leader is shown beside the new one until it learns of the new term.
  const leader = member(/leader/).first();
  const heading = () => page.locator(".lesson h2").textContent();
  await page.setViewportSize(LAPTOP);
  await openWithSlowAnimations(page, site.url);
  /** The labels of the picture and the controls that extend below the window. */
  const cutOff = () =>
    page.evaluate(`[...document.querySelectorAll(".stage, .side section")]
      .filter((part) => part.getBoundingClientRect().bottom + scrollY > innerHeight)
      .map((part) => part.className)`);
  const code = () => page.locator(".code-panel pre").last().innerText();

  await t.step("opens with a lock that survives the leader", async () => {
    const application = page.locator(".application");
    await page.getByRole("button", { name: "Kill the leader", disabled: false }).waitFor();
    assertStringIncludes(await application.innerText(), "Its lock is held");
    const [token] = /token \d+/.exec(await application.innerText())!;
    assertStringIncludes(await code(), 'lock(client, "billing"');
    assertStringIncludes(await page.locator(".task").innerText(), "in this page");
    await page.setViewportSize({ width: 360, height: 740 });
    const kill = await page.getByRole("button", { name: "Kill the leader" }).boundingBox();
    await picture(page, "playground_phone_opening");
    assert(kill.y + kill.height <= 740, "a phone shows the button without scrolling");
    await page.setViewportSize(LAPTOP);
    await press("Kill the leader");
    await application.getByText("still held").waitFor();
    assertStringIncludes(await application.innerText(), `still held, with fencing ${token}`);
    await member(/stopped/).waitFor();
    assertEquals(await cutOff(), []);
    assertEquals(await page.locator(".feed li", { hasText: /__|billing/ }).count(), 0);
    await picture(page, "playground_opening");
  });

  const readOffline = async () => {
    await page.locator(".code-panel").getByText("ReadReplica.open").waitFor();
    await press("Cut it off");
    await page.getByRole("img", { name: "The replica is cut off from the cluster" }).waitFor();
    await press("Change the key");
    await page.getByText("Cluster visits = 1").waitFor();
    await page.getByText("Replica visits = 0, read offline").waitFor();
    await picture(page, "playground_replica", true);
    assertEquals(await cutOff(), []);
    await press("Reconnect");
    await page.getByText("Replica visits = 1, live").waitFor();
  };

  await t.step("leads through all lessons, on one laptop screen", async () => {
    await press("Next");
    await press("Next");
    for (let last = await heading(); last !== "Tour complete"; last = await heading()) {
      if (last === "Read offline") await readOffline();
      else await press("Do it for me");
      await page.locator(".lesson .task.done").waitFor();
      await until(() => page.evaluate(`document.activeElement.closest(".lesson") !== null`));
      assertEquals(await cutOff(), []);
      if (last === "Partition the network") await picture(page, "playground");
      await press("Next");
    }
    const guide = page.getByRole("link", { name: "Read the guide" });
    assertEquals(await guide.getAttribute("href"), "guide.html");
  });

  await t.step("edits a key through any member and reports the commit", async () => {
    await press("greeting at b: hello");
    await page.getByRole("textbox", { name: "greeting at b" }).fill("moin");
    await page.keyboard.press("Enter");
    await page.locator(".keys").getByText(/^Committed greeting at revision/).waitFor();
    assertStringIncludes(await code(), 'client.put("greeting", "moin")');
    for (const name of "abcde") {
      await page.getByRole("button", { name: `greeting at ${name}: moin` }).waitFor();
    }
    await page.locator(".feed li").getByText("greeting = moin").waitFor();
  });

  await t.step("cuts the links that a line crosses, and a minority cannot write", async () => {
    const canvas = page.locator(".stage canvas");
    await canvas.scrollIntoViewIfNeeded();
    const { x, y, width, height } = (await canvas.boundingBox())!;
    await page.mouse.move(x + 1, y + 0.22 * height);
    await page.mouse.down();
    await page.mouse.move(x + width - 1, y + 0.22 * height, { steps: 5 });
    await page.mouse.up();
    await member(/^a /).click();
    await until(async () =>
      await page.getByRole("radio", { name: "cut", checked: true }).count() === 4
    );
    await page.getByRole("combobox").selectOption("a");
    await page.getByRole("button", { name: "Write" }).click();
    await page.locator(".news.failed", { hasText: "greeting" }).waitFor();
    await press("Heal all links");
    await until(async () =>
      await page.locator(".link :checked").count() === 4 &&
      await page.getByRole("radio", { name: "good", checked: true }).count() === 4
    );
  });

  await t.step("kills, starts and freezes by keyboard", async () => {
    await member(/^c /).focus();
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Kill" }).focus();
    await page.keyboard.press("Enter");
    await member(/^c stopped/).waitFor();
    await page.getByRole("button", { name: "Start", exact: true }).press("Enter");
    // If c was the leader, it may win the election that its kill has caused.
    await member(/^c (follower|leader)/).waitFor();
    await page.getByRole("button", { name: /^Freeze/ }).press("Enter");
    await member(/^c paused/).waitFor();
  });

  await t.step("transfers leadership to the chosen member", async () => {
    // After the freeze, the chosen member may win an election before the button is pressed.
    const lead = page.getByRole("button", { name: "Make leader" });
    await until(async () => {
      const heir = await member(/follower/).first().locator(".name").textContent();
      await member(new RegExp(`^${heir} `)).click();
      const [pressed] = await Promise.allSettled([lead.click({ timeout: 5_000 })]);
      if (pressed.status === "rejected") return false;
      const leads = member(new RegExp(`^${heir} leader`)).waitFor({ timeout: 10_000 });
      if ((await Promise.allSettled([leads]))[0].status === "rejected") return false;
      assertStringIncludes(await code(), `name === "${heir}"`);
      return true;
    });
  });

  await t.step("seeks back on the timeline and returns to live", async () => {
    const slider = page.getByRole("slider", { name: "Time" });
    await slider.press("Home");
    await member(/^a (starting|follower term 0)/).waitFor();
    await page.getByText("Viewing history.").waitFor();
    await press("Live");
    await leader.waitFor();
  });

  await t.step("runs two lock clients alongside a write load", async () => {
    await press("Start clients");
    await press("50/s");
    // The next holder can hear of a release before the client that released the lock.
    await page.locator(".rivals li.holds").first().waitFor();
    await page.getByText(/\d+ writes per second/).waitFor();
    await press("None");
    await press("Stop clients");
  });

  await t.step("resets to an empty cluster", async () => {
    await press("Reset");
    await page.getByText(/held, with fencing token 2$/).waitFor();
    await page.getByRole("button", { name: "Write" }).click();
    await page.getByRole("button", { name: "greeting at e: hello" }).waitFor();
  });

  await t.step("is accessible in both colour schemes and fits a phone", async () => {
    assertEquals(await axeViolations(page), []);
    await page.emulateMedia({ colorScheme: "dark", reducedMotion: "reduce" });
    assertEquals(await axeViolations(page), []);
    await page.setViewportSize({ width: 360, height: 740 });
    assert(!await isTooWide(page));
    assert(await page.locator("body > header p").isVisible());
    for (const name of ["Write", "Kill", "Heal all links", "Start clients"]) {
      const button = page.getByRole("button", { name, exact: true });
      await button.evaluate((element) => element.scrollIntoView());
      const [stage, control] = [
        await page.locator(".stage").boundingBox(),
        await button.boundingBox(),
      ];
      assert(stage!.y >= 0 && stage!.y + stage!.height <= control!.y && control!.y < 740, name);
    }
    await picture(page, "playground_phone");
    await page.setViewportSize({ width: 1280, height: 960 });
  });

  await t.step("links to the guide, and to no real cluster", async () => {
    const targets = await page.evaluate(`[...document.links].map((a) => a.getAttribute("href"))`);
    assertEquals(new Set(targets), new Set(["index.html", "replay.html", "guide.html"]));
    await page.getByRole("link", { name: "Guide", exact: true }).click();
    await page.locator("pre", { hasText: "task docs" }).waitFor();
    assertEquals(await axeViolations(page), []);
    await picture(page, "guide");
  });

  await t.step("replays runs of the simulator", async () => {
    await page.getByRole("link", { name: "Replay" }).click();
    await page.getByText(/^All checks passed/).waitFor();
    const lastCommand = await page.locator("code").textContent();
    const story = page.getByRole("button", { name: "Leader in a minority" });
    const shownAtOnce = await story.evaluate(async (button) => {
      button.click();
      await new Promise((resolve) => setTimeout(resolve));
      return button.closest("section").textContent;
    });
    assert(!shownAtOnce.includes(lastCommand), "the last run's verdict goes with its title");
    await page.getByText(/^All checks passed/).waitFor();
    const [, seed] = /replay\.html#(\d+)$/.exec(page.url())!;
    assertStringIncludes(await page.locator("code").textContent() ?? "", `--seed ${seed}`);
    await press("4×");
    await leader.waitFor();
    // The story's first partition spares the leader, so the picture shows the later election.
    const slider = page.getByRole("slider");
    const share = await page.getByTitle(/leads term 2$/).first()
      .evaluate(({ style }) => parseFloat(style.left) / 100);
    const { min, max, step } = await slider.evaluate(({ min, max, step }) => ({ min, max, step }));
    const stepCount = Math.ceil(share * (max - min) / step);
    await slider.fill(`${Number(min) + stepCount * step}`);
    await member(/leader/).filter({ hasText: "term 2" }).waitFor();
    await picture(page, "replay");
    assertEquals(await axeViolations(page), []);
    await page.setViewportSize({ width: 360, height: 740 });
    assert(!await isTooWide(page));
    await picture(page, "replay_phone");
  });
  assertEquals(problems, []);
  // A member rightly reports a partition that lasts for some seconds, as on a slow machine.
  const isPartition = (text) => text.includes("No leader is known. This member cannot connect");
  pageWarnings.push(...pageWarnings.splice(0).filter((text) => !isPartition(text)));
});
