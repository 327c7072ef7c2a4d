import { createRequire } from "node:module";
import { run } from "../../tools/release/npm_package.ts";
import { npmPackage, npmProgram } from "../runtimes/npm_program.ts";
import { tempDirectory } from "../support/temp_directory.ts";

/** Loads a package as one file, because Deno cannot require all of Express's dependencies. */
// deno-lint-ignore no-explicit-any -- each package has its own exports
export async function loadPackage(name: string, version: string): Promise<any> {
  const path = `${tempDirectory()}/package.cjs`;
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const entry = createRequire(`${await npmPackage(name, version)}/`).resolve(name);
  await run(esbuild, [
    entry,
    "--bundle",
    "--platform=node",
    "--log-level=error",
    `--outfile=${path}`,
  ]);
  return createRequire(import.meta.url)(path);
}
