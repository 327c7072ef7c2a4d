/** `demo/tabs/` in three real tabs of every engine. */
import { assertEquals } from "@std/assert";
import { bundleForAll } from "../runtimes/runtimes.ts";
import { bundleProgram } from "../support/bundle_program.ts";
import { ENGINES } from "../support/engines.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const DEMO = new URL("../../demo/tabs/", import.meta.url);

const textOf = (tab, id) => tab.evaluate(`document.getElementById("${id}")?.textContent ?? ""`);
const untilShown = (tab, id, pattern) => until(async () => pattern.test(await textOf(tab, id)));

/** Waits until every tab shows a count. A tab that is loading may fail to respond. */
async function untilCount(tabs, count) {
  for (const tab of tabs) {
    await until(async () => await textOf(tab, "count").catch(() => "") === `${count}`);
  }
}

async function addOne(tabs, count) {
  await tabs[0].evaluate('document.getElementById("add").click()');
  await untilCount(tabs, count);
}

async function leaderAmong(tabs) {
  let leader;
  await until(async () => {
    for (const tab of tabs) if (/^Leader/.test(await textOf(tab, "state"))) leader = tab;
    return leader !== undefined;
  });
  return leader;
}

for (const [name, { needs, start }] of Object.entries(ENGINES)) {
  Deno.test(`A cluster of tabs survives a reload and the end of its leader in ${name}`, {
    ignore: lacks(...needs),
  }, async () => {
    // Only the worker imports the package.
    const page = `${tempDirectory()}/page.js`;
    await bundleForAll(new URL("page.ts", DEMO).href, page);
    const files = {
      "/": await Deno.readTextFile(new URL("index.html", DEMO)),
      "/page.js": await Deno.readTextFile(page),
      "/worker.js": await bundleProgram(new URL("worker.ts", DEMO)),
      "/gone": '<script src="empty.js"></script>',
    };
    let scriptCount = 0;
    await using site = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
      if (/(page|empty).js$/.test(url)) scriptCount++;
      const { pathname } = new URL(url);
      const type = pathname.endsWith(".js") ? "javascript" : "html";
      return new Response(files[pathname] ?? "", {
        headers: { "content-type": `text/${type}`, "cache-control": "no-store" },
      });
    });
    await using resources = new AsyncDisposableStack();
    const open = await start(resources);
    const openMember = (member) => open(`http://127.0.0.1:${site.addr.port}/?member=${member}`);
    /** Firefox never responds to a script that it gets while it navigates, so this runs none. */
    async function navigate(tab, script) {
      const before = scriptCount;
      await tab.evaluate(`void setTimeout(() => ${script}, 100)`);
      await until(() => scriptCount > before);
    }
    const close = (tab) => tab.close?.() ?? navigate(tab, 'location.replace("/gone")');

    const tabs = [await openMember("b")];
    await untilShown(tabs[0], "state", /^Waiting for other tabs/);
    tabs.push(await openMember("a"), await openMember("c"));
    await untilCount(tabs, 0);
    await addOne(tabs, 1);

    await navigate(await leaderAmong(tabs), "location.reload()");
    await untilCount(tabs, 1);
    await addOne(tabs, 2);

    const leader = await leaderAmong(tabs);
    const member = await textOf(leader, "name");
    await close(leader);
    const [first, second] = tabs.filter((tab) => tab !== leader);
    await addOne([first, second], 3);

    await close(second);
    await untilShown(first, "state", /^Waiting for other tabs/);
    await untilCount([await openMember(member)], 3);
    await untilShown(first, "state", /^(Leader|Follower)/);
    assertEquals(await textOf(first, "error"), "");
  });
}
