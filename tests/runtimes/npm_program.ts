import { assert } from "@std/assert";
import { CACHE } from "../support/cache.ts";

/**
 * Installs an npm package into the cache if necessary, and returns its directory.
 *
 * It is not imported, because every user who starts a server would download what `deno.lock` lists.
 *
 * @param flags For `npm install`, such as `--force` for a package of another operating system.
 */
export async function npmPackage(
  name: string,
  version: string,
  flags: readonly string[] = [],
): Promise<string> {
  const directory = `${CACHE}/${name.replace("/", "+")}-${version}`;
  await exclusively(
    `${directory}.lock`,
    () => install(directory, [...flags, `${name}@${version}`]),
  );
  return `${directory}/node_modules/${name}`;
}

async function install(directory: string, args: readonly string[]): Promise<void> {
  if (await Deno.stat(`${directory}/installed`).catch(() => null) !== null) return;
  await Deno.mkdir(directory, { recursive: true });
  const flags = ["--no-save", "--no-audit", "--no-fund", "--ignore-scripts"];
  const { success, stderr } = await new Deno.Command("npm", {
    args: ["install", "--prefix", directory, ...flags, ...args],
    stdin: "null",
  }).output();
  assert(success, new TextDecoder().decode(stderr));
  // Written last, so that an interrupted installation is repeated.
  await Deno.writeTextFile(`${directory}/installed`, "");
}

/** Runs `work` while holding an exclusive lock on `path`. */
export async function exclusively<T>(path: string, work: () => Promise<T>): Promise<T> {
  await Deno.mkdir(CACHE, { recursive: true });
  using file = await Deno.open(path, { create: true, write: true });
  await file.lock(true);
  return await work();
}

/** The path of an executable in an npm package. */
export async function npmProgram(name: string, version: string, path: string): Promise<string> {
  return `${await npmPackage(name, version)}/${path}`;
}
