/** The pages in Firefox and WebKit. The other page tests use Chromium. */
import { assertEquals } from "@std/assert";
import { copySite } from "../support/built_site.ts";
import { bundle } from "../host/browser/site.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { Firefox } from "../support/firefox.ts";
import { WebKit } from "../support/webkit.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { lacks } from "../support/programs.ts";
import { connect } from "../../src/client/mod.ts";

interface Tab {
  evaluate<T>(expression: string): Promise<T>;
}

const ENGINES = [
  { name: "Firefox", ignore: lacks("firefox"), start: () => Firefox.start() },
  { name: "WebKit", ignore: lacks("webkit", "xvfb"), start: () => WebKit.start() },
];

async function build(): Promise<string> {
  const directory = tempDirectory();
  await copySite(directory);
  const script = await bundle(new URL("dispose_page.ts", import.meta.url));
  await Deno.writeTextFile(`${directory}/dispose.js`, script);
  const page = `<!doctype html><script type="module" src="dispose.js"></script>`;
  await Deno.writeTextFile(`${directory}/dispose.html`, page);
  return directory;
}

/**
 * Draws four frames per second. Without a GPU, drawing keeps the main thread busy, and WebKit
 * routes messages between workers through that thread.
 */
const SLOW_FRAMES = `{
  window.requestAnimationFrame = (draw) => setTimeout(() => draw(performance.now()), 250);
  const sheet = new CSSStyleSheet();
  sheet.replaceSync("* { animation: none !important; transition: none !important }");
  document.adoptedStyleSheets = [sheet];
}`;

/**
 * Kills the member that the panel shows as leader and returns its name, or null if there is none.
 * One script does both, so that no election comes between them.
 */
const KILL_LEADER = `(() => {
  const title = document.querySelector("#replica-title")?.textContent ?? "";
  if (!title.endsWith(" leader")) return null;
  document.querySelector(".replica-panel button.bad").click();
  return title.split(" ")[1];
})()`;

const textOf = (tab: Tab, selector: string) =>
  tab.evaluate<string | null>(`document.querySelector("${selector}")?.textContent ?? null`);
const shows = (tab: Tab, selector: string, text: RegExp) =>
  until(async () => text.test(await textOf(tab, selector) ?? ""));
const press = (tab: Tab, name: string) =>
  tab.evaluate(`((button) => (button.focus(), button.click()))(
    [...document.querySelectorAll("button")].find((each) => each.textContent === "${name}"))`);

for (const { name, ignore, start } of ENGINES) {
  Deno.test(`The pages work in ${name}`, { ignore }, async (t) => {
    await using cluster = new LocalCluster(1, ["--dashboard", await build()]);
    await cluster.start();
    await using browser = await start();
    const [{ clientUrl }] = cluster.members;
    const open = async (path: string): Promise<Tab> => {
      const tab = await browser.open(clientUrl + path);
      await tab.evaluate(`(() => ${SLOW_FRAMES})()`);
      return tab;
    };

    await t.step("the dashboard shows the leader and starts a read replica", async () => {
      const tab = await open("/");
      await shows(tab, ".members", /n1leader/);
      await press(tab, "Start read replica");
      await shows(tab, ".members", /tabreader/);
    });

    await t.step("the Keys page shows and deletes a value", async () => {
      await using client = connect(clientUrl);
      await client.put("a/b", "stored");
      const tab = await open("/#keys?key=a/b");
      const content = `document.querySelector(".editor")?.shadowRoot?.querySelector(".cm-content")`;
      await until(async () => await tab.evaluate(`${content}?.textContent`) === "stored");
      assertEquals(await tab.evaluate(`getComputedStyle(${content}).minHeight`), "112px");
      await press(tab, "Hex");
      await until(async () => /^73 74/.test(await tab.evaluate(`${content}?.textContent`)));
      await press(tab, "Delete key");
      await shows(tab, "dialog", /a\/b/);
      await press(tab, "Delete");
      await until(async () => await client.get("a/b") === null);
    });

    await t.step("a client can be disposed of by compiled `await using`", async () => {
      const tab = await open("/dispose.html");
      await shows(tab, "title", /^closed$/);
    });

    await t.step("the replay runs a simulation", async () => {
      const tab = await open("/replay.html");
      await press(tab, "4×");
      await shows(tab, ".stage", /leader/);
      await press(tab, "Random seed");
      await shows(tab, "#stories-title", /^Seed/);
      assertEquals(await tab.evaluate("document.activeElement.textContent"), "Random seed");
    });

    await t.step("the playground replaces a killed leader and commits a write", async () => {
      const tab = await open("/playground");
      const leader = () => textOf(tab, ".replica.running.leader .name");
      let old: string | null = null;
      await until(async () => {
        assertEquals(await textOf(tab, ".problem"), null);
        old = await tab.evaluate(KILL_LEADER);
        return old !== null;
      });
      await until(async () => ![old, null].includes(await leader()));
      assertEquals(await textOf(tab, "#replica-title"), `Member ${old} stopped`);
      await press(tab, "Start all"); // The write may go through the killed member.
      await until(() => tab.evaluate(`document.activeElement.matches(".network .actions")`));
      await tab.evaluate(`document.querySelector("[name=key]").value = "__x"`);
      await press(tab, "Write");
      await until(async () => {
        // On a busy machine the restart can outlast the write's deadline.
        if (await textOf(tab, ".news.failed") !== null) await press(tab, "Write");
        return await textOf(tab, ".news.confirmed") !== null;
      });
      await shows(tab, ".keys tbody", /__x/);
    });
  });
}
