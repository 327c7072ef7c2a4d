/** Prepares the storage of a stopped member for a new cluster, from a backup or from its own data. */
import { bootstrapFromSnapshot } from "../../backend/member/bootstrap.ts";
import { readWholeBackup } from "../../backend/serverless/snapshots/whole_backup.ts";
import type { BackupSource } from "../../backend/serverless/snapshots/backup_source.ts";
import { Machine } from "../../core/state_machine/machine.ts";
import { asLogStore } from "../../storage/older_log_store.ts";
import { dropOtherMembers } from "../membership/force_new_cluster.ts";
import { BUMP_REVISION_MAX, bumpRevision, restoredIdentity } from "../membership/restore.ts";
import { embeddedBootstrap } from "./bootstrap.ts";
import { checkOptions, type EmbeddedOptions } from "./options.ts";

/** Options of {@linkcode restoreMember}. Open the member with the same ones afterwards. */
export interface RestoreMemberOptions
  extends Pick<EmbeddedOptions, "storage" | "name" | "peerUrls" | "members" | "clusterToken"> {
  /**
   * Adds this number to the revision, and compacts all history. Choose more than the writes since the
   * backup, so that fencing tokens keep growing and watchers reload.
   *
   * @default {0}
   */
  readonly bumpRevision?: number;
}

/**
 * Writes a backup to empty storage, as the data of one member of a new cluster. It opens and closes the
 * storage. Other members then join this one, or restore the same backup with the same `members`.
 *
 * @param backup A file from `kvorum snapshot save` or the output of the client's `snapshot`, as bytes or
 * as a stream.
 * @throws {StorageError} if the storage holds data or cannot be written
 * @throws {Error} if the backup is corrupt
 *
 * @example Copy a cluster into a new member
 * ```ts
 * import { InProcessMember, restoreMember, snapshot } from "@kvorum/kvorum/embedded";
 * import { fileLogStore } from "@kvorum/kvorum/storage/file";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const directory = await Deno.makeTempDir();
 * await restoreMember(snapshot(cluster.client), { storage: fileLogStore(directory) });
 * const member = await InProcessMember.open({ storage: fileLogStore(directory) });
 * await member.close();
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export async function restoreMember(
  backup: BackupSource,
  options: RestoreMemberOptions,
): Promise<void> {
  checkOptions(options);
  const { bumpRevision: bump = 0 } = options;
  if (!Number.isInteger(bump) || bump < 0 || bump > BUMP_REVISION_MAX) {
    throw new RangeError(`Invalid option bumpRevision: must be an integer from 0 to 2^52: ${bump}`);
  }
  const storage = asLogStore(options.storage);
  try {
    const bootstrap = await embeddedBootstrap(options);
    const { machine, digest } = await readWholeBackup(backup);
    bumpRevision(machine, bump);
    const identity = await restoredIdentity(bootstrap, digest, machine.store.revision);
    await bootstrapFromSnapshot(storage, identity, machine);
  } finally {
    // A Deno KV file is locked before it is opened.
    await storage.close();
  }
}

/**
 * Recovers from the loss of a majority: makes a stopped member the only one of a new cluster with its
 * data. It opens and closes the storage. Writes that had reached only the lost members are lost.
 *
 * Stop all other members first, and delete their storage before they join. A majority that still runs
 * would continue as a second cluster.
 *
 * @returns The names of the members that were dropped.
 * @throws {StorageError} if the storage holds no data of a current member
 *
 * @example Continue without two of three members
 * ```ts
 * import { forceNewCluster, InProcessMember } from "@kvorum/kvorum/embedded";
 * import { fileLogStore } from "@kvorum/kvorum/storage/file";
 *
 * const directory = await Deno.makeTempDir();
 * const members = [{ name: "a" }, { name: "b" }, { name: "c" }];
 * const survivor = await InProcessMember.open({ storage: fileLogStore(directory), name: "a", members });
 * await survivor.close();
 *
 * const dropped = await forceNewCluster({ storage: fileLogStore(directory) });
 * console.log(dropped.length); // 2
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export async function forceNewCluster(
  options: Pick<EmbeddedOptions, "storage" | "peerUrls">,
): Promise<string[]> {
  checkOptions(options);
  return await dropOtherMembers(
    asLogStore(options.storage),
    options.peerUrls ?? null,
    new Machine(),
  );
}
