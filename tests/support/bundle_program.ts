/**
 * Bundles a test program that imports `@kvorum/kvorum`. That resolves to the source, or in the
 * gate and the full run to the npm package as it is built for a release.
 */
import { assertMatch } from "@std/assert";
import { cpSync } from "node:fs";
import { basename, dirname, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "../../tools/release/npm_package.ts";
import { installedTarball } from "../package/installed.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { bundledOnce, ROOT } from "./built_once.ts";
import { staticImports } from "./packages/static_imports.ts";
import { IS_PACKED } from "./size.ts";
import { tempDirectory } from "./temp_directory.ts";

const EXTERNAL = ["cloudflare:workers", "workerd:unsafe", "node:async_hooks"];
const bundles = new Map<string, Promise<string>>();

/** Returns the text of one ES module for browsers and workerd. Each entry is bundled once. */
export function bundleProgram(entry: URL): Promise<string> {
  const bundle = bundles.get(entry.href) ?? (IS_PACKED ? sharedFromPackage : fromSource)(entry);
  bundles.set(entry.href, bundle);
  return bundle;
}

/** A new project directory in which the packed package is installed, deleted when the test ends. */
export async function installedPackage(): Promise<string> {
  const { project: installed } = await installedTarball();
  const project = tempDirectory();
  cpSync(installed, project, { recursive: true, verbatimSymlinks: true });
  return project;
}

async function fromSource(entry: URL, external = EXTERNAL): Promise<string> {
  using imports = staticImports(ROOT);
  const flags = external.map((name) => `--external=${name}`);
  const args = [
    "bundle",
    "--quiet",
    "--config=deno.json",
    "--platform=browser",
    ...imports.flags,
    ...flags,
    entry.href,
  ];
  return await run(Deno.execPath(), args, { cwd: ROOT });
}

/** All processes share the bundles of the checkout's programs, for each build of the package. */
async function sharedFromPackage(entry: URL): Promise<string> {
  const path = fileURLToPath(entry);
  if (!path.startsWith(ROOT + sep)) return await fromPackage(entry);
  const build = basename(dirname((await installedTarball()).project));
  return await bundledOnce(`${build} ${path}`, () => fromPackage(entry));
}

/** Bundles the program's own files in the checkout, and then the package in the project. */
async function fromPackage(entry: URL): Promise<string> {
  const packaged = ["@kvorum/kvorum", "@kvorum/kvorum/*", "*/client/mod.ts", "*/entries/client.ts"];
  // The checker in `src/server/verify/` imports the client's entry point by its path.
  const program = (await fromSource(entry, [...EXTERNAL, ...packaged]))
    .replaceAll(/from "[^"]*\/(?:client\/mod|entries\/client)\.ts"/g, 'from "@kvorum/kvorum"');
  assertMatch(program, /from "@kvorum\/kvorum/, `${entry} must import the package by name`);
  const path = `${tempDirectory()}/program.js`;
  await Deno.writeTextFile(path, program);
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const flags = ["--bundle", "--format=esm", "--target=es2024", "--log-level=error"];
  const external = EXTERNAL.map((name) => `--external:${name}`);
  const { project } = await installedTarball();
  const env = { NODE_PATH: `${project}/node_modules` };
  return await run(esbuild, [...flags, ...external, path], { cwd: project, env });
}
