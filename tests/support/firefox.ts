import { assert } from "@std/assert";
import { programPath } from "./programs.ts";

const COMMAND_TIMEOUT_MS = 60_000;

/** Turns off services and animations that no test needs. They take 30% of the CPU time. */
const QUIET_START = {
  "app.normandy.enabled": false,
  "browser.aboutwelcome.enabled": false,
  "browser.ml.enable": false,
  "browser.newtab.preload": false,
  "browser.newtabpage.enabled": false,
  "browser.region.network.url": "",
  "browser.startup.homepage_override.mstone": "ignore",
  "browser.startup.page": 0,
  "browser.translations.enable": false,
  "browser.urlbar.quicksuggest.enabled": false,
  "dom.ipc.processPrelaunch.enabled": false,
  "extensions.formautofill.addresses.supported": "off",
  "extensions.formautofill.creditCards.supported": "off",
  "extensions.pictureinpicture.enable_picture_in_picture_overrides": false,
  "extensions.webcompat.enable_interventions": false,
  "extensions.webcompat.enable_shims": false,
  "messaging-system.rsexperimentloader.enabled": false,
  "toolkit.telemetry.enabled": false,
  "ui.prefersReducedMotion": 1,
};

/** WebDriver's codes for the keys that type no character. */
const KEY_CODES = { Enter: "\uE007", Escape: "\uE00C", ArrowLeft: "\uE012" };

type Settle = (response: { readonly result?: unknown; readonly message?: string }) => void;

/** A headless Firefox with a fresh profile, driven over its built-in WebDriver BiDi server. */
export class Firefox implements AsyncDisposable {
  readonly #allExited: Promise<unknown>;
  readonly #profile: string;
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, Settle>();
  #id = 0;

  private constructor(allExited: Promise<unknown>, profile: string, socket: WebSocket) {
    this.#allExited = allExited;
    this.#profile = profile;
    this.#socket = socket;
    socket.onmessage = ({ data }) => {
      const { id, ...response } = JSON.parse(data);
      this.#waiting.get(id)?.(response);
      this.#waiting.delete(id);
    };
  }

  /** Starts the installed Firefox with the given `about:config` preferences. */
  static async start(preferences: Record<string, string | number> = {}): Promise<Firefox> {
    const profile = await Deno.makeTempDir();
    const lines = Object.entries({ ...QUIET_START, ...preferences }).map((pair) => {
      return `user_pref(${pair.map((text) => JSON.stringify(text)).join()});`;
    });
    await Deno.writeTextFile(`${profile}/user.js`, lines.join("\n"));
    const process = new Deno.Command(programPath("firefox"), {
      args: ["--headless", "--no-remote", "--profile", profile, "--remote-debugging-port=0"],
      env: { HOME: profile, MOZ_CRASHREPORTER_DISABLE: "1" },
      stdout: "null",
      stderr: "piped",
    }).spawn();
    const [head, rest] = process.stderr.tee();
    // Keep draining the pipe, or Firefox blocks on it. It closes when the last helper has exited.
    const allExited = Promise.all([process.status, rest.pipeTo(new WritableStream())]);
    const socket = new WebSocket(`${await bidiUrl(head)}/session`);
    await new Promise((resolve, reject) => {
      socket.onopen = resolve;
      socket.onerror = reject;
    });
    const firefox = new Firefox(allExited, profile, socket);
    await firefox.#command("session.new", { capabilities: {} });
    return firefox;
  }

  /** Opens a tab on `url`. */
  async open(url: string): Promise<FirefoxTab> {
    const { context } = await this.#command<{ context: string }>("browsingContext.create", {
      type: "tab",
    });
    await this.#command("browsingContext.navigate", { context, url, wait: "complete" });
    return new FirefoxTab(context, (method, params) => this.#command(method, params));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#socket.onclose = resolve);
    await this.#command("browser.close", {});
    await Promise.all([closed, this.#allExited]);
    await Deno.remove(this.#profile, { recursive: true });
  }

  #command<T>(method: string, params: object): Promise<T> {
    const id = ++this.#id;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`No response to ${method}`)),
        COMMAND_TIMEOUT_MS,
      );
      this.#waiting.set(id, ({ result, message }) => {
        clearTimeout(timer);
        if (message === undefined) resolve(result as T);
        else reject(new Error(`${method}: ${message}`));
      });
      this.#socket.send(JSON.stringify({ id, method, params }));
    });
  }
}

/** A tab of a {@linkcode Firefox}. */
class FirefoxTab {
  readonly #context: string;
  readonly #command: <T>(method: string, params: object) => Promise<T>;

  constructor(context: string, command: <T>(method: string, params: object) => Promise<T>) {
    this.#context = context;
    this.#command = command;
  }

  /** The JSON value of an expression, or of the promise that it returns. */
  async evaluate<T>(expression: string): Promise<T> {
    const { result, exceptionDetails } = await this.#command<Evaluated>("script.evaluate", {
      expression: `(async () => JSON.stringify(await (${expression})) ?? "null")()`,
      target: { context: this.#context },
      awaitPromise: true,
    });
    if (exceptionDetails !== undefined) throw new Error(exceptionDetails.text);
    assert(result !== undefined);
    return JSON.parse(result.value);
  }

  /** Real key presses, with the methods of Playwright's `keyboard`. */
  readonly keyboard = {
    type: (text: string) =>
      this.#perform(
        "key",
        [...text].flatMap((value) => [{ type: "keyDown", value }, { type: "keyUp", value }]),
      ),
    press: (key: keyof typeof KEY_CODES) => this.keyboard.type(KEY_CODES[key]),
  };

  /** Real clicks, with the method of Playwright's `mouse`. */
  readonly mouse = {
    click: (x: number, y: number) =>
      this.#perform("pointer", [
        { type: "pointerMove", x: Math.round(x), y: Math.round(y) },
        { type: "pointerDown", button: 0 },
        { type: "pointerUp", button: 0 },
      ]),
  };

  async #perform(type: string, actions: object[]): Promise<void> {
    const context = this.#context;
    await this.#command("input.performActions", {
      context,
      actions: [{ type, id: type, actions }],
    });
  }

  async bringToFront(): Promise<void> {
    await this.#command("browsingContext.activate", { context: this.#context });
  }

  async setViewportSize(viewport: { width: number; height: number }): Promise<void> {
    await this.#command("browsingContext.setViewport", { context: this.#context, viewport });
  }

  async close(): Promise<void> {
    await this.#command("browsingContext.close", { context: this.#context });
  }
}

interface Evaluated {
  readonly result?: { readonly value: string };
  readonly exceptionDetails?: { readonly text: string };
}

/** Reads the WebDriver BiDi URL that Firefox prints on stderr. */
async function bidiUrl(stderr: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<string> {
  let text = "";
  for await (const piece of stderr.pipeThrough(new TextDecoderStream())) {
    text += piece;
    const found = /WebDriver BiDi listening on (ws:\S+)/.exec(text);
    if (found !== null) return found[1];
  }
  throw new Error(`Firefox did not start: ${text}`);
}
