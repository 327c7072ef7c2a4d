/**
 * Loads the packages that only tests use, which `config.json` and `config.lock` pin.
 *
 * Why: Deno adds every `npm:` specifier that it resolves to `deno.lock`, and `deno task start`
 * downloads all of that file. Deno does not record `require`.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { CACHE } from "../cache.ts";

/** The exports of a package. They have types only under the flags of `static_imports.ts`. */
// deno-lint-ignore no-explicit-any
export type Untyped = any;

let installed: string | undefined;

/**
 * Returns the exports of a package, and installs it in the cache if necessary.
 *
 * It is synchronous, because a top-level `await` would change the order in which test files load.
 */
export function requirePackage(name: string): Untyped {
  installed ??= install();
  return createRequire(resolve(installed, "deno.json"))(name);
}

function install(): string {
  const [config, lock] = ["config.json", "config.lock"]
    .map((name) => Deno.readTextFileSync(new URL(name, import.meta.url)));
  const hash = createHash("sha256").update(config).update(lock).digest("hex").slice(0, 16);
  const directory = resolve(CACHE, `packages-${hash}`);
  Deno.mkdirSync(directory, { recursive: true });
  using turn = Deno.openSync(`${directory}.lock`, { create: true, write: true });
  turn.lockSync(true);
  if (existsSync(`${directory}/installed`)) return directory;
  Deno.writeTextFileSync(`${directory}/deno.json`, config);
  Deno.writeTextFileSync(`${directory}/deno.lock`, lock);
  runDeno(directory, "install", "--frozen");
  // fast-check is only an ES module, whose own imports Deno would look up in the checkout.
  const fastCheck = JSON.parse(config).imports["fast-check"];
  runDeno(directory, "bundle", "--format=cjs", "--output=fast-check.cjs", fastCheck);
  // Written last, so that an interrupted installation is repeated.
  Deno.writeTextFileSync(`${directory}/installed`, "");
  return directory;
}

function runDeno(cwd: string, ...args: string[]): void {
  const command = new Deno.Command(Deno.execPath(), {
    args: ["--quiet", ...args],
    cwd,
    stdin: "null",
  });
  const { success, stderr } = command.outputSync();
  if (!success) {
    throw new Error(`Cannot install the tests' packages:\n${new TextDecoder().decode(stderr)}`);
  }
}
