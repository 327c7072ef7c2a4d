import { cpSync } from "node:fs";
import { buildSite } from "../../tools/build_site.ts";
import { builtOnce, ROOT } from "./built_once.ts";

/** The folders that the pages are built from, besides the product. */
export const SITE_INPUTS = ["demo/playground", "tests/simulator", "tools"];

/** Copies the dashboard, the playground and the replay page into `directory`. */
export async function copySite(directory: string): Promise<void> {
  const site = await builtOnce("site", (output) => buildSite(ROOT, output), SITE_INPUTS);
  cpSync(site, directory, { recursive: true });
}
