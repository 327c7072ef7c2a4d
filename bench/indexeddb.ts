/**
 * The IndexedDB store beside idb-keyval in Chromium, both with strict durability and 10,000 keys.
 *
 * deno task bench indexeddb [--rounds N]
 *
 * With `KVORUM_RUN=full`, the page is built from the installed package.
 *
 * Both libraries run in one page of Chromium, with a profile on disk and 100-byte values.
 * idb-keyval has no watch, so its writer posts to a `BroadcastChannel`, and the other tab then
 * reads the key. That row includes one message back to the writer. The row `four-requests` is the
 * limit for Kvorum's put: the same IndexedDB requests without the store.
 */
import { pathToFileURL } from "node:url";
import { Site } from "../tests/host/browser/site.ts";
import { bundleProgram } from "../tests/support/bundle_program.ts";
import { ChromiumPage } from "../tests/support/chromium.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { compared } from "./support/ratios.ts";

const script = `${tempDirectory()}/page.js`;
const source = new URL("support/indexeddb_page.ts", import.meta.url);
await Deno.writeTextFile(script, await bundleProgram(source));
await using site = await Site.open({ "/page.js": pathToFileURL(script) });
await using chromium = await ChromiumPage.open(tempDirectory(), site.url);

/** The positions in the page's `libraries`. */
const [KVORUM, KEYVAL, FOUR_REQUESTS] = [0, 1, 2];

/** Runs a step with a subject and then with idb-keyval. */
async function onBoth(step: string, subject = KVORUM, page = chromium.page): Promise<number[]> {
  const run = (at: number) =>
    page.evaluate<number>(`libraries[${at}].then((it) => it["${step}"]())`);
  return [await run(subject), await run(KEYVAL)];
}

async function compare(step: string, subject = KVORUM, title = step): Promise<void> {
  await onBoth(step, subject);
  const rounds: number[][] = [];
  while (rounds.length < Number(flag("rounds", "11"))) rounds.push(await onBoth(step, subject));
  say(
    `${title.padEnd(17)} ${compared(rounds.map(([own]) => own), rounds.map(([, peer]) => peer))}`,
  );
}

say("Calls a second, Kvorum / idb-keyval");
await onBoth("fill");
await compare("put");
await compare("put", FOUR_REQUESTS, "four-requests");
for (const step of ["put-64", "get", "serializable-get", "scan"]) await compare(step);
const watcher = await chromium.page.context().newPage();
await watcher.goto(site.url);
await onBoth("follow", KVORUM, watcher);
await compare("watch");
