import { freePorts } from "./free_ports.ts";
import { until } from "./until.ts";
import { programPath } from "./programs.ts";

/** WebKitGTK with one tab, on a virtual display, driven over WebDriver. */
export class WebKit implements AsyncDisposable {
  readonly #session: string;
  readonly #resources: AsyncDisposableStack;

  private constructor(session: string, resources: AsyncDisposableStack) {
    this.#session = session;
    this.#resources = resources;
  }

  static async start(): Promise<WebKit> {
    await using resources = new AsyncDisposableStack();
    const home = await Deno.makeTempDir({ prefix: "kvorum-webkit-" });
    resources.defer(() => Deno.remove(home, { recursive: true }));
    // Xvfb picks a free display and prints its number.
    const screen = resources.use(
      new Deno.Command(programPath("xvfb"), {
        args: ["-displayfd", "1", "-nolisten", "tcp", "-screen", "0", "1366x768x24"],
        stdout: "piped",
        stderr: "null",
      }).spawn(),
    );
    const output = screen.stdout.getReader();
    resources.defer(() => output.cancel());
    const display = new TextDecoder().decode((await output.read()).value).trim();
    const [port] = freePorts(1);
    resources.use(
      new Deno.Command(programPath("webkit"), {
        args: [`--port=${port}`],
        // A test page is local, so no proxy applies.
        clearEnv: true,
        env: {
          DISPLAY: `:${display}`,
          HOME: home,
          LC_ALL: "en_US.UTF-8",
          PATH: "/usr/bin:/bin",
          WEBKIT_DISABLE_COMPOSITING_MODE: "1",
        },
        stdout: "null",
        stderr: "null",
      }).spawn(),
    );
    const base = `http://127.0.0.1:${port}`;
    await until(() => command("GET", `${base}/status`).then(() => true, () => false));
    const { sessionId } = await command<{ sessionId: string }>("POST", `${base}/session`, {
      capabilities: { alwaysMatch: { timeouts: { script: 60_000 } } },
    });
    const session = `${base}/session/${sessionId}`;
    resources.defer(() => command("DELETE", session));
    return new WebKit(session, resources.move());
  }

  /** Loads `url` in the tab, and waits until its scripts have run. */
  async open(url: string): Promise<this> {
    // The driver responds when any load of the tab ends, which may be that of a new tab's blank
    // page.
    const previous = await this.#loadedUrl();
    await command("POST", `${this.#session}/url`, { url });
    await until(async () => previous === new URL(url).href || await this.#loadedUrl() !== previous);
    return this;
  }

  /** Waits until the tab's current document is complete, and returns its URL. */
  async #loadedUrl(): Promise<string> {
    const body = { script: 'return document.readyState === "complete" && location.href', args: [] };
    let url: unknown;
    await until(async () => {
      // The script fails if its document is replaced meanwhile.
      url = await command("POST", `${this.#session}/execute/sync`, body).catch(() => null);
      return typeof url === "string";
    });
    return url as string;
  }

  /** Loads `url` in a new window, which later calls then use. */
  async openTab(url: string): Promise<this> {
    const body = { type: "window" };
    const window = await command<{ handle: string }>("POST", `${this.#session}/window/new`, body);
    await command("POST", `${this.#session}/window`, { handle: window.handle });
    return await this.open(url);
  }

  /** Loads `url` in a new window. Each call of the result makes that the current one. */
  async openWindow(url: string): Promise<Pick<WebKit, "evaluate"> & { close(): Promise<void> }> {
    await this.openTab(url);
    const handle = await command<string>("GET", `${this.#session}/window`);
    return {
      evaluate: async (expression) => {
        await command("POST", `${this.#session}/window`, { handle });
        return await this.evaluate(expression);
      },
      close: async () => {
        await command("POST", `${this.#session}/window`, { handle });
        const [remaining] = await command<string[]>("DELETE", `${this.#session}/window`);
        // The driver opens a new window only from one that exists.
        await command("POST", `${this.#session}/window`, { handle: remaining });
      },
    };
  }

  /** The JSON value of an expression, or of the promise that it returns. */
  async evaluate<T>(expression: string): Promise<T> {
    const script = `const done = arguments[0];
      (async () => JSON.stringify(await (${expression})) ?? "null")()
        .then((json) => done({ json }), (error) => done({ thrown: String(error) }));`;
    const { json, thrown } = await command<{ json: string; thrown?: string }>(
      "POST",
      `${this.#session}/execute/async`,
      { script, args: [] },
    );
    if (thrown !== undefined) throw new Error(thrown);
    return JSON.parse(json);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

async function command<T = void>(method: string, url: string, body?: object): Promise<T> {
  const response = await fetch(url, { method, body: body ? JSON.stringify(body) : null });
  const { value } = await response.json();
  if (!response.ok) throw new Error(`${method} ${url}: ${value.error}: ${value.message}`);
  return value;
}
