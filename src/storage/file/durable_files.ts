/**
 * File operations that survive a power loss. The system may cache writes for half a minute, and may
 * persist a file's name long before its content.
 */
import fs from "node:fs";
import { dirname, resolve, toNamespacedPath } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { codeOf } from "./file_error.ts";
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from "./private_files.ts";
import { retryWhileInUse } from "./windows_sharing.ts";

/** Creates a private directory unless it exists. Its parent must exist. */
export async function makeDirectory(path: string): Promise<void> {
  try {
    await fs.promises.mkdir(path, { mode: PRIVATE_DIRECTORY_MODE });
  } catch (error) {
    if (codeOf(error) === "EEXIST") return;
    throw error;
  }
  await syncDirectory(dirname(resolve(path)));
}

/** Creates a private directory and any missing parents. */
export async function makeDirectories(path: string): Promise<void> {
  const options = { recursive: true, mode: PRIVATE_DIRECTORY_MODE } as const;
  const first = await fs.promises.mkdir(path, options);
  if (first === undefined) return;
  // On Windows, `mkdir` returns a path with the prefix `\\?\`.
  const topLength = toNamespacedPath(resolve(first)).length;
  for (let made = resolve(path); made !== dirname(made); made = dirname(made)) {
    await syncDirectory(dirname(made));
    if (toNamespacedPath(made).length <= topLength) return;
  }
}

/** Writes a private file atomically. */
export async function writeAtomically(path: string, content: string | Uint8Array): Promise<void> {
  // A unique name, because several processes may write the same file at once.
  const draft = `${path}.${crypto.randomUUID()}`;
  await fs.promises.writeFile(draft, "", { mode: PRIVATE_FILE_MODE, flag: "wx" });
  try {
    await fs.promises.writeFile(draft, content);
    await syncFile(draft);
    await renameDurably(draft, path);
  } catch (error) {
    await retryWhileInUse(() => fs.promises.rm(draft, { force: true }));
    throw error;
  }
}

/** Copies a file durably. */
export async function copyDurably(from: string, to: string): Promise<void> {
  await fs.promises.copyFile(from, to);
  await syncFile(to);
  await syncDirectory(dirname(to));
}

/** Renames a file or directory durably, replacing any existing target. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await retryWhileInUse(() => fs.promises.rename(from, to));
  await syncDirectory(dirname(to));
}

/** Makes the names in a directory durable. Windows neither needs nor allows it. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  try {
    await syncFile(path, "r");
  } catch (error) {
    // A confined process may not open its directory's parent. Current file systems then persist the
    // name with the next file synced below it.
    const isForbidden = ["EACCES", "EPERM"].includes(codeOf(error)) ||
      Object(error).name === "NotCapable";
    if (!isForbidden) throw error;
  }
}

async function syncFile(path: string, flags = "r+"): Promise<void> {
  const file = await fs.promises.open(path, flags);
  try {
    await promisify(fs.fsync)(file.fd);
  } finally {
    await file.close();
  }
}
