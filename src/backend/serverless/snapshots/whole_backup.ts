import { ByteWriter } from "../../../base/byte_writer.ts";
import { toHex } from "../../../base/hex.ts";
import { SHA256_BYTES } from "../../../base/sha256.ts";
import { Machine } from "../../../core/state_machine/machine.ts";
import { decodeSnapshotFile } from "../../../core/state_machine/snapshot_file.ts";
import { type BackupSource, chunksOf, unreadableBackup, verified } from "./backup_source.ts";

/** A backup in memory. */
export interface WholeBackup {
  readonly machine: Machine;
  /** The SHA-256 at the end of the file, in hexadecimal. */
  readonly digest: string;
}

/**
 * Reads a backup into memory.
 * @throws {StoreDataError} if it is corrupt or needs a newer release
 */
export async function readWholeBackup(backup: BackupSource): Promise<WholeBackup> {
  // The machine takes ownership of the bytes.
  const bytes = new ByteWriter(backup instanceof Uint8Array ? backup.length + 1 : undefined);
  for await (const chunk of verified(chunksOf(backup))) bytes.raw(chunk);
  const digest = toHex(bytes.view().subarray(-SHA256_BYTES));
  try {
    const { header, segments } = decodeSnapshotFile(bytes.view());
    const machine = new Machine();
    machine.restore(header, segments);
    return { machine, digest };
  } catch (cause) {
    throw unreadableBackup(cause);
  }
}
