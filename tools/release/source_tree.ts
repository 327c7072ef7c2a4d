import { cp } from "node:fs/promises";
import { temporaryDirectory } from "../temporary_directory.ts";
import { writeJson } from "./npm_package.ts";

/** What the packages are built from. */
const PATHS = [
  "mod.ts",
  "src",
  "demo",
  "tests/simulator",
  "tests/support",
  "tools/release/command",
  "README.md",
  "LICENSE",
  "deno.lock",
];

/**
 * Makes a temporary copy of the checkout without `std/`, the workspace that stands in for `@std`
 * where JSR is unreachable. Whatever is built from it takes `@std` from JSR.
 */
export async function copySource(checkout: string): Promise<Disposable & { path: string }> {
  const copy = temporaryDirectory("source");
  for (const path of PATHS) {
    await cp(`${checkout}/${path}`, `${copy.path}/${path}`, { recursive: true });
  }
  const { workspace: _std, tasks: _tasks, lint: _lint, ...config } = JSON.parse(
    await Deno.readTextFile(`${checkout}/deno.json`),
  );
  await writeJson(`${copy.path}/deno.json`, config);
  return copy;
}
