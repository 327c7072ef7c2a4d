/**
 * Files, pipes and terminals that a server appends to without blocking its event loop.
 *
 * Why Deno has its own implementation: its `fs.write` blocks until a full pipe is read.
 */
import fs from "node:fs";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { backoffMs } from "../../base/backoff.ts";
import { RUNTIME } from "./runtime.ts";
import { isSandboxDenial } from "./sandbox.ts";
import { STDERR, STDOUT, writeAllSync } from "./stdio.ts";

/**
 * The pauses for a non-blocking descriptor that is not ready. A long first one would limit
 * throughput.
 */
const RETRY = { minMs: 1, maxMs: 20 };

/** An open destination. */
export interface OutputFile {
  /** Whether it is a regular file. Anything else has a reader, which can stall. */
  readonly isRegular: boolean;
  /** Its size when it was opened. */
  readonly byteLength: number;
  /** Writes all bytes from another thread. */
  write(bytes: Uint8Array): Promise<void>;
  /** Writes all bytes before it returns. */
  writeSync(bytes: Uint8Array): void;
  close(): void;
}

/** Standard output or standard error. Closing it leaves the process's descriptor open. */
export function standardOutput(name: "stdout" | "stderr"): OutputFile {
  const descriptor = name === "stdout" ? STDOUT : STDERR;
  const reopened = reopenPipe(descriptor);
  if (reopened !== null) return ofDescriptor(reopened);
  const file = { ...ofDescriptor(descriptor), close() {} };
  if (RUNTIME !== "deno") return file;
  return { ...file, write: (bytes) => writeAll((part) => Deno[name].write(part), bytes) };
}

/** Opens a path for appending. A named pipe blocks this until it has a reader. */
export function openOutputSync(path: string, mode = 0o666): OutputFile {
  if (RUNTIME !== "deno") return ofOwnDescriptor(fs.openSync(path, "a", mode));
  return ofDenoFile(Deno.openSync(path, { append: true, create: true, mode }));
}

/** Opens a path for appending, from another thread. */
export async function openOutput(path: string, mode: number): Promise<OutputFile> {
  if (RUNTIME !== "deno") return ofOwnDescriptor(await promisify(fs.open)(path, "a", mode));
  return ofDenoFile(await Deno.open(path, { append: true, create: true, mode }));
}

/**
 * Opens a pipe again as non-blocking. Returns null for any other file, or if that is not possible.
 *
 * Why: a write to a full pipe holds one of the threads that also write the member's data. Node.js
 * has four of them, and Bun one per core. Deno starts more as needed.
 */
function reopenPipe(descriptor: number): number | null {
  if (RUNTIME === "deno" || process.platform !== "linux") return null;
  if (!fs.fstatSync(descriptor).isFIFO()) return null;
  try {
    const { O_WRONLY, O_NONBLOCK } = fs.constants;
    return fs.openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK);
  } catch {
    // The pipe is another user's or has no reader, or /proc is hidden. Blocking writes still work.
    return null;
  }
}

function ofOwnDescriptor(descriptor: number): OutputFile {
  const reopened = reopenPipe(descriptor);
  if (reopened !== null) fs.closeSync(descriptor);
  return ofDescriptor(reopened ?? descriptor);
}

function ofDescriptor(descriptor: number): OutputFile {
  const { isFile, size } = statOfDescriptor(descriptor);
  const write = async (part: Uint8Array) =>
    (await promisify(fs.write)(descriptor, part)).bytesWritten;
  return {
    isRegular: isFile,
    byteLength: size,
    write: (bytes) => writeAll(write, bytes),
    writeSync: (bytes) => writeAllSync(descriptor, bytes),
    close: () => fs.closeSync(descriptor),
  };
}

function statOfDescriptor(descriptor: number): Pick<Deno.FileInfo, "isFile" | "size"> {
  try {
    const stats = fs.fstatSync(descriptor);
    return { isFile: stats.isFile(), size: stats.size };
  } catch (error) {
    // On Windows, Deno requests file information, which a console and NUL do not have.
    if (process.platform === "win32") return { isFile: false, size: 0 };
    throw error;
  }
}

function ofDenoFile(file: Deno.FsFile): OutputFile {
  const { isFile, size } = statOf(file);
  return {
    isRegular: isFile,
    byteLength: size,
    write: (bytes) => writeAll((part) => file.write(part), bytes),
    writeSync(bytes) {
      for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
    },
    close: () => file.close(),
  };
}

/** Deno's `stat` needs read permission, which a log's path may lack. Seeking needs none. */
function statOf(file: Deno.FsFile): Pick<Deno.FileInfo, "isFile" | "size"> {
  try {
    return file.statSync();
  } catch (error) {
    if (!isSandboxDenial(error)) throw error;
  }
  try {
    // A device such as /dev/null accepts a seek, but stays at 0.
    const isFile = file.seekSync(1, Deno.SeekMode.Start) === 1;
    return { isFile, size: file.seekSync(0, Deno.SeekMode.End) };
  } catch {
    // Pipes and terminals cannot seek.
    return { isFile: false, size: 0 };
  }
}

async function writeAll(
  write: (part: Uint8Array) => Promise<number>,
  bytes: Uint8Array,
): Promise<void> {
  let retries = 0;
  for (let at = 0; at < bytes.length;) {
    try {
      at += await write(bytes.subarray(at));
      retries = 0;
    } catch (error) {
      // Node.js makes pipes and terminals non-blocking, also for the processes that share them.
      const { code, name } = Object(error);
      if (code !== "EAGAIN" && name !== "WouldBlock") throw error;
      await delay(backoffMs(RETRY, retries++), undefined, { ref: false });
    }
  }
}
