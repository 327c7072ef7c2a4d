/** Builds an artifact once per state of the sources, for all test processes. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { isFile, sourceFiles } from "../../tools/source_files.ts";
import { exclusively } from "../runtimes/npm_program.ts";
import { CACHE } from "./cache.ts";

/** The checkout. */
export const ROOT: string = fileURLToPath(new URL("../..", import.meta.url)).slice(0, -1);

const BUILDS = `${CACHE}/builds`;

const ROOT_FILES = ["deno.json", "deno.lock", "package.json", "mod.ts", "README.md"];

/** A build that no process has requested for this long is deleted. No test file runs as long. */
const UNUSED_MS_MAX = 2 * 3_600_000;

/** The hash of the sources, for each list of further folders. */
const hashes = new Map<string, string>();

function hashSources(inputs: readonly string[]): string {
  const hash = createHash("sha256");
  const paths = ["src", "tools/release", ...inputs].flatMap((folder) =>
    sourceFiles(ROOT, folder, /./)
  );
  // The copy in which a mutant runs has no README.
  const rootFiles = ROOT_FILES.filter((path) => isFile(ROOT, path));
  for (const path of [...rootFiles, ...paths]) {
    hash.update(path).update(Deno.readFileSync(`${ROOT}/${path}`));
  }
  return hash.digest("hex").slice(0, 16);
}

/**
 * Returns a directory that `build` has filled from the current sources. Do not write to it.
 * Checkouts with the same sources share it.
 *
 * @param inputs Further folders that the build reads.
 */
export async function builtOnce(
  name: string,
  build: (directory: string) => Promise<void>,
  inputs: readonly string[] = [],
): Promise<string> {
  const key = inputs.join();
  if (!hashes.has(key)) hashes.set(key, hashSources(inputs));
  const directory = `${BUILDS}/${name}-${hashes.get(key)}`;
  await Deno.mkdir(directory, { recursive: true });
  await Deno.utime(directory, new Date(), new Date());
  const output = `${directory}/output`;
  await exclusively(`${directory}/lock`, async () => {
    if (existsSync(`${directory}/complete`)) return;
    await exclusively(`${BUILDS}.lock`, deleteUnused);
    if (existsSync(output)) await Deno.remove(output, { recursive: true });
    await Deno.mkdir(output);
    await build(output);
    await Deno.writeTextFile(`${directory}/complete`, "");
  });
  return output;
}

/** Returns a script that `bundle` has made from the current sources and test programs. */
export async function bundledOnce(name: string, bundle: () => Promise<string>): Promise<string> {
  const write = async (output: string) =>
    await Deno.writeTextFile(`${output}/script`, await bundle());
  const portable = name.replaceAll(ROOT, "").replaceAll(/\W+/g, "_");
  const directory = await builtOnce(`bundle_${portable}`, write, ["tests", "demo"]);
  return await Deno.readTextFile(`${directory}/script`);
}

async function deleteUnused(): Promise<void> {
  for (const { name } of [...Deno.readDirSync(BUILDS)]) {
    const unusedMs = Date.now() - Deno.statSync(`${BUILDS}/${name}`).mtime!.getTime();
    if (unusedMs > UNUSED_MS_MAX) await Deno.remove(`${BUILDS}/${name}`, { recursive: true });
  }
}
