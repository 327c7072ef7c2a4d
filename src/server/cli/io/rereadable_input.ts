/** Lets a command read its input several times, even from a pipe. */
import { createReadStream } from "node:fs";
import { type FileHandle, open, stat, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { peek } from "../../../platform/peek.ts";
import { STDIN_NAMES } from "../../runtime/stdio.ts";
import type { Rereadable } from "../keys/key_file_reader.ts";
import type { Terminal } from "./terminal.ts";

/** A pipe's content stays in memory up to this size, so a small input needs no writable disk. */
const HELD_BYTES_MAX = 8_388_608;
const CHUNK_BYTES = 65_536;

/**
 * Opens a file or standard input. During its first reading, which must reach the end before another
 * starts, a large pipe is copied to a temporary file that has no name.
 */
export async function openRereadable(
  path: string,
  terminal: Terminal,
  resources: AsyncDisposableStack,
): Promise<Rereadable> {
  const { signal } = terminal;
  const isStdin = STDIN_NAMES.includes(path);
  if (!isStdin && (await stat(path)).isFile()) {
    const file = resources.use(await open(path));
    return () => chunksOf(file, signal);
  }
  const pipe = isStdin ? terminal.input : createReadStream(path, { signal });
  const { start, chunks } = await peek(pipe, HELD_BYTES_MAX + 1, resources);
  if (start.length <= HELD_BYTES_MAX) return () => [start];
  const name = `${tmpdir()}/kvorum-${crypto.randomUUID()}`;
  const copy = resources.use(await open(name, "wx+", 0o600));
  await unlink(name);
  let isCopied = false;
  return async function* () {
    if (isCopied) return yield* chunksOf(copy, signal);
    for await (const chunk of chunks) {
      await copy.writeFile(chunk);
      yield chunk;
    }
    isCopied = true;
  };
}

async function* chunksOf(file: FileHandle, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  for (let position = 0;;) {
    signal.throwIfAborted();
    const buffer = new Uint8Array(CHUNK_BYTES);
    const { bytesRead } = await file.read(buffer, 0, CHUNK_BYTES, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}
