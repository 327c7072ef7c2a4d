/**
 * On Windows, an open file can keep other programs from opening, replacing or deleting it.
 * Ref: `dwShareMode` of CreateFileW; libuv src/win/fs.c and error.c.
 */
import { Buffer } from "node:buffer";
import fs from "node:fs";
import { toNamespacedPath } from "node:path";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { backoffMs } from "../../base/backoff.ts";
import { retrying } from "../../platform/wait.ts";
import { codeOf } from "./file_error.ts";

/** A rename over an open file fails with the same error as a missing permission. */
const IN_USE: readonly string[] = ["EBUSY", "EPERM", "EACCES"];
/** How long a virus scanner or a backup may hold a file. */
const IN_USE_TIMEOUT_MS = 10_000;
const RETRY = { minMs: 1, maxMs: 50 };

const GENERIC_READ = 0x8000_0000;
const SHARE_NOTHING = 0;
const OPEN_EXISTING = 3;
const INVALID_HANDLE = -1n;

/**
 * Runs a file operation. On Windows, retries it for a while if another program has the file open.
 */
export async function retryWhileInUse<T>(operation: () => Promise<T>): Promise<T> {
  if (process.platform !== "win32") return await operation();
  const endMs = performance.now() + IN_USE_TIMEOUT_MS;
  return await retrying(operation, async (error, retries) => {
    if (!IN_USE.includes(codeOf(error)) || performance.now() > endMs) throw error;
    await delay(backoffMs(RETRY, retries));
  });
}

/** The part of `bun:ffi` that calls Windows. */
interface BunFfi {
  dlopen(library: string, signatures: object): {
    readonly symbols: Record<"CreateFileW" | "CloseHandle", (...args: unknown[]) => unknown>;
  };
}

let kernel: ReturnType<BunFfi["dlopen"]> | undefined;

/**
 * Opens a file and denies all other opens, as `UV_FS_O_EXLOCK` does on Node.js. Bun drops that
 * flag.
 * @returns null if the file is open elsewhere.
 */
export function openUnsharedInBun(path: string): { close(): void } | null {
  // The runtime may overwrite `GetLastError`, so a normal open first reports errors such as ENOENT.
  fs.closeSync(fs.openSync(path, "r+"));
  kernel ??= (process.getBuiltinModule("bun:ffi") as BunFfi).dlopen("kernel32.dll", {
    CreateFileW: { args: ["ptr", "u32", "u32", "ptr", "u32", "u32", "ptr"], returns: "i64" },
    CloseHandle: { args: ["i64"], returns: "i32" },
  });
  const { CreateFileW, CloseHandle } = kernel.symbols;
  const name = Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
  const handle = CreateFileW(name, GENERIC_READ, SHARE_NOTHING, null, OPEN_EXISTING, 0, null);
  return handle === INVALID_HANDLE ? null : { close: () => void CloseHandle(handle) };
}
