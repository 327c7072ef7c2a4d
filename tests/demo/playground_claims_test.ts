/** The playground reports only what has happened, with a round trip of 100 ms between members. */
import { assert, assertEquals } from "@std/assert";
import { DemoSite } from "../dashboard/demo_site.ts";
import { PHONE, SLOW_ANIMATIONS } from "../dashboard/page_checks.ts";
import { pageWarnings } from "../support/chromium.ts";
import { ENGINES } from "../support/engines.ts";
import { lacks } from "../support/programs.ts";
import { sized } from "../support/size.ts";
import { sleep } from "../support/sleep.ts";
import { until } from "../support/until.ts";
import { realClick } from "./real_click.ts";
import "../support/no_warnings.ts";

/** At the full size, the page reads more revisions than it caches while a member is down. */
const LOAD_SECONDS = sized(2, 70);
const LONG_VALUE = "a value of forty characters, or nearly";

const all = (selector: string) => `[...document.querySelectorAll('${selector}')]`;
const button = (name: string) =>
  `${all("button")}.find((it) => it.textContent === "${name}" && !it.disabled)`;
const member = (name: string) =>
  `${all(".replica")}.find((it) => it.querySelector(".name").textContent === "${name}")`;
const cell = (label: string) => `document.querySelector('[aria-label^="${label}"]')`;
/** Each member's revision and values. */
const COLUMNS = `[1, 2, 3, 4, 5].map((at) =>
  ${
    all(".keys tr")
  }.map((row) => (row.cells[at].querySelector("small") ?? row.cells[at]).textContent)
    .join())`;

function userOf(tab) {
  const text = (selector = "body") =>
    tab.evaluate(`document.querySelector("${selector}")?.innerText ?? ""`);
  const waitFor = (expression: string) =>
    until(() => tab.evaluate(`!!(${expression})`)).catch(async (cause) => {
      throw new Error(`${expression}: ${await text()}`, { cause });
    });
  const sees = (pattern: RegExp) => waitFor(`${pattern}.test(document.body.innerText)`);
  const press = (name: string) => waitFor(`((it) => (it?.click(), it))(${button(name)})`);
  const select = async (name: string) => {
    await tab.evaluate(`${member(name)}.click()`);
    await sees(new RegExp(`Member ${name} `));
  };
  const write = async (key: string, value: string) => {
    await tab.evaluate(`((form) => {
      form.elements.key.value = "${key}";
      form.elements.value.value = "${value}";
      form.elements.member.value = "b";
      form.requestSubmit();
    })(document.querySelector(".new-key"))`);
    await sees(new RegExp(`Committed ${key} `));
  };
  return { text, waitFor, sees, press, select, write };
}

