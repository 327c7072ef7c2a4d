/** Snapshots and names of backups, for tests of destinations. */
import { createHash } from "node:crypto";
import { concatBytes } from "../../../src/base/bytes.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { encodeSnapshotFile } from "../../../src/core/state_machine/snapshot_file.ts";
import { addBackup, type AddOptions } from "../../../src/host/backups/add_backup.ts";
import { type BackupFile, backupFile, type Writer } from "../../../src/host/backups/backup_file.ts";
import type { Destination } from "../../../src/host/backups/destination.ts";

export const HOUR_MS = 3_600_000;

/** An empty store of cluster 7 at revision 1, followed by `padding`, and its digest. */
export function snapshotPieces(padding = new Uint8Array()): Uint8Array[] {
  const parts = encodeSnapshotFile({
    clusterId: 7n,
    index: 1,
    term: 1,
    ...new Machine().snapshot(),
  });
  const body = concatBytes([...parts, padding]);
  return [body, new Uint8Array(createHash("sha256").update(body).digest())];
}

/** Adds a backup, and keeps no other that it supersedes. */
export function add(
  destination: Destination,
  snapshot: AsyncIterable<Uint8Array> = ReadableStream.from(snapshotPieces()),
  options: Partial<AddOptions> = {},
): ReturnType<typeof addBackup> {
  const retention = { newest: 1, days: 0 };
  return addBackup(destination, snapshot, {
    retention,
    writer: "manual",
    history: () => null,
    encrypt: null,
    wallMs: Date.now,
    ...options,
  });
}

/** A backup that was taken this many hours after 1970 began. */
export function backupAt(hour: number, revision: number, clusterId = 7n): BackupFile {
  const timeMs = hour * HOUR_MS;
  return backupFile({
    timeMs,
    revision,
    clusterId,
    origin: null,
    followsRestart: false,
    isEncrypted: false,
  });
}

/** The first backup since its cluster restarted empty. */
export function restartAt(hour: number, revision: number): BackupFile {
  return backupFile({ ...backupAt(hour, revision), followsRestart: true });
}

/** The same backup with a name of level 7. Each storage is one hexadecimal digit. */
export function named(
  file: BackupFile,
  storages: string,
  writer: Writer = "automatic",
): BackupFile {
  const origin = { storages: [...storages].map((digit) => digit.repeat(8)), writer };
  return backupFile({ ...file, origin });
}
