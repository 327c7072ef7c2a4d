/** Bundling starts a program, so it stays out of `site.ts`, which unit tests import. */
import { fileURLToPath } from "node:url";
import { bundleWith, cachedRelease, RELEASES, ROOT } from "../../../upgrade/releases.ts";
import type { Scripts } from "./browser.ts";

/** Bundles the scripts of a release, by default of the checkout. */
export async function scriptsOf(version?: string): Promise<Scripts> {
  const root = version === undefined ? ROOT : (await cachedRelease(RELEASES[version])).root;
  const bundle = (name: string) => bundleWith(root, fileURLToPath(import.meta.resolve(name)));
  return { page: await bundle("./page_script.ts"), worker: await bundle("./worker_script.ts") };
}
