/**
 * Builds the dashboard, the playground and the replay page as static files.
 *
 *     deno task build [DIRECTORY]    default: dist/site, which members serve
 */
import { constants, setPriority } from "node:os";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { FOLDER_REDIRECT } from "../src/api/site/folder_redirect.ts";
import { withStatusPage } from "./build_status.ts";
import { installBundler } from "./bundler.ts";
import { runDeno } from "./run_deno.ts";
import { checkArguments } from "./program.ts";
import { say } from "./say.ts";
import { withStamp } from "./site_stamp.ts";

/** The pages, each with its script. */
const PAGES: Readonly<Record<string, string>> = {
  "index.html": "playground.js",
  "replay.html": "replay.js",
  "cluster.html": "dashboard.js",
};
/** The output script of each page and worker, with its entry point. */
export const SCRIPTS: Readonly<Record<string, string>> = {
  "dashboard.js": "src/dashboard/main.tsx",
  "editor.js": "src/dashboard/editor/code_mirror.ts",
  "tab_replica.js": "src/host/browser/worker.ts",
  "replay.js": "tests/simulator/replay/main.tsx",
  "simulator.js": "tests/simulator/replay/simulator_worker.ts",
  "playground.js": "demo/playground/main.tsx",
  "network.js": "demo/playground/network_worker.ts",
  "replica.js": "demo/playground/member_worker.ts",
};
/** The parts of the style sheet, in order: later rules win. */
const STYLES = [
  "uplot/dist/uPlot.min.css",
  "../src/dashboard/style.css",
  "../src/dashboard/dashboard.css",
  "../src/dashboard/keys/keys.css",
  "../demo/playground/style.css",
];

/**
 * Builds the pages of the checkout `root` into `directory`.
 * @throws {Error} when it cannot be bundled.
 */
export async function buildSite(root: string, directory: string): Promise<void> {
  await Deno.mkdir(directory, { recursive: true });
  const make = async ([name, entry]: [string, string]) =>
    await write(directory, name, await bundle(root, entry));
  // The style sheet is written first, because the page that shows the build's status uses it.
  const styles = STYLES.map((name) => Deno.readTextFile(new URL(import.meta.resolve(name))));
  await write(directory, "style.css", (await Promise.all(styles)).join("\n"));
  await installBundler();
  await Promise.all(Object.entries(SCRIPTS).map(make));
  // The pages are written last, so that their scripts exist once they do.
  const page = await Deno.readTextFile(`${root}/src/dashboard/page.html`);
  for (const [name, script] of Object.entries(PAGES)) {
    const text = page.replace("{script}", script);
    await write(directory, name, name === "cluster.html" ? asDashboard(text) : current(text, name));
  }
  const guide = await Deno.readTextFile(`${root}/demo/playground/guide.html`);
  const text = page.replace(/<script.*/, "").replace('<div id="page"></div>', () => guide);
  await write(directory, "guide.html", current(text, "guide.html"));
}

/** Marks a page's own link in its navigation. */
function current(page: string, name: string): string {
  return page.replace(new RegExp(`(?<=<nav[^]*)href="${name}"`), '$& aria-current="page"');
}

/**
 * The dashboard has a header of its own, so that no link leads between it and a simulated cluster.
 */
function asDashboard(page: string): string {
  return page.replace(/<header>[^]*<\/header>/, "")
    .replace("<title>", () => `<script>${FOLDER_REDIRECT}</script><title>`);
}

/** Writes a file and a gzipped copy, which members serve to clients that accept it. */
async function write(directory: string, name: string, text: string): Promise<void> {
  await Deno.writeFile(`${directory}/${name}.gz`, await promisify(gzip)(text, { level: 9 }));
  await Deno.writeTextFile(`${directory}/${name}`, text);
}

async function bundle(root: string, entry: string): Promise<string> {
  const flags = ["--quiet", "--minify", "--platform", "browser"];
  const result = await runDeno(root, ["bundle", ...flags, entry]);
  if (!result.ok) throw new Error(`Cannot bundle ${entry}:\n${result.output.trim()}`);
  return result.stdout;
}

if (import.meta.main) {
  checkArguments(import.meta.url);
  // `deno task start` runs this beside the starting cluster, which gets priority.
  setPriority(constants.priority.PRIORITY_LOW);
  const directory = Deno.args[0] ?? "dist/site";
  const root = Deno.cwd();
  const build = () => withStamp(root, directory, () => buildSite(root, directory));
  await withStatusPage(directory, build);
  say(`Built the pages in ${directory}/`);
}
