/** Takes one backup, for `kvorum serve --backup` and `kvorum snapshot backup`. */
import { createHash } from "node:crypto";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import {
  readSnapshotIdentity,
  SNAPSHOT_IDENTITY_BYTES,
} from "../../../core/state_machine/snapshot_file.ts";
import { peek } from "../../runtime/peek.ts";
import type { FileContent } from "../data/file_content.ts";
import { checkedSnapshot, type OnProgress } from "../data/snapshot_files.ts";
import type { Cipher } from "./age.ts";
import { type BackupFacts, type BackupFile, supersedes } from "./backup_file.ts";
import type { Destination } from "./destination.ts";
import { expiredBackups, type Retention } from "./retention.ts";

/** How to take a backup. */
export interface BackupOptions {
  readonly retention: Retention;
  /** Null for an unencrypted backup. */
  readonly encrypt: Cipher | null;
  /** The time for the backup's name. */
  readonly wallMs: () => number;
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
  { retention, encrypt, wallMs, inspect, onProgress = () => {} }: BackupOptions,
): Promise<AddedBackup> {
  await using resources = new AsyncDisposableStack();
  // Safety: a snapshot that begins after this listing has all writes of the listed backups, unless
  // the cluster has lost them. So a lower revision proves a restart, whatever the clocks show.
  const earlier = await destination.list();
  const checked = checkedSnapshot(snapshot, onProgress);
  const { start, chunks } = await peek(checked, SNAPSHOT_IDENTITY_BYTES, resources);
  const { clusterId, revision } = readSnapshotIdentity(start);
  const previous = earlier.findLast((file) => file.clusterId === clusterId);
  const facts: BackupFacts = {
    timeMs: wallMs(),
    clusterId,
    revision,
    followsRestart: previous !== undefined && revision < previous.revision,
    isEncrypted: encrypt !== null,
  };
  const written = new Digest();
  const verify = async (stored: FileContent) => {
    const read = new Digest();
    const chunks = read.measure(stored.chunks);
    if (inspect !== undefined) await inspect({ ...stored, chunks });
    else for await (const _ of chunks);
    if (read.hex() === written.hex()) return;
    throw new CommandError("The stored backup differs from what was written (SHA-256 mismatch)");
  };
  const content = written.measure(encrypt === null ? chunks : encrypt(chunks));
  const { file, deleted } = await destination.write(facts, content, verify);
  const expired = await deleteExpired(destination, file, retention).catch((cause) => {
    const message = `Saved ${file.name}, but cannot delete older files: ${reasonOf(cause)}`;
    throw new CommandError(message, { cause });
  });
  return { file, byteLength: written.byteLength, deleted: [...expired, ...deleted] };
}

async function deleteExpired(
  destination: Destination,
  added: BackupFile,
  retention: Retention,
): Promise<string[]> {
  const listed = await destination.list();
  const expired = expiredBackups(listed, added, retention).map(({ name }) => name);
  for (const name of expired) await destination.delete(name);
  // A draft that is newer than the previous backup may belong to a member that is still writing.
  const previous = listed.findLast((file) => supersedes(added, file));
  if (previous === undefined) return expired;
  return [...expired, ...await destination.deleteDraftsBefore(previous)];
}

/** The SHA-256 and the length of the bytes that pass through it. */
class Digest {
  byteLength = 0;
  readonly #hash = createHash("sha256");

  async *measure(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#hash.update(chunk);
      this.byteLength += chunk.length;
      yield chunk;
    }
  }

  hex(): string {
    return this.#hash.digest("hex");
  }
}
