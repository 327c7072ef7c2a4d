/**
 * A read replica in Chromium: script sizes, the time to load its keys from the server and from
 * IndexedDB, and local reads per second in the worker and in the page.
 *
 * deno task bench browser [KEYS]    at least 10,000, which is the default
 */
import { brotliCompressSync, gzipSync } from "node:zlib";
import { connect } from "../src/client/mod.ts";
import { bundle, Site, WORKER } from "../tests/host/browser/site.ts";
import { LocalCluster } from "../tests/support/local_cluster.ts";
import { ChromiumPage } from "../tests/support/chromium.ts";
import { say } from "../tools/say.ts";
import type { BrowserFigures } from "./support/browser_page.ts";
import { median } from "./support/median.ts";

const KEYS = Math.max(10_000, Number(Deno.args[0] ?? 0));
const BATCH = 100;
const ROUNDS = 5;
const PAGE = new URL("support/browser_page.ts", import.meta.url);
const PROGRAM = new URL("support/browser_program.ts", import.meta.url);

async function fill(url: string): Promise<void> {
  await using client = connect(url);
  for (let i = 0; i < KEYS; i += BATCH) {
    const puts = Array.from({ length: BATCH }, (_, j) => client.put(`k${i + j}`, "v".repeat(100)));
    await Promise.all(puts);
  }
}

const kilobytes = ({ length }: Uint8Array) => `${(length / 1_000).toFixed(1)} kB`;
for (const [name, url] of [["page", PAGE], ["worker", WORKER]] as const) {
  const script = await bundle(url);
  const [gzip, brotli] = [gzipSync(script, { level: 9 }), brotliCompressSync(script)];
  say(`${name.padEnd(8)}${kilobytes(gzip)} with gzip, ${kilobytes(brotli)} with brotli`);
}

await using cluster = new LocalCluster(1, [
  "--storage",
  "memory",
  "--cors",
  "*",
]);
await cluster.start();
const [{ clientUrl }] = cluster.members;
await fill(clientUrl);
await using site = await Site.open({ "/page.js": PAGE, "/worker.js": PROGRAM });
const first: BrowserFigures[] = [];
const again: BrowserFigures[] = [];
for (let round = 0; round < ROUNDS; round++) {
  const profile = await Deno.makeTempDir();
  try {
    for (const figures of [first, again]) {
      const chromium = await ChromiumPage.open(profile, site.url);
      const call = `measure("${clientUrl}", ${KEYS})`;
      figures.push(await chromium.page.evaluate<BrowserFigures>(call));
      await chromium.close();
    }
  } finally {
    await Deno.remove(profile, { recursive: true });
  }
}
const of = (figures: BrowserFigures[], name: keyof BrowserFigures) =>
  Math.round(median(figures.map((each) => each[name]))).toLocaleString("en");
function timeOf(figures: BrowserFigures[]): string {
  const all = figures.map(({ readyMs }) => Math.round(readyMs));
  return `${median(all)} ms (${Math.min(...all)} to ${Math.max(...all)})`;
}
say(`\n${KEYS.toLocaleString("en")} keys, median of ${ROUNDS} browsers`);
say(`from the server   ${timeOf(first)}`);
say(`from IndexedDB    ${of(again, "openMs")} ms until it opens, ${timeOf(again)}`);
say(`reads/s, worker   ${of(again, "readsInWorker")}`);
say(
  `reads/s, page     ${of(again, "readsOneByOne")} one by one, ${
    of(again, "readsTogether")
  } by 256`,
);
