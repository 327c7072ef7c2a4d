/** Lets a command read its input several times, even from a pipe. */
import { createReadStream } from "node:fs";
import { type FileHandle, open, stat, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { concatBytes } from "../../../base/bytes.ts";
import { STDIN_NAMES } from "../../runtime/stdio.ts";
import type { Rereadable } from "../keys/key_file_reader.ts";
import type { Terminal } from "./terminal.ts";

/** A pipe's content stays in memory up to this size, so a small input needs no writable disk. */
const HELD_BYTES_MAX = 8_388_608;
const CHUNK_BYTES = 65_536;

/** Opens a file or standard input. A large pipe is copied to a temporary file that has no name. */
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
  const held: Uint8Array[] = [];
  let byteLength = 0;
  let copy: FileHandle | undefined;
  for await (const chunk of isStdin ? terminal.input : createReadStream(path, { signal })) {
    held.push(chunk);
    byteLength += chunk.length;
    if (byteLength <= HELD_BYTES_MAX) continue;
    if (copy === undefined) {
      const name = `${tmpdir()}/kvorum-${crypto.randomUUID()}`;
      copy = resources.use(await open(name, "wx+", 0o600));
      await unlink(name);
    }
    for (const bytes of held.splice(0)) await copy.writeFile(bytes);
  }
  const whole = concatBytes(held);
  return () => copy === undefined ? [whole] : chunksOf(copy, signal);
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
