/**
 * The IndexedDB store beside idb-keyval in Chromium, both with strict durability and 10,000 keys.
 *
 * deno task bench indexeddb [--rounds N]
 */
import { Site } from "../tests/host/browser/site.ts";
import { ChromiumPage } from "../tests/support/chromium.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { compared } from "./support/ratios.ts";

await using site = await Site.open({
  "/page.js": new URL("support/indexeddb_page.ts", import.meta.url),
});
await using chromium = await ChromiumPage.open(tempDirectory(), site.url);

/** Runs a step with Kvorum and then with idb-keyval. */
async function onBoth(step: string, page = chromium.page): Promise<number[]> {
  const run = (at: number) =>
    page.evaluate<number>(`libraries[${at}].then((it) => it["${step}"]())`);
  return [await run(0), await run(1)];
}

async function compare(step: string): Promise<void> {
  await onBoth(step);
  const rounds: number[][] = [];
  while (rounds.length < Number(flag("rounds", "11"))) rounds.push(await onBoth(step));
  say(`${step.padEnd(17)} ${compared(rounds.map(([own]) => own), rounds.map(([, peer]) => peer))}`);
}

say("Calls a second, Kvorum / idb-keyval");
await onBoth("fill");
for (const step of ["put", "put-64", "get", "serializable-get", "scan"]) await compare(step);
const watcher = await chromium.page.context().newPage();
await watcher.goto(site.url);
await onBoth("follow", watcher);
await compare("watch");
