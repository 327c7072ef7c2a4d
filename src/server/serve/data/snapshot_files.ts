import { createHash } from "node:crypto";
import { equalBytes } from "../../../base/bytes.ts";
import { formatId } from "../../../base/ids.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { KvorumError } from "../../../client/mod.ts";
import { watchedMachine } from "../memory_limits.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import {
  decodeSnapshotFile,
  type SnapshotOrigin,
} from "../../../core/state_machine/snapshot_file.ts";
import { renameDurably } from "../../../storage/file/durable_files.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { withDraft } from "./draft_files.ts";
import { importEtcdBytes } from "./etcd_snapshot.ts";
import { checkedSnapshot, type OnProgress } from "../../../host/backups/checked_snapshot.ts";
import type { FileContent } from "../../../host/backups/file_content.ts";
import { readSnapshotContent } from "./snapshot_content.ts";
import { grantedLeaseCount } from "../../../core/lease/restore_lease.ts";

/** A file is hashed in blocks of this size. */
const BLOCK_BYTES = 4 * 1_048_576;

/**
 * Writes a snapshot file, readable by its owner only. It appears under `path` only once it is
 * complete and durable.
 * @param content The file in pieces, the last of which is its digest.
 * @returns The file's length.
 * @throws {CommandError} if the file cannot be written or the content is incomplete.
 */
export async function writeSnapshotFile(
  path: string,
  content: AsyncIterable<Uint8Array>,
  onProgress: OnProgress = () => {},
): Promise<number> {
  try {
    return await withDraft(
      path,
      checkedSnapshot(content, createHash("sha256"), onProgress),
      async (draft, byteLength) => {
        await renameDurably(draft, path);
        return byteLength;
      },
    );
  } catch (error) {
    if (error instanceof CommandError || error instanceof KvorumError) throw error;
    throw new CommandError(`Cannot save the snapshot to ${path}: ${reasonOf(error)}`);
  }
}

/** A snapshot file's content. */
export interface ReadSnapshot extends SnapshotOrigin {
  readonly machine: Machine;
  readonly byteLength: number;
  /** The file's SHA-256 digest, in hexadecimal. */
  readonly digest: string;
  /** Whether it is etcd's `member/snap/db`, which has no digest and may lag etcd's log. */
  readonly isBareDatabase?: boolean;
}

/** The fields that `snapshot status` prints. */
export interface SnapshotFacts {
  readonly [name: string]: string | number | readonly string[];
}

/**
 * Reads and verifies a snapshot of Kvorum or etcd, which may be gzipped.
 *
 * @param path Its name in errors.
 * @throws {CommandError} if it is unreadable, corrupted or not a snapshot.
 */
export async function loadSnapshot(
  path: string,
  content: FileContent,
  onProgress: OnProgress = () => {},
): Promise<ReadSnapshot> {
  let bytes: Uint8Array;
  try {
    bytes = await readSnapshotContent(withProgress(content, onProgress), content.byteLength);
    const inMemory = importEtcdBytes(bytes, onProgress);
    if (inMemory !== null) return { ...inMemory, clusterId: 0n };
  } catch (error) {
    throw unreadable(path, error);
  }
  const digest = digestOf(bytes.subarray(0, Math.max(0, bytes.length - SHA256_BYTES)));
  if (!equalBytes(digest, bytes.subarray(-SHA256_BYTES))) {
    throw new CommandError(
      `The snapshot ${path} is corrupted or truncated (SHA-256 mismatch): use another backup`,
    );
  }
  try {
    const { header, segments, ...origin } = decodeSnapshotFile(bytes);
    const machine = watchedMachine();
    machine.restore(header, segments);
    return { ...origin, machine, byteLength: bytes.length, digest: digest.toHex() };
  } catch (error) {
    throw new CommandError(`Cannot use the snapshot ${path}: ${reasonOf(error)}`);
  }
}

/** The error for a snapshot file that cannot be read. */
export function unreadable(path: string, error: unknown): CommandError {
  return new CommandError(`Cannot read the snapshot ${path}: ${reasonOf(error)}`);
}

/** Passes on the chunks of a file, and reports how many bytes they had. */
export async function* withProgress(
  { chunks, byteLength }: FileContent,
  onProgress: OnProgress,
): AsyncGenerator<Uint8Array> {
  let doneBytes = 0;
  for await (const chunk of chunks) {
    yield chunk;
    onProgress(doneBytes += chunk.length, byteLength);
  }
}

/** Hashes in pieces, because one update is limited to 2 GiB. */
function digestOf(bytes: Uint8Array): Uint8Array {
  const hash = createHash("sha256");
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    hash.update(bytes.subarray(at, at + BLOCK_BYTES));
  }
  return new Uint8Array(hash.digest());
}

/** Summarizes a snapshot file. */
export function describeSnapshot(snapshot: ReadSnapshot): SnapshotFacts {
  const { machine, clusterId, index, term, byteLength } = snapshot;
  const { store, leases, members } = machine;
  const hash = store.hashKv(0);
  return {
    revision: store.revision,
    keys: store.keyCount,
    leases: grantedLeaseCount(leases),
    bytes: byteLength,
    hash: typeof hash === "string" ? hash : hash.hash.toString(16),
    cluster: formatId(clusterId),
    members: members.list().map(({ id, name }) => name || formatId(id)),
    logIndex: index,
    term,
  };
}
