/**
 * Builds the manual as a static site, with VitePress.
 *
 * VitePress has its own manifest in `vitepress/` and is installed only here. In `deno.json`, every
 * user who starts a cluster from a checkout would download it.
 */
import { cpSync, existsSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { run } from "../release/npm_package.ts";
import { readSiteSource } from "./pages.ts";

/**
 * Replaces the playground's page that says where the manual is. The playground may be in a frame.
 */
const TO_MANUAL = `<!doctype html><meta charset="utf-8"><title>Kvorum</title>
<script>top.location.href = new URL("../start/getting_started.html", location.href)</script>
`;

/** Options of {@linkcode buildManual}. */
export interface ManualOptions {
  /** The absolute path of the checkout. */
  readonly root: string;
  /** The absolute path of the folder for the site. Its contents are replaced. */
  readonly output: string;
  /** The folder that keeps VitePress between builds. */
  readonly workFolder: string;
  /** The path at which the site will be served, with a slash at both ends. */
  readonly base: string;
  /** Writes the playground into a folder. */
  readonly writePlayground: (folder: string) => Promise<void>;
}

/**
 * Builds the site.
 * @throws {Error} if a link leads to no page, or a page cannot be rendered.
 */
export async function buildManual(options: ManualOptions): Promise<void> {
  const { root, output, workFolder, base } = options;
  const template = `${root}/tools/docs/vitepress`;
  await installVitePress(template, workFolder);

  const source = `${workFolder}/site`;
  rmSync(source, { recursive: true, force: true });
  const { pages, sidebar, llms } = await readSiteSource(root);
  await writePages(source, pages);
  cpSync(`${root}/docs/images`, `${source}/images`, { recursive: true });
  cpSync(`${template}/config`, `${source}/.vitepress`, { recursive: true });
  await Deno.writeTextFile(`${source}/.vitepress/site.json`, JSON.stringify({ base, sidebar }));
  const vitePress = `${workFolder}/node_modules/vitepress/bin/vitepress.js`;
  await run("node", [vitePress, "build", source, "--outDir", output], { cwd: workFolder });

  // Coding assistants read each page's Markdown, beside its HTML.
  await writePages(output, pages);
  await Deno.writeTextFile(`${output}/llms.txt`, llms);
  // VitePress renames the images, but the Markdown does not know that.
  cpSync(`${root}/docs/images`, `${output}/images`, { recursive: true });

  await options.writePlayground(`${output}/playground`);
  await Deno.writeTextFile(`${output}/playground/guide.html`, TO_MANUAL);
  // A server would prefer the compressed copy of the page that was just replaced.
  await Deno.remove(`${output}/playground/guide.html.gz`);
}

async function writePages(folder: string, pages: ReadonlyMap<string, string>): Promise<void> {
  for (const [path, markdown] of pages) {
    await Deno.mkdir(dirname(`${folder}/${path}`), { recursive: true });
    await Deno.writeTextFile(`${folder}/${path}`, markdown);
  }
}

async function installVitePress(template: string, folder: string): Promise<void> {
  const lock = await Deno.readTextFile(`${template}/package-lock.json`);
  const marker = `${folder}/node_modules/.installed`;
  if (existsSync(marker) && await Deno.readTextFile(marker) === lock) return;
  for (const name of ["package.json", "package-lock.json"]) {
    cpSync(`${template}/${name}`, `${folder}/${name}`);
  }
  await run("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], { cwd: folder });
  // Written last, so that an interrupted installation is repeated.
  await Deno.writeTextFile(marker, lock);
}
