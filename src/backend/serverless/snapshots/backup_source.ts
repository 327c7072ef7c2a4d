/** The chunks of a backup that is being restored. */
import { concatBytes, EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/error_message.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { createSha256 } from "../../../platform/hashes.ts";
import type { ListedBackup } from "../../backups.ts";
import { StoreDataError } from "../errors.ts";

/** The content of a backup: all of it, or its chunks in order. */
export type BackupSource = Uint8Array | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

/** Larger chunks are split, so that processing one takes a few milliseconds. */
const CHUNK_BYTES_MAX = 262_144;

/**
 * Returns the chunks of a backup, each valid until the next. Ending the iteration cancels a stream.
 * @throws {TypeError} if `source` is none of the types of {@linkcode BackupSource}
 */
export function chunksOf(source: BackupSource): AsyncGenerator<Uint8Array, void> {
  if (source instanceof Uint8Array) return split([source]);
  if (source instanceof ReadableStream) return split(readStream(source));
  if (typeof source?.[Symbol.asyncIterator] === "function") return split(source);
  throw notBytes();
}

/**
 * Runs `mark`, which keeps a restore's target from opening empty, and only then returns the backup
 * or its failure. Reading starts at once, because a Node.js stream that fails without
 * a reader ends the program. A promise that rejects has chosen no backup, so nothing is marked.
 *
 * @throws {TypeError} before `mark` runs, if `pending` is neither a backup nor a promise
 */
export async function afterMarking<T>(
  pending: BackupSource | Promise<BackupSource>,
  mark: () => Promise<T>,
): Promise<{ readonly backup: BackupSource; readonly marked: T }> {
  const source = await pending;
  if (source instanceof Uint8Array) return { backup: source, marked: await mark() };
  const chunks = chunksOf(source);
  const first = chunks.next();
  // deno-lint-ignore kvorum/no-silent-catch -- the backup's reader gets this error
  first.catch(() => {});
  const marked = await mark().catch((error) => {
    // A stalled download must not delay this error.
    // deno-lint-ignore kvorum/no-silent-catch -- the backup is no longer needed
    chunks.return().catch(() => {});
    throw error;
  });
  return { backup: resumed(first, chunks), marked };
}

/** When a backup was taken (ms since 1970), if it is a result of `Backups.read`. */
export function timeOf(backup: BackupSource): number | undefined {
  return (backup as Partial<ListedBackup>).time?.getTime();
}

async function* resumed(
  first: Promise<IteratorResult<Uint8Array, void>>,
  rest: AsyncGenerator<Uint8Array, void>,
): AsyncGenerator<Uint8Array, void> {
  try {
    const { done, value } = await first;
    if (done !== true) yield value;
    yield* rest;
  } finally {
    await rest.return();
  }
}

/**
 * Passes the chunks of a snapshot file on, and then checks the digest at its end.
 * @throws {StoreDataError} if the file is truncated or corrupt
 */
export async function* verified(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const hash = createSha256();
  /** The last bytes so far, which are the digest if the file ends here. */
  let tail: Uint8Array = EMPTY_BYTES;
  for await (const chunk of chunks) {
    const isLong = chunk.length >= SHA256_BYTES;
    if (isLong) await hash.update(tail);
    const unhashed = isLong ? chunk : concatBytes([tail, chunk]);
    await hash.update(unhashed.subarray(0, -SHA256_BYTES));
    tail = new Uint8Array(unhashed.subarray(-SHA256_BYTES));
    yield chunk;
  }
  if (!equalBytes(tail, await hash.digest())) {
    throw unreadableBackup("it is truncated, corrupt or not a Kvorum snapshot (checksum mismatch)");
  }
}

/** The error for a backup that is corrupt or needs a newer release. */
export function unreadableBackup(cause: unknown): StoreDataError {
  return new StoreDataError(`Cannot read the backup: ${messageOf(cause)}`, { cause });
}

async function* split(
  chunks: Iterable<unknown> | AsyncIterable<unknown>,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of chunks) {
    if (!(chunk instanceof Uint8Array)) throw notBytes();
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES_MAX) {
      yield chunk.subarray(at, at + CHUNK_BYTES_MAX);
    }
  }
}

/** Safari's streams are not iterable. */
async function* readStream(stream: ReadableStream<unknown>): AsyncGenerator<unknown, void> {
  const reader = stream.getReader();
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value;
  } finally {
    // For a stream that has failed, this rejects with the error that is already being thrown.
    await reader.cancel();
  }
}

function notBytes(): TypeError {
  return new TypeError(
    "Cannot restore the backup: pass its content as a Uint8Array or a stream of them",
  );
}
