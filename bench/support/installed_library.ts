/** Loads the library from the installed package, so that a benchmark measures what users run. */
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { installedTarball } from "../../tests/package/installed.ts";

/** Child processes inherit the project's path, so they need not hash the sources to find it. */
const VARIABLE = "KVORUM_BENCH_PROJECT";
const project = Deno.env.get(VARIABLE) ?? (await installedTarball()).project;
Deno.env.set(VARIABLE, project);

/** The URL of an entry point of the package, such as `@kvorum/kvorum/serverless`. */
export function installedUrl(specifier: string): string {
  return pathToFileURL(createRequire(`${project}/`).resolve(specifier)).href;
}

/** Imports such an entry point. */
export function importInstalled<Module>(specifier: string): Promise<Module> {
  return import(installedUrl(specifier));
}
