/**
 * Type-checks and runs the examples in doc comments, each as a module and a test of its own.
 *
 * `deno test --doc` would load the product again for each example, which takes far longer than the
 * example itself.
 */
import { runDeno } from "./run_deno.ts";
import { sourceFiles } from "./source_files.ts";
import { failuresIn } from "./tally.ts";
import { temporaryDirectory } from "./temporary_directory.ts";

/** Deno cannot load this module, so its examples are type-checked but not run. */
export const WORKERS_ONLY = "src/integrations/cloudflare";

const BLOCK = /^ *\* ```ts\n(.*?)^ *\* ```$/gms;
const MARGIN = /^ *\* ?/gm;
/** Matches an example that would affect those after it. */
const PATCHES_GLOBALS = /\binstallDenoKv\(/;

/** The code of each example below `root`, by its file and line. */
function examplesBelow(root: string): [place: string, code: string][] {
  const files = ["mod.ts", ...sourceFiles(root, "src")];
  return files.filter((file) => !file.startsWith(WORKERS_ONLY)).flatMap((file) => {
    const text = Deno.readTextFileSync(`${root}/${file}`);
    return [...text.matchAll(BLOCK)].map(({ index, 1: code }): [string, string] => {
      const line = text.slice(0, index).split("\n").length;
      return [`${file}:${line}`, code.replace(MARGIN, "")];
    });
  });
}

/** Reports the examples below `root` that have a type error, throw, warn, or leak a resource. */
export async function checkExamples(root: string): Promise<string[]> {
  using folder = temporaryDirectory("examples");
  const entries = new Set<string>();
  for (const [place, code] of examplesBelow(root)) {
    const name = place.replace(/[/:]/g, "-");
    Deno.writeTextFileSync(`${folder.path}/${name}.mts`, code);
    // Deno gives each entry an isolate of its own.
    const entry = `${folder.path}/${PATCHES_GLOBALS.test(code) ? name : "shared"}_test.ts`;
    const test = `Deno.test("${place}", async () => {
      const warnings: unknown[] = [];
      console.warn = (...parts) => warnings.push(...parts);
      await import("./${name}.mts");
      if (warnings.length > 0) throw new Error("It warns: " + warnings.join(" "));
    });\n`;
    Deno.writeTextFileSync(entry, test, { append: true });
    entries.add(entry);
  }
  if (entries.size === 0) return ["No doc comment has an example"];
  const args = ["test", "--quiet", "-A", "--unstable-kv", "--config=deno.json", ...entries];
  const { ok, output } = await runDeno(root, args);
  return ok ? [] : [failuresIn(output).trim()];
}
