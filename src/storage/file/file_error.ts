import { existsSync } from "node:fs";
import { messageOf } from "../../base/error_message.ts";
import { StorageError } from "../errors.ts";

/** The advice for each system error code. */
const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: "there is no such directory. Create it, or choose another",
  ENOTDIR: "part of the path is a file, not a directory. Choose another path",
  EACCES: "permission denied. Give this user write access, or choose another directory",
  EPERM: "permission denied. Give this user write access, or choose another directory",
  EBUSY: "another program has a file open. Exclude the directory from virus scans and file backups",
  EROFS: "the file system is read-only. Mount it writable, or choose another directory",
  ENOSPC:
    "the disk is full. Free some space and restart; no acknowledged write is lost. If the member's " +
    "own data fills it, see docs/operate/backup.md, Recover from a full disk",
  EDQUOT: "the disk quota is exceeded. Free some space and restart; no acknowledged write is lost",
  EIO: "the disk reported an I/O error. Replace the disk, and then this member",
};

/** Converts a file system error into a storage error with advice. */
export function explainFileError(error: unknown, what: string): StorageError {
  if (error instanceof StorageError) return error;
  const advice = error instanceof Error && error.name === "NotCapable"
    ? "Deno denied access. Run with --allow-read and --allow-write"
    : ADVICE[codeOf(error)] ?? messageOf(error);
  return new StorageError(`Cannot use ${what}: ${advice}`, { cause: error });
}

/** The system error code, such as `ENOENT`, or "" if there is none. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

/**
 * Whether a path exists. Returns false if access is denied; opening the path reports that error.
 */
export function isVisible(path: string): boolean {
  try {
    return existsSync(path);
  } catch {
    // Deno denied access. Opening the path reports that, and names the permissions to grant.
    return false;
  }
}
