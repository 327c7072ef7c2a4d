/** The features of an operating system that a test may need, for its `ignore` option. */
import { lstatSync, symlinkSync } from "node:fs";

/**
 * Windows has no file modes, advisory locks, Unix sockets, `/dev` or signals that a process can
 * handle. It can neither sync a directory nor replace an open file.
 */
export const IS_WINDOWS: boolean = Deno.build.os === "windows";

/** Windows allows symbolic links only to administrators, or in developer mode. */
export function lacksSymlinks(): boolean {
  if (!IS_WINDOWS) return false;
  const directory = Deno.makeTempDirSync();
  try {
    symlinkSync("target", `${directory}/link`, "file");
    return !lstatSync(`${directory}/link`).isSymbolicLink();
  } catch {
    return true;
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}
