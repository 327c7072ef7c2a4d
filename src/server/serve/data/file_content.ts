/** Reads a file or a pipe in chunks. */
import { type FileHandle, open, stat } from "node:fs/promises";
import type { FileContent } from "../../../host/backups/file_content.ts";
import { standardInput, STDIN_NAMES } from "../../runtime/stdio.ts";

const CHUNK_BYTES = 1_048_576;

/** Reads a file or a pipe. `-` is standard input, whose reads `signal` ends. */
export async function openFileContent(path: string, signal?: AbortSignal): Promise<FileContent> {
  if (STDIN_NAMES.includes(path)) return { chunks: standardInput(signal) };
  const stats = await stat(path);
  const chunks = chunksAt(path, stats.isFile());
  return stats.isFile() ? { chunks, byteLength: stats.size } : { chunks };
}

async function* chunksAt(path: string, isFile: boolean): AsyncGenerator<Uint8Array> {
  await using file = await open(path);
  yield* chunksOf(file, isFile);
}

/** Reads an open file from its start, or a pipe from its position. */
export async function* chunksOf(file: FileHandle, isFile: boolean): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(CHUNK_BYTES);
  for (let offset = 0;;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, isFile ? offset : null);
    if (bytesRead === 0) return;
    offset += bytesRead;
    yield buffer.slice(0, bytesRead);
  }
}
