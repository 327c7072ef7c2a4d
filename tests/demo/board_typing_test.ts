/** A user of the board keeps typing through each fault, on a real keyboard. */
import { assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { ENGINES } from "../support/engines.ts";
import { freePorts } from "../support/free_ports.ts";
import { lacks } from "../support/programs.ts";
import { distantLink } from "../support/shaped_link.ts";
import { sized } from "../support/size.ts";
import { sleep } from "../support/sleep.ts";
import { TcpProxy } from "../support/tcp_proxy.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { buildBoard, DRAFTS, FIELD, startInstance, userOf } from "./board_fixture.ts";
import { realClick } from "./real_click.ts";

const ROUND_TRIPS_MS = sized([100], [100, 0]);
const TEXT = "quick brown fox ";
const KEY_PAUSE_MS = 150;

/** Types until `fault` has ended, and then some more. Returns the typed text. */
async function typeThrough({ tab }, fault: () => Promise<unknown>): Promise<string> {
  let typed = "";
  const typeNext = async () => {
    const key = TEXT[typed.length % TEXT.length];
    await tab.keyboard.type(key);
    typed += key;
    await sleep(KEY_PAUSE_MS);
  };
  await typeNext();
  let hasEnded = false;
  const keepTyping = async () => {
    while (!hasEnded) await typeNext();
    for (let i = 0; i < 3; i++) await typeNext();
  };
  const typing = keepTyping();
  await fault().finally(() => {
    hasEnded = true;
    return typing;
  });
  return typed;
}

async function edit(user, title: string): Promise<void> {
  // The button moves when that note disappears.
  await user.waitFor('!document.body.innerText.includes("is editing")');
  await realClick(user.tab, `${user.card(title)}.querySelector("button")`);
}

/** Puts the caret between two brackets, so that a caret that moves changes the text. */
async function editInBrackets(user, title: string): Promise<void> {
  await edit(user, title);
  await user.tab.keyboard.type("[]");
  await user.tab.keyboard.press("ArrowLeft");
}

const fieldOf = ({ tab }) => tab.evaluate(`${FIELD}?.value ?? null`);

async function rename(user, title: string, next: string): Promise<void> {
  await user.pressOn(title, "Edit");
  await user.press("Save", next);
  await user.waitFor(`!${FIELD}`);
}

/** Drags a card to a height, and returns the column's rows as they were just before the drop. */
const drag = ({ tab, card }, title: string, column: number, clientY: string) =>
  tab.evaluate(`(async () => {
    const section = document.querySelectorAll("section")[${column}];
    const init = { bubbles: true, cancelable: true, clientY: ${clientY} };
    const dataTransfer = new DataTransfer();
    const send = (target, type) => target.dispatchEvent(
      Object.defineProperty(new DragEvent(type, init), "dataTransfer", { value: dataTransfer }));
    send(${card(title)}, "dragstart");
    send(section, "dragover");
    while (!section.querySelector(".marker")) await new Promise((go) => setTimeout(go, 10));
    const rows = [...section.querySelectorAll("li")].map((it) => it.firstChild?.textContent ?? "-");
    send(section, "drop");
    return rows.join();
  })()`);

async function checkFaults(t, project: string, open, roundTripMs: number): Promise<void> {
  const cwd = tempDirectory();
  cpSync(`${project}/dist`, `${cwd}/dist`, { recursive: true });
  const [annsPort, bobsPort] = freePorts(2);
  await using resources = new AsyncDisposableStack();
  const startAnnsServer = async () => resources.use(await startInstance(project, cwd, annsPort));
  let annsServer = await startAnnsServer();
  resources.use(await startInstance(project, cwd, bobsPort));
  const [annsLink, bobsLink] = [annsPort, bobsPort].map((port) =>
    resources.use(new TcpProxy(port, distantLink(roundTripMs)))
  );
  // Cookies belong to a host name, so these are two users.
  const bob = userOf(await open(bobsLink.url.replace("127.0.0.1", "localhost")));
  const ann = userOf(await open(annsLink.url));
  for (const { tab } of [ann, bob]) resources.defer(() => tab.close());
  const { keyboard } = ann.tab;
  await ann.tab.bringToFront();

  await t.step("a sign-in during an outage says what has failed", async () => {
    annsLink.refuses = true;
    annsLink.cut();
    await ann.press("Sign in", "Ann");
    await ann.sees(/The server cannot be reached/);
    annsLink.refuses = false;
    await ann.press("Sign in");
    await bob.press("Sign in", "Bob");
    for (const user of [ann, bob]) await user.sees(/Live/);
    for (const title of ["a", "b", "c"]) {
      await ann.press("Add", title);
      await ann.waitFor(`${ann.card(title)}?.draggable`);
    }
    await bob.seesColumns("a,b,c||");
  });

  await t.step("a dropped card lands at the marker", async () => {
    const bottomOf = (title) => `${ann.card(title)}.getBoundingClientRect().bottom`;
    assertEquals(await drag(ann, "c", 0, `${bottomOf("a")} + 5`), "a,-,b,c");
    await ann.seesColumns("a,c,b||");
    assertEquals(await drag(ann, "c", 0, `${bottomOf("b")} - 2`), "a,c,b,-");
    await ann.seesColumns("a,b,c||");
    assertEquals(await ann.tab.evaluate('document.querySelector(".marker")'), null);
  });

  await t.step("keys count before the lock is held, and while a save is pending", async () => {
    annsLink.passesRequests = false;
    await edit(ann, "a");
    await keyboard.type("1");
    await keyboard.press("Enter");
    await keyboard.type("2");
    await ann.sees(/Waiting…/);
    annsLink.passesRequests = true;
    annsLink.cut();
    const typed = await typeThrough(ann, () => bob.seesColumns("a1,b,c||"));
    assertEquals(await fieldOf(ann), `a12${typed}`);
    await keyboard.press("Enter");
    await ann.waitFor(`!${FIELD}`);
    await bob.seesColumns(`a12${typed.trimEnd()},b,c||`);
    await rename(bob, `a12${typed.trimEnd()}`, "a");
    await ann.seesColumns("a,b,c||");
  });

  await t.step("the caret stays while the card moves, and Escape cancels", async () => {
    await editInBrackets(ann, "b");
    const typed = await typeThrough(ann, async () => {
      await bob.pressOn("b", "→");
      await ann.seesColumns("a,c|b|");
    });
    assertEquals(await fieldOf(ann), `b[${typed}]`);
    await keyboard.press("Escape");
    await ann.waitFor(`document.activeElement === ${ann.card("b")}`);
    assertEquals([await fieldOf(ann), await ann.tab.evaluate(DRAFTS)], [null, []]);
  });

  await t.step("an outage drops no key, and the draft replaces no unseen title", async () => {
    await editInBrackets(ann, "b");
    await ann.sees(/Editing "b"/);
    const typed = await typeThrough(ann, async () => {
      await annsServer.disposeAsync();
      await ann.sees(/Offline.*not save yet: the server cannot be reached/s);
      await rename(bob, "b", "Bob's");
    });
    // Ann saves before she can have seen Bob's title.
    await keyboard.press("Enter");
    const more = await typeThrough(ann, async () => {
      annsServer = await startAnnsServer();
      await ann.sees(/the title has changed to "Bob's"/);
    });
    await ann.waitFor('document.querySelector(".editor").ariaBusy === "false"');
    await keyboard.press("Enter");
    await ann.waitFor('document.querySelector(".editor").ariaBusy === "false"');
    assertEquals(await fieldOf(ann), `b[${typed}${more}]`);
    for (const user of [ann, bob]) await user.seesColumns("a,c|Bob's|");
    await ann.press("Replace it");
    await bob.seesColumns(`a,c|b[${typed}${more}]|`);
    await rename(bob, `b[${typed}${more}]`, "b");
    await ann.seesColumns("a,c|b|");
  });

  await t.step("the field outlasts its card", async () => {
    await editInBrackets(ann, "b");
    const typed = await typeThrough(ann, async () => {
      await bob.pressOn("b", "Delete");
      await ann.sees(/This card was deleted/);
    });
    assertEquals(await fieldOf(ann), `b[${typed}]`);
    await ann.press("Add again");
    await bob.pressOn(`b[${typed}]`, "Delete");
    await ann.seesColumns("a,c||");
  });

  await t.step("a failed move or delete names its card until it is dismissed", async () => {
    await annsServer.disposeAsync();
    await ann.sees(/Offline/);
    await ann.pressOn("a", "→");
    await ann.pressOn("c", "Delete");
    await ann.sees(/(Dismiss.*){2}/s);
    await startAnnsServer();
    await ann.sees(/Live/);
    await ann.pressOn("c", "→");
    await ann.seesColumns("a|c|");
    await ann.sees(/Could not move "a": the server cannot be reached/);
    await ann.sees(/Could not delete "c": the server cannot be reached/);
    await ann.press("Dismiss");
    await ann.press("Dismiss");
    await ann.waitFor('!document.querySelector("[role=alert]")');
  });
}

for (const name of ["Chromium", "Firefox"] as const) {
  const { needs, start } = ENGINES[name];
  Deno.test(`The board takes every key in ${name}`, {
    ignore: runtimesIgnored || lacks(...needs),
  }, async (t) => {
    const project = await buildBoard();
    await using resources = new AsyncDisposableStack();
    const open = await start(resources);
    for (const roundTripMs of ROUND_TRIPS_MS) {
      await t.step(
        `with a round trip of ${roundTripMs} ms`,
        (t) => checkFaults(t, project, open, roundTripMs),
      );
    }
  });
}
