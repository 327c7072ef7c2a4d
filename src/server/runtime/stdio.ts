/** Blocking I/O on file descriptors, so that output is complete before the process exits. */
import fs from "node:fs";
import process from "node:process";
import tty from "node:tty";
import { RUNTIME } from "./runtime.ts";

/** The descriptor of standard input. */
export const STDIN = 0;
/** The descriptor of standard output. */
export const STDOUT = 1;
/** The descriptor of standard error. */
export const STDERR = 2;

/** The names of standard input in a FILE argument. Deno may not open the paths among them. */
export const STDIN_NAMES: readonly string[] = ["-", "/dev/stdin", "/dev/fd/0"];

/** The pause before retrying a non-blocking descriptor that is not ready. */
const RETRY_MS = 2;

/** A write of this many bytes to a pipe is atomic. Ref: POSIX `_POSIX_PIPE_BUF`. */
const ATOMIC_BYTES_MAX = 512;
const LINE_FEED = 10;

/**
 * Writes all bytes, waiting while the reader is behind.
 * @throws {Error} with code `EAGAIN` on Deno, if a non-blocking descriptor fills up within the
 * bytes
 */
export function writeAllSync(descriptor: number, bytes: Uint8Array): void {
  // Safety: Deno reports EAGAIN after it has written or buffered a part, which a retry would
  // repeat. Only a short, whole line is written entirely or not at all.
  const isShortLine = bytes.length <= ATOMIC_BYTES_MAX && bytes.at(-1) === LINE_FEED;
  const mayRetry = RUNTIME !== "deno" || isShortLine;
  for (let at = 0; at < bytes.length;) {
    const write = () => fs.writeSync(descriptor, bytes, at);
    at += mayRetry ? retryUntilReady(write) : write();
  }
}

/** Waits for one byte. Returns null at the end of the input. */
export function readByteSync(descriptor: number): number | null {
  const byte = new Uint8Array(1);
  return retryUntilReady(() => fs.readSync(descriptor, byte, 0, 1, null)) === 1 ? byte[0] : null;
}

/** Node.js makes pipes and terminals non-blocking, also for the processes that share them. */
function retryUntilReady(transfer: () => number): number {
  for (;;) {
    try {
      return transfer();
    } catch (error) {
      if (Object(error).code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}

/** Standard input as a Web stream. It reads only on demand, and fails when `signal` aborts. */
export function standardInput(signal?: AbortSignal): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Uint8Array> = process.stdin[Symbol.asyncIterator]();
  return new ReadableStream(
    {
      start: (controller) =>
        signal?.addEventListener("abort", () => controller.error(signal.reason)),
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done) controller.close();
        else controller.enqueue(new Uint8Array(value));
      },
      cancel: () => void process.stdin.destroy(),
    },
    { highWaterMark: 0 },
  );
}

/** The keyboard, with echo and line editing off until it is disposed. */
export interface RawKeyboard extends Disposable {
  /** Waits for one byte. Returns null if the terminal has closed. */
  readByte(): number | null;
}

/**
 * Opens standard input if that is a terminal, and otherwise the controlling terminal.
 *
 * @throws {Error} if there is neither
 */
export function openRawKeyboard(): RawKeyboard {
  if (RUNTIME === "deno") return openDenoKeyboard();
  const descriptor = tty.isatty(STDIN) ? STDIN : fs.openSync("/dev/tty", "r");
  const stream = descriptor === STDIN ? process.stdin : new tty.ReadStream(descriptor);
  stream.setRawMode(true);
  return {
    readByte: () => readByteSync(descriptor),
    [Symbol.dispose]() {
      stream.setRawMode(false);
      if (descriptor !== STDIN) stream.destroy();
    },
  };
}

/** Deno needs all permissions for `tty.ReadStream`, and to open the terminal for writing. */
function openDenoKeyboard(): RawKeyboard {
  const file = Deno.stdin.isTerminal() ? null : Deno.openSync("/dev/tty", { read: true });
  const terminal = file ?? Deno.stdin;
  terminal.setRaw(true);
  return {
    readByte() {
      const byte = new Uint8Array(1);
      return terminal.readSync(byte) === 1 ? byte[0] : null;
    },
    [Symbol.dispose]() {
      terminal.setRaw(false);
      file?.close();
    },
  };
}
