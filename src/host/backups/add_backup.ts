/** Takes one backup, for every host and for `kvorum snapshot backup`. */
import { equalBytes } from "../../base/bytes.ts";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import type { StreamingHash } from "../../base/sha256.ts";
import {
  readSnapshotIdentity,
  SNAPSHOT_IDENTITY_BYTES,
} from "../../core/state_machine/snapshot_file.ts";
import { createSha256 } from "../../platform/hashes.ts";
import { peek } from "../../platform/peek.ts";
import type { History } from "../../proto/history.ts";
import type { Cipher } from "./age.ts";
import { type BackupFacts, type BackupFile, supersedes, type Writer } from "./backup_file.ts";
import { checkedSnapshot, type OnProgress } from "./checked_snapshot.ts";
import type { Destination } from "./destination.ts";
import type { FileContent } from "./file_content.ts";
import { lineageOf, storagesOf } from "./lineages.ts";
import { expiredBackups, type Retention } from "./retention.ts";

/** A backup's final bytes, which no longer depend on the store. */
export interface Spooled extends AsyncIterable<Uint8Array>, AsyncDisposable {}

/** How to take a backup. */
export interface AddOptions {
  readonly retention: Retention;
  readonly writer: Writer;
  /** The store's history once the snapshot has begun, or null if its server sends none. */
  readonly history: () => History | null;
  /** Null for an unencrypted backup. */
  readonly encrypt: Cipher | null;
  /** The time for the backup's name. */
  readonly wallMs: () => number;
  /** Reads the final bytes faster than the destination would. */
  readonly spool?: ((content: AsyncIterable<Uint8Array>) => Promise<Spooled>) | undefined;
  /** A further check, which must read all of the stored bytes. */
  readonly inspect?: (stored: FileContent) => Promise<void>;
  readonly onProgress?: OnProgress;
}

/** A verified backup. */
export interface AddedBackup {
  readonly file: BackupFile;
  /** Its stored size. */
  readonly byteLength: number;
  /** The names of the files that retention deleted. */
  readonly deleted: readonly string[];
}

/**
 * Stores a snapshot, compares the stored bytes with those that it wrote, and only then deletes the
 * backups that have expired. A failure before that deletes no backup.
 *
 * @param snapshot The file in pieces, the last of which is its digest. The snapshot must not begin
 * before its first piece is read.
 */
export async function addBackup(
  destination: Destination,
  snapshot: AsyncIterable<Uint8Array>,
  options: AddOptions,
): Promise<AddedBackup> {
  // Safety: a snapshot that begins after this listing has all writes of the listed backups, unless
  // the cluster has lost them. So a lower revision proves a restart, whatever the clocks show.
  const earlier = await destination.list();
  const checked = checkedSnapshot(
    snapshot,
    createSha256(),
    options.onProgress ?? (() => {}),
  );
  const { file, byteLength, deleted } = await write(destination, checked, earlier, options)
    .finally(() => checked.return());
  const expired = await deleteExpired(destination, file, options.retention).catch((cause) => {
    const message = `Saved ${file.name}, but cannot delete older files: ${reasonOf(cause)}`;
    throw new CommandError(message, { cause });
  });
  return { file, byteLength, deleted: [...expired, ...deleted] };
}

async function write(
  destination: Destination,
  snapshot: AsyncIterable<Uint8Array>,
  earlier: readonly BackupFile[],
  options: AddOptions,
): Promise<AddedBackup> {
  const { encrypt, spool, inspect } = options;
  const { start, chunks } = await peek(snapshot, SNAPSHOT_IDENTITY_BYTES);
  const facts = factsOf(start, earlier, options);
  const written = new Digest(createSha256());
  const verify = async (stored: FileContent) => {
    const read = new Digest(createSha256());
    const chunks = read.measure(stored.chunks);
    if (inspect !== undefined) await inspect({ ...stored, chunks });
    else for await (const _ of chunks);
    if (equalBytes(await read.finish(), await written.finish())) return;
    throw new CommandError("The stored backup differs from what was written (SHA-256 mismatch)");
  };
  const content = written.measure(encrypt === null ? chunks : encrypt(chunks));
  const spooled = await spool?.(content);
  const { file, deleted } = await destination.write(facts, spooled ?? content, verify)
    .finally(() => spooled?.[Symbol.asyncDispose]());
  return { file, byteLength: written.byteLength, deleted };
}

/** @param start The first bytes of the snapshot. */
function factsOf(
  start: Uint8Array,
  earlier: readonly BackupFile[],
  { history, writer, encrypt, wallMs }: AddOptions,
): BackupFacts {
  const { clusterId, revision } = readSnapshotIdentity(start);
  const present = history();
  const storages = present === null ? [] : storagesOf(present);
  const own = storages.length === 0 ? null : { storages, writer };
  const continued = lineageOf(earlier, { clusterId, origin: own });
  const inherited = continued.findLast(({ origin }) => origin !== null)?.origin?.storages[0];
  return {
    timeMs: wallMs(),
    clusterId,
    revision,
    origin: own && { writer, storages: [...new Set([inherited ?? storages[0], ...storages])] },
    followsRestart: revision < (continued.at(-1)?.revision ?? 0),
    isEncrypted: encrypt !== null,
  };
}

async function deleteExpired(
  destination: Destination,
  added: BackupFile,
  retention: Retention,
): Promise<string[]> {
  const lineage = lineageOf(await destination.list(), added);
  const deleted: string[] = [];
  for (const { name } of expiredBackups(lineage, added, retention)) {
    // A lock that keeps this backup keeps the later ones too.
    if (!await destination.delete(name)) break;
    deleted.push(name);
  }
  // A draft that is newer than the previous backup may belong to a member that is still writing.
  const previous = lineage.findLast((file) => supersedes(added, file));
  if (previous === undefined) return deleted;
  return [...deleted, ...await destination.deleteDraftsBefore(previous)];
}

/** The SHA-256 and the length of the bytes that pass through it. */
class Digest {
  byteLength = 0;
  readonly #hash: StreamingHash;

  constructor(hash: StreamingHash) {
    this.#hash = hash;
  }

  async *measure(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      await this.#hash.update(chunk);
      this.byteLength += chunk.length;
      yield chunk;
    }
  }

  async finish(): Promise<Uint8Array> {
    return await this.#hash.digest();
  }
}
