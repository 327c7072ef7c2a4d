import { run } from "./npm_package.ts";

/**
 * Later releases download JSR's tool for `deno pack` and `deno publish`, and fail with "No jsr CLI
 * version matches" on a network that lacks it.
 */
const VERSION = "2.9.6";

/** Installs the Deno that runs `deno pack` and `deno publish`, and returns its path. */
export async function jsrDeno(): Promise<string> {
  const args = ["-y", `deno@${VERSION}`, "eval", "console.log(Deno.execPath())"];
  return (await run("npx", args)).trim();
}
