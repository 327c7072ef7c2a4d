import fs from "node:fs";
import process from "node:process";
import { StorageError } from "../errors.ts";
import { codeOf } from "./file_error.ts";
import { openUnsharedInBun } from "./windows_sharing.ts";

/** An operating system lock, held until it is closed or its process exits. */
export interface HeldLock {
  /** Releases the lock. */
  close(): void;
}

/** A shared lock excludes only an exclusive one. */
export type LockMode = "exclusive" | "shared";

/**
 * The flags that make `open` take a lock, which Node passes through but does not name. On macOS:
 * `O_EXLOCK` or `O_SHLOCK` with `O_NONBLOCK`, the lock that Deno takes. On Windows: libuv's
 * `UV_FS_O_EXLOCK`, which denies all other opens.
 */
const LOCKING_OPEN: Readonly<Record<string, Record<LockMode, number>>> = {
  darwin: { exclusive: 0x24, shared: 0x14 },
  win32: { exclusive: 0x1000_0000, shared: 0 },
};
/** The error codes of such an `open` when the lock is held. */
const TAKEN: readonly string[] = ["EAGAIN", "EBUSY"];

/** Whether a lock denies all other opens, and so keeps even its holder from deleting the file. */
export const LOCK_PREVENTS_DELETION: boolean = process.platform === "win32" &&
  process.versions.deno === undefined;

/**
 * Locks an existing file, or a directory with access `r`. All runtimes take the same lock, so they
 * exclude each other.
 * @returns null if it is already locked.
 * @throws {StorageError} if an exclusive lock does not exclude a second one.
 */
export async function tryLock(
  path: string,
  access: "r" | "r+",
  mode: LockMode = "exclusive",
): Promise<HeldLock | null> {
  const lock = await requestLock(path, access, mode);
  if (lock === null || mode === "shared") return lock;
  try {
    // Safety: a runtime or a file system may grant a lock that it does not enforce.
    const second = await requestLock(path, access, mode);
    if (second === null) return lock;
    second.close();
    throw new StorageError(
      `Cannot lock ${path}: the lock was granted twice, so it would not exclude another process. ` +
        "Choose another file system or runtime",
    );
  } catch (error) {
    lock.close();
    throw error;
  }
}

async function requestLock(
  path: string,
  access: "r" | "r+",
  mode: LockMode,
): Promise<HeldLock | null> {
  const isBunOnWindows = process.versions.bun !== undefined && process.platform === "win32";
  try {
    if (process.versions.deno !== undefined) return await tryLockInDeno(path, access, mode);
    if (isBunOnWindows && mode === "exclusive") return openUnsharedInBun(path);
    return await tryLockInNode(path, access, mode);
  } catch (error) {
    if (TAKEN.includes(codeOf(error))) return null;
    throw error;
  }
}

async function tryLockInNode(
  path: string,
  access: "r" | "r+",
  mode: LockMode,
): Promise<HeldLock | null> {
  const flags = access === "r" ? fs.constants.O_RDONLY : fs.constants.O_RDWR;
  const descriptor = fs.openSync(path, flags | (LOCKING_OPEN[process.platform]?.[mode] ?? 0));
  let isOurs = process.platform in LOCKING_OPEN;
  try {
    isOurs ||= await tryFlock(descriptor, path, mode);
  } finally {
    if (!isOurs) fs.closeSync(descriptor);
  }
  return isOurs ? { close: () => fs.closeSync(descriptor) } : null;
}

async function tryLockInDeno(
  path: string,
  access: "r" | "r+",
  mode: LockMode,
): Promise<HeldLock | null> {
  if (!("tryLock" in Deno.FsFile.prototype)) {
    throw new StorageError(
      `Cannot lock ${path}: storage on disk requires Deno 2.7 or newer, and this is Deno ` +
        `${Deno.version.deno}. Run "deno upgrade"`,
    );
  }
  const file = await Deno.open(path, { read: true, write: access === "r+" });
  let isOurs = false;
  try {
    isOurs = await file.tryLock(mode === "exclusive");
  } finally {
    if (!isOurs) file.close();
  }
  return isOurs ? file : null;
}

/**
 * Node cannot call flock(2), so the `flock` program does it on an inherited descriptor. The lock
 * belongs to the open file, and so outlives that program.
 */
async function tryFlock(descriptor: number, path: string, mode: LockMode): Promise<boolean> {
  const { spawn } = await import("node:child_process");
  return await new Promise((resolve, reject) => {
    const refuse = (why: string) => reject(new StorageError(`Cannot lock ${path}: ${why}`));
    const child = spawn("flock", [mode === "shared" ? "-s" : "-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "ignore", descriptor],
    });
    child.once("error", (error) => {
      if (codeOf(error) === "ENOENT") refuse("the `flock` program is missing. Install util-linux");
      else refuse(`cannot run the \`flock\` program: ${error.message}`);
    });
    child.once("exit", (code, signal) => {
      if (signal !== null) return refuse(`the \`flock\` program was ended by ${signal}`);
      if (code === 0 || code === 1) return resolve(code === 0);
      refuse(`this file system does not support locks (flock exited with ${code}). Choose another`);
    });
  });
}
