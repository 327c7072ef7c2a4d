import type { Browser, CDPSession, Page } from "./packages/playwright_core.ts";
import { programPath } from "./programs.ts";

const ARGUMENTS = [
  "--headless",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-extensions",
  "--disable-component-extensions-with-background-pages",
  // The address bar's popups and the spare renderer take two fifths of the CPU time of a start.
  "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup," +
  "PreloadTopChromeWebUI,SpareRendererForSitePerProcess,OptimizationHints",
  "--no-proxy-server",
  "--password-store=basic",
  "--remote-debugging-port=0",
  // Chromium refuses to start as root with its sandbox on.
  ...(Deno.uid() === 0 ? ["--no-sandbox"] : []),
];

const STARTS_MAX = 3;
/**
 * As long as `until()` waits. A step can take half of Playwright's default, 30 s, on a busy
 * machine.
 */
const ACTION_TIMEOUT_MS = 60_000;

/** The library's warnings in all pages, until a test takes them. */
export const pageWarnings: string[] = [];

interface Started {
  readonly process: Deno.ChildProcess;
  /** Resolves when stderr closes. The helper processes inherit it, so they have all exited then. */
  readonly allExited: Promise<void>;
  readonly browser: Browser;
}

/** The installed Chromium, headless, with its own profile directory and one page. */
export class ChromiumPage implements AsyncDisposable {
  readonly page: Page;
  readonly #process: Deno.ChildProcess;
  readonly #allExited: Promise<void>;
  readonly #browser: Browser;
  #session: CDPSession | null = null;

  private constructor({ process, allExited, browser }: Started, page: Page) {
    this.#process = process;
    this.#allExited = allExited;
    this.#browser = browser;
    this.page = page;
  }

  /** Starts Chromium on `profile` with additional `flags`, and opens `url`. */
  static async open(
    profile: string,
    url: string,
    flags: readonly string[] = [],
  ): Promise<ChromiumPage> {
    const started = await startBrowser(profile, flags);
    const [context] = started.browser.contexts();
    context.setDefaultTimeout(ACTION_TIMEOUT_MS);
    context.on("console", (message) => {
      const text = message.text();
      if (message.type() === "warning" && text.startsWith("kvorum: ")) pageWarnings.push(text);
    });
    const page = await context.newPage();
    await page.goto(url);
    return new ChromiumPage(started, page);
  }

  /** Limits the storage of the origin of `url` to `quotaSize` bytes. */
  async setQuota(url: string, quotaSize: number): Promise<void> {
    // The override lasts only as long as the CDP session that set it.
    this.#session ??= await this.page.context().newCDPSession(this.page);
    const { origin } = new URL(url);
    await this.#session.send("Storage.overrideQuotaForOrigin", { origin, quotaSize });
  }

  /** Clears all storage of the origin of `url`, as a user can at any time. */
  async clearData(url: string): Promise<void> {
    const session = await this.page.context().newCDPSession(this.page);
    const { origin } = new URL(url);
    await session.send("Storage.clearDataForOrigin", { origin, storageTypes: "all" });
    await session.detach();
  }

  /**
   * The ID of the process that runs a page and its workers. SIGSTOP on it freezes the page at an
   * arbitrary point, as a phone does.
   */
  async processOf(page: Page): Promise<number> {
    // A trace records the process of each performance mark.
    const session = await this.#browser.newBrowserCDPSession();
    const events: Record<string, unknown>[] = [];
    session.on("Tracing.dataCollected", ({ value }) => events.push(...value));
    const complete = new Promise((resolve) => session.once("Tracing.tracingComplete", resolve));
    const traceConfig = { includedCategories: ["blink.user_timing"] };
    await session.send("Tracing.start", { traceConfig });
    await page.evaluate(`void performance.mark("this page")`);
    await session.send("Tracing.end");
    await complete;
    await session.detach();
    const mark = events.find(({ name }) => name === "this page");
    if (mark === undefined) throw new Error("The trace does not contain the page's mark");
    return Number(mark.pid);
  }

  /** Shuts the browser down cleanly. */
  async close(): Promise<void> {
    const session = await this.#browser.newBrowserCDPSession();
    await session.send("Browser.close");
    // Its helpers hold standard error open, and on a busy machine they outlast it.
    await Promise.all([this.#process.status, this.#allExited]);
    await this.#browser.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Kills the browser with SIGKILL, and waits for its helpers, which also write to the profile. */
  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await Promise.all([this.#process.status, this.#allExited]);
    await this.#browser.close();
  }
}

/**
 * Opens `url` in a Chromium that no driver is attached to, since a driver turns prerendering off.
 */
export function openUndriven(profile: string, url: string): AsyncDisposable {
  const process = new Deno.Command(programPath("chromium"), {
    args: [...ARGUMENTS, `--user-data-dir=${profile}`, url],
    stdout: "null",
    stderr: "piped",
  }).spawn();
  const allExited = process.stderr.pipeTo(new WritableStream());
  return {
    async [Symbol.asyncDispose]() {
      await Promise.all([end(process), allExited]);
    },
  };
}

/**
 * Sets whether a tab stays visible behind another. Playwright turns that on for every tab, and only
 * its own session can turn it off, for which it has no public call.
 */
export async function keepVisible(page: Page, enabled: boolean): Promise<void> {
  const { _mainFrameSession: frame } = Object(page)._connection.toImpl(page).delegate;
  await frame._client.send("Emulation.setFocusEmulationEnabled", { enabled });
}

/** Starts Chromium. Retries, because on a busy machine it can exit before the first connection. */
async function startBrowser(
  profile: string,
  flags: readonly string[],
): Promise<Started> {
  // Loading it takes over a second, and many processes import this file without starting a browser.
  const { chromium: playwright } = await import("./packages/playwright_core.ts");
  for (let start = 1;; start++) {
    const process = new Deno.Command(programPath("chromium"), {
      args: [...ARGUMENTS, ...flags, `--user-data-dir=${profile}`, "about:blank"],
      // Under the "C" locale `navigator.language` is not a valid language tag, which breaks `Intl`.
      env: { LC_ALL: "en_US.UTF-8" },
      stdout: "null",
      stderr: "piped",
    }).spawn();
    const [head, rest] = process.stderr.tee();
    // Keep draining the pipe, or Chromium blocks on it.
    const allExited = rest.pipeTo(new WritableStream()).catch((error) => reportError(error));
    try {
      // Playwright would delete a folder of its own in the background, which can outlast a test.
      const options = { artifactsDir: profile };
      const browser = await playwright.connectOverCDP(await debuggingUrl(head), options);
      return { process, allExited, browser };
    } catch (error) {
      if (start === STARTS_MAX) throw error;
      await end(process);
    }
  }
}

async function end(process: Deno.ChildProcess): Promise<void> {
  try {
    process.kill("SIGKILL");
  } catch (error) {
    // The process has already exited.
    if (!(error instanceof TypeError)) throw error;
  }
  await process.status;
}

/** Reads the DevTools URL that Chromium prints on stderr. */
async function debuggingUrl(stderr: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<string> {
  let text = "";
  for await (const piece of stderr.pipeThrough(new TextDecoderStream())) {
    text += piece;
    const found = /DevTools listening on (ws:\S+)/.exec(text);
    if (found !== null) return found[1];
  }
  throw new Error(`Chromium did not start: ${text}`);
}
