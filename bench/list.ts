/**
 * What a burst of new keys costs a page that shows them with `listStore`, the store of `useList`.
 * The peer is a plain live view that only counts the keys. Needs Chromium.
 *
 * deno task bench list [--keys N] [--rounds N]
 *
 * 64 writers add keys with random names, one put each, while a page in Chromium follows their
 * prefix. CPU time is that of the page's main thread. The subscriber only reads the list's length,
 * so rendering is not included. A task's length is wall-clock time.
 */
import { connect } from "../mod.ts";
import { Site } from "../tests/host/browser/site.ts";
import { ChromiumPage } from "../tests/support/chromium.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { meterMainThread } from "./support/main_thread.ts";
import { compared } from "./support/ratios.ts";

const WRITERS = 64;
const keyCount = Number(flag("keys", "10000"));
const roundCount = Number(flag("rounds", "5"));

await using cluster = new LocalCluster(1, ["--storage", "memory", "--cors", "*"]);
await cluster.start();
const [{ clientUrl }] = cluster.members;
await using client = connect(clientUrl);
await using site = await Site.open({
  "/page.js": new URL("support/list_page.ts", import.meta.url),
});
await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
const { page } = chromium;
const cpuMs = await meterMainThread(chromium);

async function measure(kind: "list" | "view"): Promise<{ cpuMs: number; longestMs: number }> {
  const prefix = `${crypto.randomUUID()}/`;
  await page.evaluate(`follow("${kind}", "${clientUrl}", "${prefix}", ${keyCount})`);
  const startMs = await cpuMs();
  let sentCount = 0;
  await Promise.all(Array.from({ length: WRITERS }, async () => {
    while (sentCount++ < keyCount) await client.put(prefix + crypto.randomUUID(), '{"title":"x"}');
  }));
  const longestMs = await page.evaluate<number>("finish()");
  return { cpuMs: await cpuMs() - startMs, longestMs };
}

const rounds = [];
while (rounds.length <= roundCount) rounds.push([await measure("list"), await measure("view")]);
// The first round warms up the compiler.
const [, ...measured] = rounds;
const [lists, views] = [0, 1].map((side) => measured.map((round) => round[side]));
say(`${keyCount} puts, listStore / plain view`);
say(`CPU ms  ${compared(lists.map((it) => it.cpuMs), views.map((it) => it.cpuMs))}`);
const longest = [lists, views].map((side) => Math.max(...side.map((it) => it.longestMs)));
say(`Longest task, ms  ${longest.map((ms) => ms === 0 ? "under 50" : ms).join(" / ")}`);
