import { runDeno } from "./run_deno.ts";

/**
 * Makes Deno download esbuild, unless it is cached. Call it before bundling in parallel: with an
 * empty cache each `deno bundle` installs esbuild and deletes the files that the others are
 * copying.
 *
 * @throws {Error} if the download fails.
 */
export async function installBundler(): Promise<void> {
  // Any small module will do. `deno task start` may not write a temporary one.
  const args = ["bundle", "--quiet", "--no-config", "--no-lock", "say.ts"];
  const { ok, output } = await runDeno(import.meta.dirname!, args);
  if (!ok) throw new Error(`Cannot install the bundler:\n${output.trim()}`);
}
