/** Records which sources a directory of pages was built from, so that a task can reuse them. */
import { createHash } from "node:crypto";
import { rmSync } from "node:fs";
import { isFile, sourceFiles } from "./source_files.ts";

const STAMP = ".sources";
/** The replay page bundles the simulator, and with it helpers from other folders of `tests/`. */
const FOLDERS = ["src", "std", "demo", "tests", "tools"];
const FILES = ["deno.json", "deno.lock", "mod.ts"];

/** Whether `directory` holds a complete build of the current sources of the checkout `root`. */
export function isCurrent(root: string, directory: string): boolean {
  return isFile(directory, STAMP) &&
    Deno.readTextFileSync(`${directory}/${STAMP}`) === hashSources(root);
}

/** Runs `build`, and stamps `directory` if it succeeds. An edit during the build outdates it. */
export async function withStamp(
  root: string,
  directory: string,
  build: () => Promise<void>,
): Promise<void> {
  const hash = hashSources(root);
  rmSync(`${directory}/${STAMP}`, { force: true });
  await build();
  await Deno.writeTextFile(`${directory}/${STAMP}`, hash);
}

function hashSources(root: string): string {
  const hash = createHash("sha256");
  const paths = [
    ...FILES.filter((path) => isFile(root, path)),
    ...FOLDERS.flatMap((folder) => sourceFiles(root, folder, /./)),
  ];
  for (const path of paths) hash.update(path).update(Deno.readFileSync(`${root}/${path}`));
  return hash.digest("hex");
}
