import { npmProgram } from "../runtimes/npm_program.ts";
import type { ChromiumPage } from "../support/chromium.ts";

/** The folder for screenshots, set by `deno task screenshots`. */
const PICTURES = Deno.env.get("KVORUM_SCREENSHOTS");

const DOCUMENTED = [
  "board",
  "dashboard",
  "databases",
  "jobs",
  "journal",
  "keys",
  "playground",
  "playground_phone",
  "replay",
  "tabs",
  "users",
];

/** The screen sizes at which the pages are checked. */
export const LAPTOP = { width: 1366, height: 768 };
export const PHONE = { width: 390, height: 844 };

type Page = ChromiumPage["page"];

const SLOW_FRAME_MS = 250;

/**
 * A script that slows animation loops to four frames per second. Without a GPU, the cluster's
 * picture otherwise keeps a core busy. A single frame, such as Preact and the editor request, is
 * not delayed.
 */
export const SLOW_ANIMATIONS = `{
  const { requestAnimationFrame: request, cancelAnimationFrame: cancel } = window;
  let isDrawing = false;
  window.requestAnimationFrame = (draw) => {
    const run = (nowMs) => {
      isDrawing = true;
      try {
        draw(nowMs);
      } finally {
        isDrawing = false;
      }
    };
    if (!isDrawing) return request(run);
    return -setTimeout(() => run(performance.now()), ${SLOW_FRAME_MS});
  };
  window.cancelAnimationFrame = (id) => id < 0 ? clearTimeout(-id) : cancel(id);
}`;

/** Opens `url` with slow animations. They also apply to later pages and tabs. */
export async function openWithSlowAnimations(page: Page, url: string): Promise<void> {
  await page.context().addInitScript(SLOW_ANIMATIONS);
  await page.goto(url);
}

/** The axe-core rules that the page violates, each with its first offending element. */
export async function axeViolations(page: Page): Promise<string[]> {
  // Evaluated directly, because the page's CSP forbids injected script elements.
  if (!await page.evaluate(`"axe" in globalThis`)) {
    await page.evaluate(
      await Deno.readTextFile(await npmProgram("axe-core", "4.14.2", "axe.min.js")),
    );
  }
  // All rules still run, but axe does not describe each element that passes them.
  return await page.evaluate(`axe.run({ resultTypes: ["violations"] }).then(({ violations }) =>
    violations.map(({ id, nodes }) => id + ": " + nodes[0].html))`);
}

/** Whether the page scrolls horizontally. */
export async function isTooWide(page: Page): Promise<boolean> {
  // Plots resize a few frames after the page.
  for (let frames = 0; frames < 10; frames++) {
    await page.evaluate("new Promise(requestAnimationFrame)");
  }
  return await page.evaluate("document.documentElement.scrollWidth > innerWidth");
}

/** Takes a screenshot of the viewport or of the full page, if screenshots are enabled. */
export async function picture(page: Page, name: string, fullPage = false): Promise<void> {
  // The documentation shows only some of them; another folder gets all, for review.
  if (PICTURES === undefined || PICTURES === "docs/images" && !DOCUMENTED.includes(name)) return;
  await page.bringToFront();
  await page.evaluate("scrollTo(0, 0)");
  // A slowed canvas draws its next frame before this timer fires.
  await page.evaluate(`new Promise((resolve) => setTimeout(resolve, ${SLOW_FRAME_MS}))`);
  await page.screenshot({ path: `${PICTURES}/${name}.png`, fullPage });
}
