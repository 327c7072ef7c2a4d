/** Remembers which jobs of the full run have passed on one tree. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { CACHE } from "../../tests/support/cache.ts";
import { isCheckedOut } from "./git.ts";

const DIRECTORY = `${CACHE}/passes`;

/** The names of the jobs that have passed on a tree. */
export function passesOn(tree: string): Set<string> {
  const path = `${DIRECTORY}/${tree}`;
  return new Set(existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : []);
}

/** Records a pass, unless the checkout differs from the tree: the job then tested other code. */
export function recordPass(tree: string, job: string): void {
  if (!isCheckedOut(tree)) return;
  mkdirSync(DIRECTORY, { recursive: true });
  appendFileSync(`${DIRECTORY}/${tree}`, `${job}\n`);
}