async function checkPage(t, tab): Promise<void> {
  const { text, waitFor, sees, press, select, write } = userOf(tab);
  await tab.evaluate(`(() => ${SLOW_ANIMATIONS})()`);
  await tab.setViewportSize({ width: 1366, height: 768 });
  await sees(/Its lock is held/);
  await tab.evaluate(`((slider) => {
    slider.value = 50;
    slider.dispatchEvent(new Event("input"));
  })(document.querySelector(".delay input"))`);

  await t.step("a double click on Kill only kills", async () => {
    const [, name] = /client of member (\w)/.exec(await text())!;
    await select(name);
    await realClick(tab, button("Kill"));
    await waitFor(button("Start"));
    await tab.evaluate(
      `${button("Start")}.dispatchEvent(new MouseEvent("click", { detail: 2, bubbles: true }))`,
    );
    await sees(/Its lock is lost/);
    assertEquals(await tab.evaluate(`${all(".replica.stopped .name")}[0]?.textContent`), name);
  });

  await t.step("the tour says that a lock survived only if it did", async () => {
    assertEquals(await tab.evaluate(`!!${button("Kill the leader")}`), false);
    const leader = () => text(".replica.running.leader .name");
    const old = await leader();
    await select(old);
    await press("Kill");
    await until(async () => ![old, ""].includes(await leader()));
    assert(!(await text()).includes("kept its lock"));
    await press("Start all");
    await waitFor(`${all(".replica.running")}.length === 5`);
    await press("Lock again");
    await press("Kill the leader");
    await sees(/Its lock is still held.*kept its lock/s);
    await press("Start all");
    await waitFor(`${all(".replica.running")}.length === 5`);
  });

  await t.step("a lesson waits for the fault that it explains", async () => {
    await press("Next");
    await sees(/Leader election/);
    await press("Next");
    await sees(/Every member is running\. Kill one/);
    assertEquals(await text(".why"), "");
  });

  await t.step("a deletion is reported as one", async () => {
    await write("k2", "v");
    await waitFor(`${cell("k2 at b: v")}`);
    await tab.evaluate(`${cell("k2 at b")}.click()`);
    await waitFor('document.activeElement.matches(".keys input")');
    await tab.evaluate('void (document.activeElement.value = "")');
    await tab.keyboard.press("Enter");
    await sees(/Deleted k2 at revision/);
  });

  await t.step("the table follows a load while a member is down", async () => {
    await write("long", LONG_VALUE);
    await waitFor(cell("long at a: a value"));
    await select("a");
    await press("Kill");
    await waitFor(`${all(".replica.running.leader")}.length > 0 && ${button("Start")}`);
    await press("50/s");
    await waitFor(cell("traffic/4 at e"));
    await sleep(LOAD_SECONDS * 1_000);
    await press("None");
    await write("zz", "last");
    await waitFor(`new Set(${COLUMNS}.slice(1)).size === 1 && ${COLUMNS}[1].endsWith(",last")`);
    const [stopped] = await tab.evaluate(COLUMNS);
    const revision = await text(".replica-panel dl div:last-child dd");
    assertEquals(stopped, `rev ${revision},${LONG_VALUE},–,–,–,–,–,–`);
  });

  await t.step("a phone shows each value whole", async () => {
    await tab.setViewportSize(PHONE);
    const isCut = `(it) => it.scrollWidth > it.clientWidth || it.scrollHeight > it.clientHeight ||
      it.getBoundingClientRect().right > ${PHONE.width}`;
    await waitFor(`innerWidth === ${PHONE.width} && !${all(".keys td button")}.some(${isCut})`);
  });
}

async function checkFeed(tab): Promise<void> {
  const { waitFor, sees, press } = userOf(tab);
  const put = (name: string, value: string) =>
    tab.evaluate(`playground.client("${name}").put("k", "${value}", { deadlineMs: 60_000 })
      .then(({ revision }) => revision)`);
  const seesNextWrite = (value: string) =>
    until(async () => {
      await put("a", value);
      return await tab.evaluate(`document.body.innerText.includes("k = ${value}")`);
    });
  await waitFor("globalThis.playground");
  await seesNextWrite("before");
  await tab.evaluate('playground.kill("a")');
  await put("b", "missed");
  await tab.evaluate(`playground.client("b").compact(${await put("b", "missed")}).then(() => {})`);
  // The member then gets a snapshot, and never has the revisions that the watch has missed.
  await tab.evaluate(`Promise.all(Array.from({ length: 300 }, () =>
    playground.client("b").put("k", "missed", { deadlineMs: 60_000 }))).then(() => {})`);
  await tab.evaluate('playground.start("a")');
  await sees(/The watch has stopped: the cluster has compacted/);
  await press("Watch again");
  await seesNextWrite("after");
}

for (const name of ["Chromium", "Firefox"] as const) {
  const { needs, start } = ENGINES[name];
  Deno.test(`The playground claims only what happened in ${name}`, {
    ignore: lacks(...needs),
  }, async (t) => {
    await using site = await DemoSite.open(new URL("playground_feed_page.tsx", import.meta.url));
    await using resources = new AsyncDisposableStack();
    const open = await start(resources);
    const tab = await open(site.url);
    await checkPage(t, tab);
    await tab.close();
    await t.step(
      "the Watch panel says why it has stopped",
      async () => await checkFeed(await open(`${site.url}test.html`)),
    );
    // A member rightly reports that it cannot reach a majority for some seconds.
    const isOutage = (text) => text.includes("No leader is known");
    pageWarnings.push(...pageWarnings.splice(0).filter((text) => !isOutage(text)));
  });
}
