import { existsSync, mkdirSync, realpathSync, statSync } from "node:fs";
import module from "node:module";
import { homedir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import process from "node:process";
import { attempt } from "./attempt.ts";

/** Whether only this user and root can change or replace a directory, given by its real path. */
function isPrivate(directory: string, mayBeSticky = false): boolean {
  const { uid, mode } = statSync(directory);
  // In a sticky directory, such as /tmp, other users can add entries but cannot replace ours.
  const isShared = (mode & 0o022) !== 0 && !(mayBeSticky && mode & 0o1000);
  if (isShared || uid !== 0 && uid !== process.geteuid!()) return false;
  return directory === "/" || isPrivate(dirname(directory), true);
}

/** Creates a directory, and returns its real path; null if another user could change it. */
function privateDirectory(path: string): string | null {
  if (!existsSync(path)) {
    if (privateDirectory(dirname(path)) === null) return null;
    mkdirSync(path, { recursive: true, mode: 0o700 });
  }
  const real = realpathSync.native(path);
  return isPrivate(real) ? real : null;
}

/**
 * Keeps compiled code for the next command. Safety: Node.js runs what it finds in the cache, and
 * its default is in the temporary directory, where another user could have put it.
 */
export function cacheCompiledCode(): void {
  if (process.platform === "win32") return;
  const directory = attempt(() => {
    const caches = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
    return isAbsolute(caches) ? privateDirectory(join(caches, "kvorum")) : null;
  });
  if (directory !== null) module.enableCompileCache(directory);
}
