/** Reads a snapshot of etcd's, or the file `member/snap/db` of a stopped etcd. */
import { createHash } from "node:crypto";
import { readSync } from "node:fs";
import { open } from "node:fs/promises";
import { equalBytes } from "../../../base/bytes.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { type ByteSource, isBoltFile } from "../../../core/state_machine/etcd_file/bolt_reader.ts";
import {
  type ImportedState,
  importFromEtcd,
} from "../../../core/state_machine/etcd_file/import.ts";
import { tryLock } from "../../../storage/file/held_lock.ts";
import { watchedMachine } from "../memory_limits.ts";

const HASH_STEP_BYTES = 1_048_576;
/** A database is a multiple of this size; a snapshot is one plus its digest. */
const SECTOR_BYTES = 512;

/** An imported file. */
interface EtcdSnapshot extends ImportedState {
  readonly byteLength: number;
  /** The SHA-256 of the database, in hexadecimal. */
  readonly digest: string;
  /** Whether the file is a bare database, which has no digest to verify. */
  readonly isBareDatabase: boolean;
}

/** Imports a regular file, or returns null if it is not etcd's. It is read page by page. */
export async function readEtcdSnapshot(
  path: string,
  onProgress: (doneBytes: number, totalBytes: number) => void,
): Promise<EtcdSnapshot | null> {
  await using file = await open(path);
  const whole = { byteLength: (await file.stat()).size, read: readerOf(file.fd) };
  if (!isBoltFile(whole)) return null;
  const lock = await tryLock(path, "r", "shared");
  if (lock === null) throw new Error("etcd has it open: stop etcd, or use etcdctl snapshot save");
  try {
    return verifyAndImport(whole, onProgress);
  } finally {
    lock.close();
  }
}

/** Imports a file's content, or returns null if it is not etcd's. */
export function importEtcdBytes(
  bytes: Uint8Array,
  onProgress: (doneBytes: number, totalBytes: number) => void,
): EtcdSnapshot | null {
  const read: ByteSource["read"] = (offset, count) => bytes.slice(offset, offset + count);
  const whole = { byteLength: bytes.length, read };
  return isBoltFile(whole) ? verifyAndImport(whole, onProgress) : null;
}

function verifyAndImport(
  whole: ByteSource,
  onProgress: (doneBytes: number, totalBytes: number) => void,
): EtcdSnapshot {
  const size = whole.byteLength;
  const isBareDatabase = size % SECTOR_BYTES === 0;
  const byteLength = isBareDatabase ? size : size - SHA256_BYTES;
  const hash = createHash("sha256");
  for (let at = 0; at < byteLength; at += HASH_STEP_BYTES) {
    hash.update(whole.read(at, Math.min(HASH_STEP_BYTES, byteLength - at)));
  }
  const digest = new Uint8Array(hash.digest());
  if (!isBareDatabase && !equalBytes(digest, whole.read(byteLength, SHA256_BYTES))) {
    throw new Error("it is corrupted or truncated (SHA-256 mismatch)");
  }
  let doneBytes = 0;
  const source: ByteSource = {
    byteLength,
    read(offset, count) {
      doneBytes = Math.min(byteLength, doneBytes + count);
      onProgress(doneBytes, byteLength);
      return whole.read(offset, count);
    },
  };
  const imported = importFromEtcd(source, watchedMachine());
  return { ...imported, byteLength: size, digest: digest.toHex(), isBareDatabase };
}

function readerOf(descriptor: number): ByteSource["read"] {
  return (offset, byteLength) => {
    const bytes = new Uint8Array(byteLength);
    for (let at = 0; at < byteLength;) {
      const count = readSync(descriptor, bytes, at, byteLength - at, offset + at);
      if (count === 0) throw new Error("it shrank while it was read");
      at += count;
    }
    return bytes;
  };
}
