/**
 * Bundles a test program that imports `@kvorum/kvorum`. The short suite resolves that to the
 * source, and the soak run to the npm package as it is built for a release.
 */
import { assertMatch } from "@std/assert";
import { cpSync } from "node:fs";
import { buildLibrary } from "../../tools/release/library.ts";
import { run } from "../../tools/release/npm_package.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { builtOnce, ROOT } from "./built_once.ts";
import { scaled } from "./soak.ts";
import { tempDirectory } from "./temp_directory.ts";

const EXTERNAL = ["cloudflare:workers", "workerd:unsafe", "node:async_hooks"];
const bundles = new Map<string, Promise<string>>();

/** Returns the text of one ES module for browsers and workerd. Each entry is bundled once. */
export function bundleProgram(entry: URL): Promise<string> {
  const bundle = bundles.get(entry.href) ?? scaled(fromSource, fromPackage)(entry);
  bundles.set(entry.href, bundle);
  return bundle;
}

/**
 * A new project directory in which the packed package is installed, deleted when the test ends.
 * The package is packed and installed once per state of the sources.
 */
export async function installedPackage(): Promise<string> {
  const installed = await builtOnce("project", packAndInstall);
  const project = tempDirectory();
  cpSync(installed, project, { recursive: true, verbatimSymlinks: true });
  return project;
}

function fromSource(entry: URL, external = EXTERNAL): Promise<string> {
  const flags = external.map((name) => `--external=${name}`);
  const args = [
    "bundle",
    "--quiet",
    "--config=deno.json",
    "--platform=browser",
    ...flags,
    entry.href,
  ];
  return run(Deno.execPath(), args, { cwd: ROOT });
}

/** Bundles the program's own files in the checkout, and then the package in the project. */
async function fromPackage(entry: URL): Promise<string> {
  const packaged = ["@kvorum/kvorum", "@kvorum/kvorum/*", "*/client/mod.ts"];
  // The checker in `src/host/verify/` imports the client's entry point by its path.
  const program = (await fromSource(entry, [...EXTERNAL, ...packaged]))
    .replaceAll(/from "[^"]*\/client\/mod\.ts"/g, 'from "@kvorum/kvorum"');
  assertMatch(program, /from "@kvorum\/kvorum/, `${entry} must import the package by name`);
  const project = await installedPackage();
  const path = await Deno.makeTempFile({ dir: project, suffix: ".js" });
  await Deno.writeTextFile(path, program);
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.25.5", "bin/esbuild");
  const flags = ["--bundle", "--format=esm", "--target=es2024", "--log-level=error"];
  const external = EXTERNAL.map((name) => `--external:${name}`);
  return await run(esbuild, [...flags, ...external, path], { cwd: project });
}

async function packAndInstall(project: string): Promise<void> {
  const library = `${project}/library`;
  await buildLibrary(ROOT, library);
  const tarball = (await run("npm", ["pack", "--silent", library], { cwd: project })).trim();
  await Deno.remove(library, { recursive: true });
  await Deno.writeTextFile(`${project}/package.json`, '{ "type": "module" }');
  await run("npm", ["install", "--no-audit", "--no-fund", `./${tarball}`], { cwd: project });
}
