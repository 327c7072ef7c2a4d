/** The FILE argument of a command that writes: a file, a link, a pipe, a device or `-`. */
import fs from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { sleep } from "../../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { codeOf } from "../../../storage/file/file_error.ts";
import { isSandboxDenial } from "../../runtime/sandbox.ts";
import { STDERR, writeAllSync } from "../../runtime/stdio.ts";
import type { Terminal } from "./terminal.ts";

/** Where a command's output goes. */
export interface Output {
  /** Only a `file` may be replaced by a rename. The others are written in place. */
  readonly kind: "file" | "stdout" | "stderr" | "descriptor" | "pipe" | "device";
  /** For a `file`, the path that symbolic links lead to. It may not exist yet. */
  readonly path: string;
}

/** Recognized by name, because Deno may not open them and no runtime can reopen a socket. */
const STDOUT_NAMES = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];
const STDERR_NAMES = ["/dev/stderr", "/dev/fd/2", "/proc/self/fd/2"];
const DESCRIPTOR_NAME = /^\/(?:dev|proc\/\w+)\/fd\/\d+$/;
/** Linux's limit. */
const LINKS_MAX = 40;
/** How often to check whether a named pipe has a reader. */
const READER_CHECK_MS = 50;

/**
 * Finds out what `given` names.
 * @throws {CommandError} if it is a directory or cannot be examined
 */
export function outputOf(given: string): Output {
  try {
    let path = given;
    for (let links = 0; links <= LINKS_MAX; links++) {
      if (STDOUT_NAMES.includes(path)) return { kind: "stdout", path };
      if (STDERR_NAMES.includes(path)) return { kind: "stderr", path };
      if (DESCRIPTOR_NAME.test(path)) {
        if (isRuntimePipe(path)) throw new Error("the command has not inherited that descriptor");
        return { kind: "descriptor", path };
      }
      // Safety: `stat` fails for a link that the system forbids following, such as another user's
      // in /tmp. `readlink` would not.
      const target = fs.statSync(path, { throwIfNoEntry: false });
      // Windows opens a directory for writing, and then fails each write with EBADF.
      if (target?.isDirectory()) throw new Error("it is a directory, not a file");
      if (!fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
        if (target === undefined || target.isFile()) return { kind: "file", path };
        return { kind: target.isFIFO() ? "pipe" : "device", path };
      }
      path = resolve(fs.realpathSync(dirname(path)), fs.readlinkSync(path));
    }
    throw new Error("too many levels of symbolic links");
  } catch (error) {
    throw writeError(given, error);
  }
}

/**
 * Writes to an output that is not a `file`. A failure leaves the bytes written so far.
 * @returns The number of bytes written.
 * @throws {CommandError} if the output cannot be written
 */
export async function writeInPlace(
  output: Output,
  chunks: AsyncIterable<Uint8Array>,
  terminal: Terminal,
): Promise<number> {
  const { kind, path } = output;
  const isStandard = kind === "stdout" || kind === "stderr";
  const opened = isStandard ? null : await open(output, terminal.signal);
  let byteLength = 0;
  try {
    for await (const chunk of chunks) {
      if (kind === "stdout") terminal.write(chunk);
      else writeChunk(opened ?? STDERR, chunk, path);
      byteLength += chunk.length;
    }
  } finally {
    if (opened !== null) fs.closeSync(opened);
  }
  return byteLength;
}

async function open({ kind, path }: Output, signal: AbortSignal): Promise<number> {
  const { O_APPEND, O_WRONLY } = fs.constants;
  let probe: number | null = null;
  try {
    if (kind === "pipe") probe = await untilReader(path, signal);
    // A descriptor may be a file that the shell opened with `>>`.
    return fs.openSync(path, kind === "descriptor" ? O_WRONLY | O_APPEND : O_WRONLY);
  } catch (error) {
    throw writeError(path, error);
  } finally {
    if (probe !== null) fs.closeSync(probe);
  }
}

/**
 * Waits for the reader of a named pipe, which a blocking `open` would do without heeding Ctrl-C.
 * @returns A non-blocking descriptor. Closing it before another one is open ends the reader's
 * input.
 */
async function untilReader(path: string, signal: AbortSignal): Promise<number> {
  for (;;) {
    try {
      return fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_NONBLOCK);
    } catch (error) {
      if (codeOf(error) !== "ENXIO") throw error;
    }
    await sleep(PLATFORM_CLOCK, READER_CHECK_MS);
    signal.throwIfAborted();
  }
}

/**
 * Whether a descriptor is a pipe of the runtime itself, which has both ends, numbered in sequence.
 * A path such as /dev/fd/7 leads there if the shell's descriptor did not reach this process.
 */
function isRuntimePipe(path: string): boolean {
  const number = Number(basename(path));
  const pipeOf = (descriptor: number) => {
    try {
      const stats = fs.statSync(`${dirname(path)}/${descriptor}`, { throwIfNoEntry: false });
      return stats?.isFIFO() ? stats.ino : null;
    } catch (error) {
      // Deno may examine only the descriptors that are pipes.
      if (isSandboxDenial(error)) return null;
      throw error;
    }
  };
  const pipe = pipeOf(number);
  return pipe !== null && [number - 1, number + 1].some((it) => it > STDERR && pipeOf(it) === pipe);
}

function writeChunk(descriptor: number, chunk: Uint8Array, path: string): void {
  try {
    writeAllSync(descriptor, chunk);
  } catch (error) {
    throw writeError(path, error);
  }
}

function writeError(path: string, cause: unknown): CommandError {
  const reason = isSandboxDenial(cause)
    ? "Deno may not open it: name - instead, and redirect standard output"
    : reasonOf(cause);
  return new CommandError(`Cannot write ${path}: ${reason}`, { cause });
}
