/** The board's build, its server, and what a user does in its page. */
import { cpSync } from "node:fs";
import { run } from "../../tools/release/npm_package.ts";
import type { Tab } from "../host/browser/driven_page.ts";
import { node } from "../runtimes/runtimes.ts";
import { ROOT } from "../support/built_once.ts";
import { expectNoWarnings } from "../support/no_warnings.ts";
import { until } from "../support/until.ts";
import { webProject } from "./web_project.ts";

export const DEMO = `${ROOT}/demo/board`;
export const FIELD = 'document.getElementById("title")';
export const DRAFTS = 'Object.entries(localStorage).filter(([item]) => item.startsWith("drafts/"))';

/** Returns a project in which Vite has built the board from the packed package. */
export async function buildBoard(): Promise<string> {
  const project = await webProject(
    "@hono/deno",
    "@vitejs/plugin-react",
    "react-dom",
    "vite-plugin-pwa",
    "zod",
  );
  cpSync(DEMO, project, { recursive: true });
  await run(await node(), ["node_modules/vite/bin/vite.js", "build"], { cwd: project });
  return project;
}

/** Starts an instance of the server in `cwd`. Disposing of it kills the process. */
export async function startInstance(
  project: string,
  cwd: string,
  port: number,
): Promise<AsyncDisposableStack> {
  await using resources = new AsyncDisposableStack();
  const child = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--quiet", "--unstable-kv", `${project}/server.js`],
    env: { PORT: `${port}`, ROOT_PASSWORD: "long and secret" },
    cwd,
    stderr: "piped",
  }).spawn();
  const logged = expectNoWarnings(child.stderr);
  resources.defer(async () => {
    child.kill("SIGKILL");
    await Promise.all([child.status, logged]);
  });
  await until(() =>
    fetch(`http://127.0.0.1:${port}`).then((it) => it.text()).then(Boolean, () => false)
  );
  return resources.move();
}

/** An expression that replaces an input's text, so that React notices it. */
export const typeInto = (
  input: string,
  text: string,
): string => `(Reflect.set(HTMLInputElement.prototype, "value", "${text}", ${input}),
    ${input}.dispatchEvent(new Event("input", { bubbles: true })))`;

/** What a user does in a tab. `labelled` and `card` return an expression that finds an element. */
interface User<T> {
  readonly tab: T;
  waitFor(expression: string): Promise<void>;
  press(name: string, text?: string): Promise<void>;
  pressOn(title: string, name: string): Promise<void>;
  sees(text: RegExp): Promise<void>;
  seesColumns(expected: string): Promise<void>;
  labelled(label: string): string;
  card(title: string): string;
  reload(): Promise<void>;
}

export function userOf<T extends Tab>(tab: T): User<T> {
  /** Waits until an expression is truthy. A script fails while its page reloads. */
  const waitFor = (expression: string) =>
    until(() => tab.evaluate(`(async () => !!(${expression}))()`).catch(() => false))
      .catch(async (cause) => {
        throw new Error(`${expression}: ${await tab.evaluate("document.body.innerText")}`, {
          cause,
        });
      });
  const button = (name) =>
    `[...document.querySelectorAll("button")].find((it) => it.textContent === "${name}" && !it.disabled)`;
  const press = async (name: string, text?: string) => {
    await waitFor(button(name));
    if (text !== undefined) await tab.evaluate(typeInto(`${button(name)}.form.text`, text));
    await tab.evaluate(`${button(name)}.click()`);
  };
  const sees = (text: RegExp) => waitFor(`${text}.test(document.body.innerText)`);
  const labelled = (label: string) => `document.querySelector('[aria-label="${label}"]')`;
  const card = (title: string) =>
    `[...document.querySelectorAll("li")].find((it) => it.firstChild.textContent === "${title}")`;
  /** Focuses and presses the button of a card whose text is `name`. */
  const pressOn = async (title: string, name: string) => {
    const found = `[...${
      card(title)
    }.querySelectorAll("button")].find((it) => it.textContent === "${name}")`;
    await waitFor(found);
    await tab.evaluate(`(window.confirm = () => true, ${found}.focus(), ${found}.click())`);
  };
  /** Waits until the stored cards are these, as in "a,b|c|". */
  const seesColumns = (expected: string) =>
    waitFor(`!document.querySelector('[aria-busy="true"]') &&
      [...document.querySelectorAll("section")].map((column) =>
        [...column.querySelectorAll("li:not(.unsaved) > span")].map((it) => it.textContent).join()
      ).join("|") === "${expected}"`);
  const reload = async () => {
    await tab.evaluate("void (window.isOld = true, setTimeout(() => location.reload()))");
    await waitFor("!window.isOld");
  };
  return { tab, waitFor, press, pressOn, sees, seesColumns, labelled, card, reload };
}
