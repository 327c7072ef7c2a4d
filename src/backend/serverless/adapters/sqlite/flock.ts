/**
 * flock(2) without waiting, and without a turn of the event loop. Unlike SQLite's locks, it belongs
 * to one descriptor, so closing another descriptor of the file does not release it.
 */
import { closeSync, openSync } from "node:fs";
import process from "node:process";

/** The part of `Deno.FsFile` that locks. */
export interface Flock {
  /** Returns false if another descriptor holds a lock that excludes this one. */
  tryLockSync(isExclusive: boolean): boolean;
  unlockSync(): void;
  close(): void;
}

type FlockCall = (descriptor: number, operation: number) => number;

/** The parts of `node:ffi` and `bun:ffi` that load a C function. */
interface Ffi {
  dlopen(
    library: string | null,
    signatures: object,
  ): Record<"functions" | "symbols", { readonly flock: FlockCall }>;
}

interface BunGlobal {
  readonly isMainThread: boolean;
  file(descriptor: number): { writer(): { end(): unknown } };
}

/** The same on Linux and macOS. */
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const LOCK_UN = 8;

let flock: FlockCall | undefined;

/**
 * Loads flock(2). Windows needs none, because there SQLite's locks belong to their own descriptor.
 * @throws {Error} if the runtime lacks it, and so could enter another process's commit
 */
export function requireFlock(): void {
  if (process.versions.deno === undefined) {
    if (process.platform === "win32") return;
    flock ??= process.versions.bun === undefined ? loadInNode() : loadInBun();
  } else if (!("tryLockSync" in Deno.FsFile.prototype)) {
    throw unsupportedError('Deno 2.7 or later. Run "deno upgrade"');
  }
}

/**
 * Opens an existing file for locking.
 * @returns null on Windows.
 * @throws {Error} if the runtime or the file system cannot take a flock
 */
export function openFlock(path: string): Flock | null {
  if (process.platform === "win32") return null;
  requireFlock();
  // On NFS, an exclusive lock needs write access.
  const write = isWritable(path);
  const file = process.versions.deno === undefined
    ? openWithFfi(path, write)
    : Deno.openSync(path, { read: true, write });
  try {
    // On a file system without flock, the lock would look taken for good.
    file.unlockSync();
  } catch (error) {
    file.close();
    throw error;
  }
  // Bun never closes the descriptors of a terminated worker.
  if (bunGlobal()?.isMainThread !== false) return file;
  file.close();
  return heldByWriter(path, write);
}

/**
 * A lock that ends with its worker. Bun's writer duplicates a descriptor, and closes the duplicate
 * on termination, or a moment after `end`.
 */
function heldByWriter(path: string, write: boolean): Flock {
  let writer: { end(): unknown } | null = null;
  function release(): void {
    writer?.end();
    writer = null;
  }
  function tryLockSync(isExclusive: boolean): boolean {
    const descriptor = openSync(path, write ? "r+" : "r");
    try {
      writer = bunGlobal()!.file(descriptor).writer();
      if (!tryFlock(descriptor, isExclusive)) release();
    } finally {
      closeSync(descriptor);
    }
    return writer !== null;
  }
  return { tryLockSync, unlockSync: release, close: release };
}

function bunGlobal(): BunGlobal | undefined {
  return (globalThis as { Bun?: BunGlobal }).Bun;
}

function tryFlock(descriptor: number, isExclusive: boolean): boolean {
  return flock!(descriptor, (isExclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) === 0;
}

function unsupportedError(need: string): Error {
  return new Error(`Cannot open a SQLite file: locking it requires ${need}`);
}

function isWritable(path: string): boolean {
  try {
    closeSync(openSync(path, "r+"));
    return true;
  } catch {
    return false;
  }
}

function openWithFfi(path: string, write: boolean): Flock {
  const descriptor = openSync(path, write ? "r+" : "r");
  return {
    tryLockSync: (isExclusive) => tryFlock(descriptor, isExclusive),
    unlockSync() {
      if (flock!(descriptor, LOCK_UN) !== 0) throw new Error(`flock failed on ${path}`);
    },
    close: () => closeSync(descriptor),
  };
}

function loadInNode(): FlockCall {
  if (process.permission?.has("ffi") === false) {
    throw unsupportedError("node:ffi. Add --allow-ffi to --permission");
  }
  const { emitWarning } = process;
  // Node.js warns that the module is experimental, but the program itself has not chosen it.
  process.emitWarning = () => {};
  try {
    const ffi = process.getBuiltinModule("node:ffi") as Ffi | undefined;
    if (ffi === undefined) {
      throw unsupportedError("Node.js 26.9 or later, with node:ffi enabled");
    }
    const libc = ffi.dlopen(null, { flock: { arguments: ["i32", "i32"], return: "i32" } });
    return (descriptor, operation) => libc.functions.flock(descriptor, operation);
  } finally {
    process.emitWarning = emitWarning;
  }
}

function loadInBun(): FlockCall {
  // musl accepts glibc's name too.
  const name = process.platform === "darwin" ? "libSystem.B.dylib" : "libc.so.6";
  const ffi = process.getBuiltinModule("bun:ffi") as Ffi;
  const libc = ffi.dlopen(name, { flock: { args: ["i32", "i32"], returns: "i32" } });
  return (descriptor, operation) => libc.symbols.flock(descriptor, operation);
}
