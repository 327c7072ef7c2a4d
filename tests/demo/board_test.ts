/** The guide's board, built by Vite from the packed package, in each engine. */
import { assert, assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { fetchWhenReady } from "../../tools/release/fetch_when_ready.ts";
import { axeViolations, isTooWide, PHONE, picture } from "../dashboard/page_checks.ts";
import type { Tab } from "../host/browser/driven_page.ts";
import { COPY_COUNT } from "../host/browser/life_site.ts";
import { node, runtimesIgnored } from "../runtimes/runtimes.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { Firefox } from "../support/firefox.ts";
import { freePorts } from "../support/free_ports.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { WebKit } from "../support/webkit.ts";
import {
  buildBoard,
  DEMO,
  DRAFTS,
  FIELD,
  startInstance,
  typeInto,
  userOf,
} from "./board_fixture.ts";

const TITLE = `${FIELD}.value`;

Deno.test("the board's README links to each of its files", () => {
  const readme = Deno.readTextFileSync(`${DEMO}/README.md`);
  const names = Array.from(Deno.readDirSync(DEMO), ({ name }) => name);
  assertEquals(names.filter((name) => !readme.includes(`](${name})`)), ["README.md"]);
});

/** An expression that tells whether a stored copy contains `text`. */
const isStored = (text: string) => `await (async () => {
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
    await user.sees(/Live: Ann, Bob\s.*Plan.*Write the guide/s);
  }

  // The editor that waits gets the title that the holder has saved.
  await bob.press("Edit");
  await bob.sees(/Editing "Plan"/);
  await ann.press("Edit");
  await bob.press("Save", "Plan the launch");
  await ann.sees(/Editing "Plan the launch"/);
  await ann.waitFor(`${TITLE} === "Plan the launch"`);
  await ann.tab.evaluate(typeInto(FIELD, "Plan the party"));
  await bob.sees(/Plan the launch\s+Ann is editing/);
  await bob.press("Edit");
  await inspect?.(ann.tab);
  await ann.waitFor(isStored("Plan the launch"));
  await ann.waitFor('(await navigator.serviceWorker.ready).active.state === "activated"');
  await bob.sees(/Saving waits for this card's lock/);

  await first.disposeAsync();
  await ann.sees(/Offline/);
  assertEquals(await ann.tab.evaluate(TITLE), "Plan the party");
  await bob.press("Save", "Launch");
  await bob.sees(/Live: Bob\s.*Launch/s);

  await ann.reload();
  await ann.sees(/Offline.*Plan the launch\s+Your unsaved title: Plan the party.*Write the guide/s);
  await using _restarted = await startInstance(project, cwd, ports[0]);
  await ann.sees(/Live: .*Ann.*Launch/s);

  await ann.tab.evaluate("void (window.confirm = () => true)");
  await ann.press("Sign out");
  await ann.sees(/Sign in/);
  await ann.waitFor(`${COPY_COUNT} === 0`);
  assertEquals(await ann.tab.evaluate(DRAFTS), []);
  assertEquals(
    await ann.tab.evaluate('fetch("/token", { method: "POST" }).then((it) => it.status)'),
    401,
  );
}

/** @param inspect Looks at the first user's page in a named state. */
async function checkEditing(
  project: string,
  open: (url: string) => Promise<Tab>,
  inspect?,
): Promise<void> {
  const cwd = tempDirectory();
  cpSync(`${project}/dist`, `${cwd}/dist`, { recursive: true });
  const [port] = freePorts(1);
  await using server = await startInstance(project, cwd, port);
  const bob = userOf(await open(`http://localhost:${port}/`));
  await bob.press("Sign in", "Bob O'Neil");
  await bob.sees(/Live: Bob O'Neil/);
  const anil = userOf(await open(`http://127.0.0.1:${port}/`));
  await anil.press("Sign in", "अनिल");
  await anil.sees(/Live: Bob O'Neil, अनिल/);
  await anil.press("Add", "   ");
  assertEquals(await anil.tab.evaluate('document.querySelectorAll("li").length'), 0);

  // Cards that fail stay, also after a reload, and their errors end with the outage.
  await anil.press("Add", " a ");
  await anil.seesColumns("a||");
  await anil.waitFor(isStored("title"));
  await anil.waitFor('(await navigator.serviceWorker.ready).active.state === "activated"');
  await server.disposeAsync();
  await anil.sees(/Offline/);
  for (const title of ["b", "c", "d"]) await anil.press("Add", title);
  await anil.sees(/(Retry.*){3}/s);
  await anil.tab.evaluate(typeInto(anil.labelled("New card"), "half"));
  await anil.reload();
  await anil.sees(/Offline.*(Retry.*){3}/s);
  assertEquals(await anil.tab.evaluate(`${anil.labelled("New card")}.value`), "half");
  await anil.tab.evaluate(typeInto(anil.labelled("New card"), ""));
  await anil.pressOn("a", "→");
  await anil.pressOn("b", "Retry");
  await anil.sees(/Could not move "a".*(Retry.*){3}/s);
  await inspect?.(anil.tab, "offline");
  await anil.press("Dismiss");
  const unsent = JSON.stringify(await anil.tab.evaluate(DRAFTS));
  await using _restarted = await startInstance(project, cwd, port);
  await anil.sees(/Live/);
  await anil.waitFor(`[...document.querySelectorAll("[role=alert]")]
    .every((it) => it.textContent.trim() === "Not saved yet.")`);
  for (const title of ["b", "c", "d"]) await anil.pressOn(title, "Retry");
  for (const user of [anil, bob]) await user.seesColumns("a,b,c,d||");

  // After a lost response, the page still has the drafts. A retry must not undo Bob's changes.
  await bob.pressOn("d", "Delete");
  await bob.pressOn("c", "Edit");
  await bob.press("Save", "C");
  await anil.seesColumns("a,b,C||");
  await anil.tab.evaluate(`${unsent}.forEach((item) => localStorage.setItem(...item))`);
  await anil.reload();
  await anil.sees(/Live/);
  await anil.pressOn("d", "Retry");
  await anil.waitFor(`${DRAFTS}.length === 0`);
  await anil.press("Add", "e");
  for (const user of [anil, bob]) await user.seesColumns("a,b,C,e||");

  // Two users move cards at once, and the focus follows a card.
  await Promise.all([anil.pressOn("a", "→"), bob.pressOn("e", "↑")]);
  for (const user of [anil, bob]) await user.seesColumns("b,e,C|a|");
  await anil.pressOn("b", "↓");
  for (const user of [anil, bob]) await user.seesColumns("e,b,C|a|");

  // A draft survives an edit of another card, and a move and the deletion of its own.
  await anil.pressOn("b", "Edit");
  await anil.sees(/Save/);
  await anil.tab.evaluate(typeInto(anil.labelled("New title"), "draft"));
  await anil.pressOn("e", "Edit");
  await anil.sees(/Your unsaved title: draft/);
  await anil.press("Save", "E");
  await anil.seesColumns("E,b,C|a|");
  await anil.pressOn("b", "Edit");
  await bob.pressOn("b", "→");
  await anil.seesColumns("E,C|a,b|");
  assertEquals(await anil.tab.evaluate(TITLE), "draft");
  await bob.pressOn("b", "Delete");
  await anil.sees(/This card was deleted/);
  await inspect?.(anil.tab, "deleted");
  await anil.reload();
  await anil.sees(/draft\s+The card that you were editing was deleted/);
  await anil.pressOn("draft", "Add again");
  for (const user of [anil, bob]) await user.seesColumns("E,C,draft|a|");
  await inspect?.(anil.tab, "settled");

  // A user with two tabs is listed once, and both tabs follow a sign-out.
  const second = userOf(await open(`http://127.0.0.1:${port}/`));
  await second.pressOn("a", "Edit");
  await bob.sees(/अनिल is editing/);
  const status = await bob.tab.evaluate<string>('document.querySelector("header").innerText');
  assertEquals(status.match(/अनिल/g).length, 1);
  await anil.press("Sign out");
  for (const user of [anil, second]) await user.sees(/^Board\s+Sign in\s*$/);
}

/** Checks a state's layout, and what needs a real mouse or keyboard. */
async function inspectEditing(page, state: string): Promise<void> {
  await page.bringToFront();
  assertEquals(await axeViolations(page), []);
  for (const size of [PHONE, { width: 1280, height: 720 }]) {
    await page.setViewportSize(size);
    assert(!await isTooWide(page));
    await picture(page, `board_${state}_${size.width}`);
  }
  if (state === "offline") {
    await page.setViewportSize({ width: PHONE.width, height: 400 });
    await page.getByRole("button", { name: "Sign out" }).scrollIntoViewIfNeeded();
    assert((await page.getByRole("status").boundingBox()).y >= 0, "Offline stays in view");
  }
  if (state !== "settled") return;
  const { seesColumns, waitFor, card, labelled } = userOf(page);
  await page.getByLabel("Move E right").focus();
  for (const columns of ["C,draft|a,E|", "C,draft|a|E"]) {
    await page.keyboard.press("Enter");
    await seesColumns(columns);
    await waitFor(`document.activeElement === ${labelled("Move E right")}`);
  }
  const title = (text) => page.locator("li > span").getByText(text, { exact: true });
  await title("E").dragTo(title("draft"), { targetPosition: { x: 5, y: 1 } });
  await seesColumns("C,E,draft|a|");
  await page.getByLabel("Move C right").dblclick();
  await seesColumns("E,draft|a,C|");
  await page.getByRole("button", { name: "Edit" }).first().press("Enter");
  await page.keyboard.type("nd\n");
  await waitFor(`document.activeElement === ${card("End")}`);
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
  await ann.sees(/Editing "Plan"/);
  const path = `${project}/editor.jsx`;
  Deno.writeTextFileSync(path, Deno.readTextFileSync(path).replace('"Save"', '"Keep"'));
  // A reload would close the editor.
  await ann.press("Keep", "Launch");
  await ann.seesColumns("Launch||");
}

async function checkLayout(page): Promise<void> {
  assertEquals(await axeViolations(page), []);
  await page.setViewportSize({ width: 1100, height: 620 });
  await picture(page, "board");
  await page.setViewportSize(PHONE);
  assert(!await isTooWide(page));
  await picture(page, "board_phone");
}

Deno.test("The board: two users, a killed instance, a lost lock and an offline reload", {
  ignore: runtimesIgnored || lacks("chromium", "firefox", "webkit", "xvfb"),
}, async (t) => {
  const project = await buildBoard();

  await t.step("in Chromium", async () => {
    await using chromium = await ChromiumPage.open(tempDirectory(), "about:blank");
    const open = async (url: string) => {
      const page = await chromium.page.context().newPage();
      await page.goto(url);
      return page;
    };
    await checkBoard(project, open, checkLayout);
    await checkEditing(project, open, inspectEditing);
    await checkHotReload(project, open);
  });

  await t.step("in Firefox", async () => {
    await using firefox = await Firefox.start();
    await checkBoard(project, (url) => firefox.open(url));
    await checkEditing(project, (url) => firefox.open(url));
  });

  await t.step("in WebKit", async () => {
    await using webKit = await WebKit.start();
    await checkBoard(project, (url) => webKit.openWindow(url));
  });
});
