import { runDeno } from "./run_deno.ts";
import { temporaryDirectory } from "./temporary_directory.ts";

/**
 * Bundles and minifies a page's script and returns the text of each chunk that loads at start.
 * Dynamically imported chunks are left out.
 * @throws {Error} with the bundler's output, if bundling fails.
 */
export async function firstLoadOf(root: string, entry: string): Promise<string[]> {
  using directory = temporaryDirectory("bundle");
  const form = ["--quiet", "--no-lock", "--minify", "--platform", "browser", "--code-splitting"];
  const args = ["bundle", ...form, "--outdir", directory.path, entry];
  const { ok, output } = await runDeno(root, args);
  if (!ok) throw new Error(output.trim());
  const names = new Set([entry.replace(/^.*\//, "").replace(/\.tsx?$/, ".js")]);
  const scripts: string[] = [];
  for (const name of names) {
    const script = await Deno.readTextFile(`${directory.path}/${name}`);
    scripts.push(script);
    for (const [, other] of script.matchAll(/(?:from|import)"\.\/([^"]+)"/g)) names.add(other);
  }
  return scripts;
}

/** The transfer size of `scripts`, each compressed separately. */
export function sentBytesOf(
  scripts: readonly string[],
  compress: (script: string) => { readonly length: number },
): number {
  return scripts.reduce((sum, script) => sum + compress(script).length, 0);
}
