/** The guide's board, built by Vite from the packed package, in each engine. */
import { assert, assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { fetchWhenReady } from "../../tools/release/fetch_when_ready.ts";
import { run } from "../../tools/release/npm_package.ts";
import { axeViolations, isTooWide, PHONE, picture } from "../dashboard/page_checks.ts";
import type { Tab } from "../host/browser/driven_page.ts";
import { COPY_COUNT } from "../host/browser/life_site.ts";
import { node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { ROOT } from "../support/built_once.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { Firefox } from "../support/firefox.ts";
import { freePorts } from "../support/free_ports.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { WebKit } from "../support/webkit.ts";
import { webProject } from "./web_project.ts";
import { expectNoWarnings } from "../support/no_warnings.ts";

const DEMO = `${ROOT}/demo/board`;
const TITLE = 'document.querySelector("li input").value';

Deno.test("the board's README links to each of its files", () => {
  const readme = Deno.readTextFileSync(`${DEMO}/README.md`);
  const names = Array.from(Deno.readDirSync(DEMO), ({ name }) => name);
  assertEquals(names.filter((name) => !readme.includes(`](${name})`)), ["README.md"]);
});

/** Starts an instance of the server in `cwd`. Disposing of it kills the process. */
async function startInstance(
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
const typeInto = (input: string, text: string) =>
  `(Reflect.set(HTMLInputElement.prototype, "value", "${text}", ${input}),
    ${input}.dispatchEvent(new Event("input", { bubbles: true })))`;

/** What a user does in a tab. */
function userOf(tab: Tab) {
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
  return { tab, waitFor, press, sees };
}

/** An expression that tells whether a stored copy contains `text`. */
const isStored = (text: string) =>
  `await (async () => {
  const result = (request) => new Promise((resolve) => request.onsuccess = () => resolve(request.result));
  const { name } = (await indexedDB.databases()).find(({ name }) => name.includes("-copy-"));
  const database = await result(indexedDB.open(name));
  const [store] = database.objectStoreNames;
  const values = await result(database.transaction(store).objectStore(store).getAll());
  database.close();
  return (await new Blob(values).text()).includes("${text}");
})()`;

/** @param inspect Looks at the first user's page while a card is open. */
async function checkBoard(
  project: string,
  open: (url: string) => Promise<Tab>,
  inspect?,
): Promise<void> {
  const cwd = tempDirectory();
  cpSync(`${project}/dist`, `${cwd}/dist`, { recursive: true });
  const ports = freePorts(2);
  await using first = await startInstance(project, cwd, ports[0]);
  await using _second = await startInstance(project, cwd, ports[1]);
  // Cookies belong to a host name, so these are two users.
  const ann = userOf(await open(`http://127.0.0.1:${ports[0]}/`));
  await ann.press("Sign in", "Ann");
  await ann.sees(/Live: Ann/);
  await ann.press("Add", "Plan");
  const bob = userOf(await open(`http://localhost:${ports[1]}/`));
  await bob.press("Sign in", "Bob");
  await bob.press("Add", "Write the guide");
  for (const user of [ann, bob]) {
    await user.sees(/Live: Ann, Bob\s+Plan.*Write the guide/s);
  }

  // The editor that waits gets the title that the holder has saved.
  await bob.press("Edit");
  await bob.sees(/Save.*Signed in as Bob/s);
  await ann.press("Edit");
  await bob.press("Save", "Plan the launch");
  await ann.sees(/Save/);
  await ann.waitFor(`${TITLE} === "Plan the launch"`);
  await ann.tab.evaluate(typeInto('document.querySelector("li input")', "Plan the party"));
  await bob.sees(/Plan the launch\s+Ann is editing/);
  await bob.press("Edit");
  await inspect?.(ann.tab);
  await ann.waitFor(isStored("Plan the launch"));
  await ann.waitFor('(await navigator.serviceWorker.ready).active.state === "activated"');
  await bob.sees(/Waiting for this card's lock/);

  await first.disposeAsync();
  await ann.sees(/Offline.*You do not hold this card's lock/s);
  assertEquals(await ann.tab.evaluate(TITLE), "Plan the party");
  await bob.press("Save", "Launch");
  await bob.sees(/Live: Bob\s+Launch/);

  await ann.tab.evaluate("void setTimeout(() => location.reload())");
  await ann.sees(/Offline\s+Plan the launch\s+Edit\s+Write the guide/);
  await using _restarted = await startInstance(project, cwd, ports[0]);
  await ann.sees(/Live: .*Ann.*\s+Launch/);

  await ann.press("Sign out");
  await ann.sees(/Sign in/);
  await ann.waitFor(`${COPY_COUNT} === 0`);
  assertEquals(
    await ann.tab.evaluate('fetch("/token", { method: "POST" }).then((it) => it.status)'),
    401,
  );
}

async function checkHotReload(project: string, open: (url: string) => Promise<Tab>): Promise<void> {
  const [port, vitePort] = freePorts(2);
  const cwd = tempDirectory();
  cpSync(`${project}/dist`, `${cwd}/dist`, { recursive: true });
  await using resources = await startInstance(project, cwd, port);
  const vite = new Deno.Command(await node(), {
    args: ["node_modules/vite/bin/vite.js", "--host=127.0.0.1", `--port=${vitePort}`],
    env: { PORT: `${port}` },
    cwd: project,
    stdin: "piped",
    stdout: "null",
  }).spawn();
  resources.defer(async () => {
    vite.kill("SIGKILL");
    await Promise.all([vite.status, vite.stdin.close()]);
  });
  const url = `http://127.0.0.1:${vitePort}/`;
  await fetchWhenReady(url);
  const ann = userOf(await open(url));
  await ann.press("Sign in", "Ann");
  await ann.sees(/Live: Ann/);
  await ann.press("Add", "Plan");
  await ann.press("Edit");
  await ann.sees(/Save/);
  const path = `${project}/editor.jsx`;
  Deno.writeTextFileSync(path, Deno.readTextFileSync(path).replace(">Save<", ">Keep<"));
  // A reload would close the editor.
  await ann.press("Keep", "Launch");
  await ann.sees(/Launch\s+Edit/);
}

async function checkLayout(page): Promise<void> {
  assertEquals(await axeViolations(page), []);
  await page.setViewportSize({ width: 900, height: 480 });
  await picture(page, "board");
  await page.setViewportSize(PHONE);
  assert(!await isTooWide(page));
  await picture(page, "board_phone");
}

Deno.test("The board: two users, a killed instance, a lost lock and an offline reload", {
  ignore: runtimesIgnored || lacks("chromium", "firefox", "webkit", "xvfb"),
}, async (t) => {
  const project = await webProject(
    "@hono/deno",
    "@vitejs/plugin-react",
    "react-dom",
    "vite-plugin-pwa",
    "zod",
  );
  cpSync(DEMO, project, { recursive: true });
  await run(await node(), ["node_modules/vite/bin/vite.js", "build"], { cwd: project });

  await t.step("in Chromium", async () => {
    await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
    const open = async (url: string) => {
      const page = await chromium.page.context().newPage();
      await page.goto(url);
      return page;
    };
    await checkBoard(project, open, checkLayout);
    await checkHotReload(project, open);
  });

  await t.step("in Firefox", async () => {
    await using firefox = await Firefox.start();
    await checkBoard(project, (url) => firefox.open(url));
  });

  await t.step("in WebKit", async () => {
    await using webKit = await WebKit.start();
    await checkBoard(project, (url) => webKit.openWindow(url));
  });
});
