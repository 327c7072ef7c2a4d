/** Lists source files in the same order on every machine. */
import { existsSync, statSync } from "node:fs";

const SKIPPED = new Set([".git", "node_modules", "kvorum-data", "dist", "coverage", "vectors"]);

/**
 * The sorted paths, relative to `root`, of the files below `folder` whose names match `pattern`.
 */
export function sourceFiles(root: string, folder: string, pattern = /\.tsx?$/): string[] {
  if (!existsSync(`${root}/${folder}`)) return [];
  const found: string[] = [];
  for (const entry of Deno.readDirSync(`${root}/${folder}`)) {
    const path = folder === "." ? entry.name : `${folder}/${entry.name}`;
    if (entry.isDirectory && !SKIPPED.has(entry.name)) {
      found.push(...sourceFiles(root, path, pattern));
    } else if (entry.isFile && pattern.test(entry.name)) found.push(path);
  }
  return found.sort();
}

/** Whether `path` below `root` is a file. */
export function isFile(root: string, path: string): boolean {
  return statSync(`${root}/${path}`, { throwIfNoEntry: false })?.isFile() ?? false;
}
