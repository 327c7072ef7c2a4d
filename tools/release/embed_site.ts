import { buildSite } from "../build_site.ts";
import { temporaryDirectory } from "../temporary_directory.ts";

/** The module that carries the pages in a package, without its extension. */
export const SITE_MODULE = "src/api/site/embedded_site";

/** Builds the pages of the tree at `root` in a folder that exists while `use` runs. */
export async function withSite<T>(root: string, use: (site: string) => Promise<T>): Promise<T> {
  using site = temporaryDirectory("site");
  await buildSite(root, site.path);
  return await use(site.path);
}

/** Stores the pages of the folder `site` in `path`, a copy of {@linkcode SITE_MODULE}. */
export async function embedSite(site: string, path: string): Promise<void> {
  const files = [...Deno.readDirSync(site)].map(({ name }) => name).sort()
    .filter((name) => name.endsWith(".gz"))
    .map((name) => [name.slice(0, -".gz".length), Deno.readFileSync(`${site}/${name}`).toBase64()]);
  if (files.length === 0) throw new Error(`Cannot embed the pages: ${site} has none`);
  const source = await Deno.readTextFile(path);
  if (!source.includes("new Map()")) {
    throw new Error(`Cannot embed the pages: ${path} has no empty map`);
  }
  await Deno.writeTextFile(path, source.replace("new Map()", `new Map(${JSON.stringify(files)})`));
}
