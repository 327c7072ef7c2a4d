/**
 * The bundler and the type checker cannot follow `requirePackage`. These flags replace each module
 * of this folder with its package, and lock it without a change to `deno.lock`.
 */
import { existsSync } from "node:fs";
import config from "./config.json" with { type: "json" };

/** Flags of `deno bundle` and `deno check`. They name files that last until disposal. */
export interface StaticImports extends Disposable {
  readonly flags: readonly string[];
}

/** Returns the flags for the checkout `root`. The command fails if its lock file is outdated. */
export function staticImports(root: string): StaticImports {
  const own: Record<string, string> = readJson(`${root}/deno.json`).imports ?? {};
  const imports = { ...own };
  // Only in `deno.json` does an entry also cover the files of its package.
  for (const [name, target] of Object.entries(own)) {
    imports[`${name}/`] = `${target.replace(":", ":/")}/`;
  }
  for (const [name, target] of Object.entries(config.imports)) {
    imports[new URL(`${name.replaceAll("-", "_")}.ts`, import.meta.url).href] = target;
  }
  const directory = Deno.makeTempDirSync({ prefix: "kvorum-imports-" });
  // fast-check has no default export, which its module here provides.
  const withDefault = `export * as default from "${config.imports["fast-check"]}";`;
  Deno.writeTextFileSync(`${directory}/fast_check.ts`, withDefault);
  imports[import.meta.resolve("./fast_check.ts")] = "./fast_check.ts";
  const pins = readJson(new URL("config.lock", import.meta.url));
  const lock = existsSync(`${root}/deno.lock`) ? readJson(`${root}/deno.lock`) : {};
  const merged = {
    version: pins.version,
    ...lock,
    specifiers: { ...pins.specifiers, ...lock.specifiers },
    npm: { ...pins.npm, ...lock.npm },
  };
  Deno.writeTextFileSync(`${directory}/imports.json`, JSON.stringify({ imports }));
  Deno.writeTextFileSync(`${directory}/deno.lock`, JSON.stringify(merged));
  return {
    flags: [`--import-map=${directory}/imports.json`, `--lock=${directory}/deno.lock`, "--frozen"],
    [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }),
  };
}

function readJson(path: string | URL) {
  return JSON.parse(Deno.readTextFileSync(path));
}
