/** Compiles programs against the installed package, as a user's `tsc --strict` does. */
import { dirname } from "node:path";
import { npmPackage } from "../runtimes/npm_program.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { installedTarball } from "./installed.ts";

/** A new project whose only packages are the installed one and Node's types. */
export async function typedProject(): Promise<string> {
  const project = tempDirectory();
  const { project: installed } = await installedTarball();
  const nodeTypes = await npmPackage("@types/node", "26.6.13");
  Deno.mkdirSync(`${project}/node_modules`);
  Deno.symlinkSync(`${installed}/node_modules/@kvorum`, `${project}/node_modules/@kvorum`);
  Deno.symlinkSync(dirname(nodeTypes), `${project}/node_modules/@types`);
  return project;
}

/**
 * Returns the compiler's errors, also those in the package's declarations. Each starts with the
 * name of its file.
 *
 * @param programs The text of each file, by its name.
 * @param lib The built-in declarations, such as `dom`.
 */
export async function typeErrorsOf(
  programs: Readonly<Record<string, string>>,
  lib: readonly string[],
): Promise<string[]> {
  const cwd = await typedProject();
  for (const [name, text] of Object.entries(programs)) {
    Deno.writeTextFileSync(`${cwd}/${name}`, text);
  }
  const options = { strict: true, noEmit: true, module: "nodenext", target: "esnext" };
  const compilerOptions = { ...options, lib, types: ["node"] };
  Deno.writeTextFileSync(`${cwd}/tsconfig.json`, JSON.stringify({ compilerOptions }));
  const args = [`${await npmPackage("typescript", "7.1.2")}/bin/tsc`];
  const { success, stdout, stderr } = await new Deno.Command("node", { args, cwd }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  return success ? [] : output.trim().split(/\n(?=\S)/);
}
