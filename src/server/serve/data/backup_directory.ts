/** A directory of snapshot files named by time and cluster, and their retention. */
import { unlink } from "node:fs/promises";
import { formatId } from "../../../base/ids.ts";
import { makeDirectories, renameDurably } from "../../../storage/file/durable_files.ts";
import { namesIn } from "./data_directory.ts";
import { removeAbandonedDrafts } from "./draft_files.ts";
import { type OnProgress, readSnapshotFile, withDraft } from "./snapshot_files.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";

const BACKUP = /^kvorum-(\d{8}T\d{9}Z)-([0-9a-f]+)-r(\d+)\.snapshot$/;
/** A backup that is being written or verified, or whose process died. */
const DRAFT = /^kvorum-(\d{8}T\d{9}Z)\.unverified(\.[0-9a-f-]+)?$/;

/** A verified backup. */
export interface Backup {
  readonly path: string;
  readonly revision: number;
  readonly keys: number;
  readonly byteLength: number;
  /** The files that retention deleted. */
  readonly deleted: readonly string[];
}

/**
 * Saves a snapshot, verifies the file by loading it as a restore would, and then deletes all but
 * the newest `keep` backups of the same cluster. A failure deletes no backup.
 */
export async function addBackup(
  directory: string,
  content: AsyncIterable<Uint8Array>,
  keep: number,
  progress: (action: string) => OnProgress,
): Promise<Backup> {
  await makeDirectories(directory);
  // First, because they may be what fills the disk.
  const drafts = await removeAbandonedDrafts(directory, (name) => DRAFT.test(name));
  const time = new Date().toISOString().replace(/[-:.]/g, "");
  const verifyAndRename = async (draft: string) => {
    const snapshot = await readSnapshotFile(draft, progress("Verifying"));
    const { clusterId, byteLength, machine: { store } } = snapshot;
    const name = `kvorum-${time}-${formatId(clusterId)}-r${store.revision}.snapshot`;
    await renameDurably(draft, `${directory}/${name}`);
    return { name, byteLength, store };
  };
  const { name, byteLength, store } = await withDraft(
    `${directory}/kvorum-${time}.unverified`,
    content,
    progress("Saving"),
    verifyAndRename,
  );
  const deleted = expired(await namesIn(directory), name, keep);
  for (const old of deleted) await retryWhileInUse(() => unlink(`${directory}/${old}`));
  const path = `${directory}/${name}`;
  return {
    path,
    revision: store.revision,
    keys: store.keyCount,
    byteLength,
    deleted: [...deleted, ...drafts],
  };
}

/**
 * Safety: a cluster that restarts empty has the same ID, so backups of higher revisions are kept.
 * The newest one stays even if the clock has gone back.
 */
function expired(names: string[], newest: string, keep: number): string[] {
  const [, , cluster, revision] = BACKUP.exec(newest) ?? [];
  const others = names.filter((name) => {
    const match = BACKUP.exec(name);
    return name !== newest && match?.[2] === cluster && Number(match[3]) <= Number(revision);
  }).sort().reverse();
  // Without file locks, only its age shows that a draft is abandoned.
  const previous = BACKUP.exec(others[0] ?? "")?.[1] ?? "";
  const drafts = names.filter((name) => (DRAFT.exec(name)?.[1] ?? previous) < previous);
  return [...others.slice(keep - 1), ...drafts];
}
