/** `demo/tabs/` in real tabs of every engine. */
import { assertEquals } from "@std/assert";
import { serveFile } from "../../demo/tabs/files.ts";
import { bundleProgram } from "../support/bundle_program.ts";
import { ENGINES } from "../support/engines.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";

const WORKER = new URL("../../demo/tabs/worker.ts", import.meta.url);

const textsOf = (tab, selector) =>
  tab.evaluate(`[...document.querySelectorAll("${selector}")].map((each) => each.textContent)`);
const textOf = async (tab, selector) => (await textsOf(tab, selector)).join();
const nameOf = (tab) => textOf(tab, ".own .name");
const click = (tab, id) => tab.evaluate(`document.getElementById("${id}").click()`);

async function untilShown(tab, selector, pattern) {
  let text;
  // A tab that is loading may fail to respond.
  await until(async () => pattern.test(text = await textOf(tab, selector).catch(String)))
    .catch((cause) => {
      throw new Error(`${selector} shows "${text}" instead of ${pattern}`, { cause });
    });
}

async function untilData(tabs, { count, items }) {
  for (const tab of tabs) {
    await untilShown(tab, "#count", new RegExp(`^${count}$`));
    await untilShown(tab, "#items span", new RegExp(`^${items.join()}$`));
  }
}

async function addItem(tab, text) {
  await tab.evaluate(`document.getElementById("item").value = "${text}"`);
  await click(tab, "add-item");
}

async function leaderAmong(tabs) {
  let leader;
  await until(async () => {
    for (const tab of tabs) if (await textOf(tab, ".own .what") === "leader") leader = tab;
    return leader !== undefined;
  });
  return leader;
}

for (const [engine, { needs, start }] of Object.entries(ENGINES)) {
  Deno.test(`A cluster of tabs keeps its data while tabs close and reload in ${engine}`, {
    ignore: lacks(...needs),
  }, async (t) => {
    // Only the worker imports the package.
    const worker = await bundleProgram(WORKER);
    let loadCount = 0;
    await using site = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
      const name = new URL(url).pathname.slice(1);
      if (name === "") loadCount++;
      if (name !== "worker.js") return serveFile(name);
      return new Response(worker, { headers: { "content-type": "text/javascript" } });
    });
    await using resources = new AsyncDisposableStack();
    const openUrl = await start(resources);
    let tabs = [];
    async function open(search = "") {
      const tab = await openUrl(`http://127.0.0.1:${site.addr.port}/${search}`);
      tabs.push(tab);
      return tab;
    }
    /** Chromium clicks the button. The other drivers do not report a page's own windows. */
    async function openAnother() {
      if (engine !== "Chromium") return await open();
      const opening = tabs[0].context().waitForEvent("page");
      await tabs[0].getByRole("button", { name: "Open another window" }).click();
      tabs.push(await opening);
      return tabs.at(-1);
    }
    async function close(tab) {
      tabs = tabs.filter((other) => other !== tab);
      await tab.close();
    }
    /** Firefox never responds to a script that it gets while it navigates, so this runs none. */
    async function reload(tab) {
      const before = loadCount;
      await tab.evaluate("void setTimeout(() => location.reload(), 100)");
      await until(() => loadCount > before);
      await until(() => tab.evaluate("!globalThis.isOld").catch(() => false));
    }

    await t.step("a lone tab takes the requested name, and its write waits", async () => {
      const first = await open("?member=b");
      await untilShown(first, "#add", /Add one/);
      await click(first, "add");
      await untilShown(first, "#state", /^One of three members is open/);
      assertEquals(await nameOf(first), "b");
      assertEquals(await textOf(first, "#pending"), "1 write waits for a majority.");
    });

    await t.step("further tabs take the free names, and the fourth waits", async () => {
      await untilShown(await openAnother(), ".own .name", /^a$/);
      await untilData(tabs, { count: 1, items: [] });
      // The requested name is taken.
      await untilShown(await open("?member=a"), ".own .name", /^c$/);
      await addItem(tabs[2], "milk");
      await untilData(tabs, { count: 1, items: ["milk"] });
      // The second click of a double click removes nothing, as the next step checks.
      await tabs[2].evaluate(`document.querySelector("#items button")
        .dispatchEvent(new MouseEvent("click", { detail: 2 }))`);
      await untilShown(tabs[0], ".reach", /^reachable,this tab,reachable$/);
      await untilShown(await openAnother(), "#state", /^All three members are taken/);
    });

    await t.step("the fourth tab takes over when the leader's tab closes", async () => {
      const leader = await leaderAmong(tabs);
      const name = await nameOf(leader);
      await close(leader);
      await untilShown(tabs[2], ".own .name", new RegExp(`^${name}$`));
      await click(tabs[2], "add");
      await untilData(tabs, { count: 2, items: ["milk"] });
    });

    await t.step("the lock passes on when its holder's tab closes", async () => {
      const [holder, waiter] = tabs;
      await click(holder, "lock");
      await untilShown(waiter, "#holder", new RegExp(`^Held by member ${await nameOf(holder)}$`));
      await click(waiter, "lock");
      await untilShown(waiter, "#waiters", /^Next is this tab/);
      assertEquals(await textOf(waiter, "#lock"), "Stop waiting");
      await close(holder);
      await untilShown(waiter, "#lock", /^Release$/);
      await untilShown(tabs[1], "#holder", new RegExp(`^Held by member ${await nameOf(waiter)}$`));
      await click(waiter, "lock");
      await untilShown(tabs[1], "#holder", /^Free$/);
      await addItem(waiter, "tea");
      await untilData(tabs, { count: 2, items: ["milk", "tea"] });
    });

    await t.step("each tab keeps its name and the data across a reload", async () => {
      for (const tab of tabs) {
        const name = await nameOf(tab);
        await tab.evaluate("globalThis.isOld = true");
        await reload(tab);
        await untilData([tab], { count: 2, items: ["milk", "tea"] });
        await untilShown(tab, ".own .name", new RegExp(`^${name}$`));
      }
    });

    await t.step("a lost lock is reported until the majority returns", async () => {
      const [survivor, other] = tabs;
      await click(survivor, "lock");
      await untilShown(survivor, "#lock", /^Release$/);
      await close(other);
      await untilShown(survivor, "#error", /^This tab lost the lock/);
      await open();
      await open();
      await untilShown(survivor, "#error", /^$/);
      await click(survivor, "add");
      await untilData(tabs, { count: 3, items: ["milk", "tea"] });
      for (const tab of tabs) {
        await untilShown(tab, "#state", /^All three members are open/);
        assertEquals(await textOf(tab, "#error"), "");
      }
    });

    await t.step("every tab stops when its data is deleted, and a reset starts all", async () => {
      await tabs[0].evaluate(`["a", "b", "c"].forEach((name) =>
        indexedDB.deleteDatabase("member-" + name))`);
      for (const tab of tabs) await untilShown(tab, "#error", /^This member has lost its storage/);
      const loadsAfter = loadCount + tabs.length;
      await tabs[0].evaluate(
        `void setTimeout(() => document.querySelector(".explanation button").click(), 100)`,
      );
      await until(() => loadCount === loadsAfter);
      await untilData(tabs, { count: 0, items: [] });
    });
  });
}
