import { buildSite } from "../build_site.ts";

/** The module that carries the pages in a package, without its extension. */
export const SITE_MODULE = "src/api/site/embedded_site";

/**
 * Builds the pages of the tree at `root` and stores them in `path`, a copy of
 * {@linkcode SITE_MODULE}.
 */
export async function embedSite(root: string, path: string): Promise<void> {
  const site = await Deno.makeTempDir({ prefix: "kvorum-site-" });
  try {
    await buildSite(root, site);
    const files = [...Deno.readDirSync(site)].map(({ name }) => name).sort()
      .filter((name) => name.endsWith(".gz"))
      .map((
        name,
      ) => [name.slice(0, -".gz".length), Deno.readFileSync(`${site}/${name}`).toBase64()]);
    const source = await Deno.readTextFile(path);
    if (!source.includes("new Map()")) {
      throw new Error(`Cannot embed the pages: ${path} has no empty map`);
    }
    await Deno.writeTextFile(
      path,
      source.replace("new Map()", `new Map(${JSON.stringify(files)})`),
    );
  } finally {
    await Deno.remove(site, { recursive: true });
  }
}
