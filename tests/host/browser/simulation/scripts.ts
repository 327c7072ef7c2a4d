/** Bundling starts a program, so it stays out of `site.ts`, which unit tests import. */
import { fileURLToPath } from "node:url";
import { bundleWith, ROOT } from "../../../upgrade/releases.ts";
import type { Scripts } from "./browser.ts";

/** Bundles the scripts of the page and of its worker. */
export async function bundleScripts(): Promise<Scripts> {
  const bundle = (name: string) => bundleWith(ROOT, fileURLToPath(import.meta.resolve(name)));
  return { page: await bundle("./page_script.ts"), worker: await bundle("./worker_script.ts") };
}
