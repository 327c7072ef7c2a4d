/**
 * A member's data directory: which storage backend it holds, and how it is created, protected and
 * located. The other files of this module work on a stopped member's data (`stored_member.ts`)
 * and on snapshot files (saving, restoring, importing and retention).
 */
import type { Stats } from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { resolve } from "node:path";
import process from "node:process";
import type { Clock, Stoppable } from "../../../base/clock.ts";
import { openDenoKvLogStore } from "../../../storage/deno_kv/deno_kv_log_store.ts";
import {
  DATA_SUFFIXES,
  openLocalDatabase,
  type Purpose,
} from "../../../storage/deno_kv/local_database.ts";
import {
  copyDurably,
  makeDirectories,
  makeDirectory,
} from "../../../storage/file/durable_files.ts";
import { codeOf, explainFileError } from "../../../storage/file/file_error.ts";
import { directoryMedium, fileLogStore } from "../../../storage/file/file_log_store.ts";
import { restrictToOwner } from "../../../storage/file/private_files.ts";
import type { Medium } from "../../../storage/frame_log/medium.ts";
import { StorageError } from "../../../storage/errors.ts";
import type { LogStore } from "../../../storage/log_store.ts";
import { memoryLogStore } from "../../../storage/memory/memory_log_store.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import type { StorageKind } from "../../flags/storage_flags.ts";
import { DENO_KV_PROBLEM } from "../../runtime/deno_kv.ts";
import { retryWhileInUse } from "../../../storage/file/windows_sharing.ts";

/**
 * Where each backend keeps its data, a file that always exists, and one whose inode never changes.
 */
const KINDS = {
  "file": { place: "log", sign: "log/meta.obj", anchor: "log" },
  "deno-kv": { place: "replica.kv", sign: "replica.kv", anchor: "replica.kv.watermark" },
} as const;
type DiskKind = keyof typeof KINDS;
/** The files of a file log that hold data. */
const FILE_LOG_NAMES = /^(log-\d{12}|.*\.obj|watermark)$/;
/** A file that exists in a data directory until its restore is complete. */
export const RESTORE_MARKER = "restoring";
/** The mode bit that lets any user create, rename and remove files. */
const WRITABLE_BY_ALL = 0o002;
/** The subdirectory that identifies an etcd data directory. */
const ETCD_SIGN = "member";
/**
 * The names that members of any release create in a data directory, and `lost+found` of a mount
 * point.
 */
const OWN_NAMES =
  /^(log|replica\.kv|restoring|secure|fixtures|notify\.sock|\.writable|lost\+found)\b/;

/**
 * Creates the data directory and its storage, readable by the owner only.
 *
 * It makes no test write, because a full disk may have space again once the storage has removed its
 * unfinished files.
 * @param onNote Receives each permission that had to be restricted.
 * @throws {CommandError} if the directory holds data of another kind.
 * @throws {StorageError} if it is not writable, or is open to other users and cannot be restricted.
 */
export async function openStorage(
  requested: StorageKind,
  dataDir: string,
  onNote: (note: string) => void = () => {},
): Promise<LogStore> {
  if (requested !== "memory" && (await namesIn(dataDir)).includes(RESTORE_MARKER)) {
    throw new CommandError(
      `A restore into ${dataDir} is running or was interrupted: run kvorum snapshot restore ` +
        "again, or empty the directory to start without the backup",
    );
  }
  return await createStorage(requested, dataDir, onNote);
}

/** {@linkcode openStorage} for a restore, which owns the marker that keeps members out. */
export async function createStorage(
  requested: StorageKind,
  dataDir: string,
  onNote: (note: string) => void = () => {},
): Promise<LogStore> {
  const kind = await storageKindOf(requested, dataDir);
  if (kind === "memory") return memoryLogStore();
  if (kind === "deno-kv") requireDenoKv(dataDir);
  try {
    await makeDirectories(dataDir);
    for (const note of await restrictDirectory(dataDir)) onNote(note);
  } catch (error) {
    throw explainFileError(error, `the data directory ${dataDir}`);
  }
  await refuseOtherKind(kind, dataDir);
  const path = `${dataDir}/${KINDS[kind].place}`;
  return kind === "file" ? fileLogStore(path) : await openDenoKvLogStore(path);
}

/** Resolves `auto`: the backend whose data is in the directory, or the file log for a new one. */
export async function storageKindOf(
  requested: StorageKind,
  dataDir: string,
): Promise<DiskKind | "memory"> {
  if (requested !== "auto") return requested;
  // With both kinds present, the Deno KV file is the one that a start without the flag has used.
  return (await kindsIn(dataDir))[0] ?? "file";
}

/** Whether a member has stored anything in the directory. */
export async function holdsData(dataDir: string): Promise<boolean> {
  return (await kindsIn(dataDir)).length > 0;
}

/** Safety: any remaining file counts, so that a member with missing files never starts empty. */
async function kindsIn(dataDir: string): Promise<DiskKind[]> {
  const names = await namesIn(dataDir);
  const kinds: DiskKind[] = [];
  if (DATA_SUFFIXES.some((end) => names.includes(KINDS["deno-kv"].place + end))) {
    kinds.push("deno-kv");
  }
  if (await holdsFileLog(`${dataDir}/${KINDS.file.place}`)) kinds.push("file");
  return kinds;
}

async function holdsFileLog(directory: string): Promise<boolean> {
  return (await namesIn(directory)).some((name) => FILE_LOG_NAMES.test(name));
}

/** The names in a directory; none if there is no such directory. */
export async function namesIn(directory: string): Promise<string[]> {
  try {
    return await readdir(directory);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(codeOf(error))) return [];
    throw explainFileError(error, `the data directory ${directory}`);
  }
}

/** Rejects a start that would create an empty store beside existing data. */
async function refuseOtherKind(kind: DiskKind, dataDir: string): Promise<void> {
  const kinds = await kindsIn(dataDir);
  if (kinds.includes(kind)) return;
  if (await statOf(`${dataDir}/${ETCD_SIGN}`) !== null) {
    throw new CommandError(
      `${dataDir} holds etcd's data. Stop etcd cleanly, import it into a new directory, and start ` +
        `there: kvorum snapshot restore ${dataDir}/${ETCD_SIGN}/snap/db --data-dir NEW, with this ` +
        "member's --name, --initial-cluster and --initial-advertise-peer-urls. Restore every member " +
        "from the same file",
    );
  }
  if (kinds.length === 0) return;
  throw new CommandError(
    `${dataDir} holds data of --storage ${kinds[0]}, not ${kind}: omit --storage, or choose ` +
      "another directory",
  );
}

/**
 * Restricts the directory to its owner, unless it holds other files too: a server started in `/tmp`
 * or `/var/lib` must not lock other users out. The files created in it are private in any case.
 */
async function restrictDirectory(dataDir: string): Promise<string[]> {
  const names = await readdir(dataDir);
  if (names.every((name) => OWN_NAMES.test(name))) return await restrictIfOwned(dataDir);
  const { mode } = await stat(dataDir);
  if (process.platform === "win32" || (mode & WRITABLE_BY_ALL) === 0) return [];
  throw new StorageError(
    `Cannot use the data directory ${dataDir}: it is world-writable and holds other files. Choose a subdirectory`,
  );
}

/**
 * A Kubernetes volume belongs to root and is writable through its group (fsGroup) or by all
 * (emptyDir). The storage inside it is private in any case, and rejects files that another user has
 * planted.
 */
async function restrictIfOwned(dataDir: string): Promise<string[]> {
  try {
    return await restrictToOwner([dataDir]);
  } catch (error) {
    if (!(error instanceof Error) || codeOf(error.cause) !== "EPERM") throw error;
    return [`${dataDir} belongs to another user and stays open to others; its files are private`];
  }
}

/** The log message for data that disappears while it is in use. */
export const DATA_GONE = "the data in use has been deleted or moved away";
/** The interval between checks that the data still exists. */
const CHECK_INTERVAL_MS = 20_000;

/**
 * Calls `onGone` repeatedly once the data in use has been deleted, moved, replaced or made
 * inaccessible. The operating system lets a process keep writing to unlinked files.
 */
export async function watchData(
  clock: Clock,
  requested: StorageKind,
  dataDir: string,
  onGone: (error?: unknown) => void,
): Promise<Stoppable> {
  const kind = await storageKindOf(requested, dataDir);
  if (kind === "memory") return { stop() {} };
  const { sign, anchor } = KINDS[kind];
  const inodeOf = async () =>
    await statOf(`${dataDir}/${sign}`) === null
      ? null
      : (await statOf(`${dataDir}/${anchor}`))?.ino;
  const inode = await inodeOf();
  return clock.every(CHECK_INTERVAL_MS, () => {
    inodeOf().then((now) => now === inode || onGone(), onGone);
  });
}

/** The path and backend of a member's data. */
export interface DataLocation {
  readonly storage: "file" | "deno-kv";
  readonly path: string;
}

/**
 * Finds the data in a data directory, or at a path that a program passed to its storage.
 * @throws {CommandError} if there is none, or data of both backends.
 */
export async function findData(path: string): Promise<DataLocation> {
  const root = await statOf(path);
  if (root === null) throw new CommandError(`${path} does not exist`);
  if (root.isFile()) return { storage: "deno-kv", path };
  if (await holdsFileLog(path)) return { storage: "file", path };
  const places = (await kindsIn(path))
    .map((storage) => ({ storage, path: `${path}/${KINDS[storage].place}` }));
  if (places.length === 1) return places[0];
  throw new CommandError(
    places.length === 0
      ? `${path} holds no member data: pass the member's --data-dir`
      : `${path} holds data of two backends: pass ${places.map(({ path }) => path).join(" or ")}`,
  );
}

async function statOf(path: string): Promise<Stats | null> {
  try {
    return await stat(path);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw new CommandError(`Cannot access ${path}: ${reasonOf(error)}`);
  }
}

/** Opens the data as a medium, which the caller locks. */
export async function mediumAt({ storage, path }: DataLocation, purpose: Purpose): Promise<Medium> {
  if (storage === "file") return directoryMedium(path);
  requireDenoKv(path);
  return await openLocalDatabase(path, purpose);
}

/** @throws {CommandError} outside Deno, with the steps that convert the data at `path` */
function requireDenoKv(path: string): void {
  if (DENO_KV_PROBLEM === null) return;
  throw new CommandError(
    `Cannot use Deno KV storage in ${path}: ${DENO_KV_PROBLEM}. Nothing was changed. While a ` +
      "majority of the cluster is running, replace this member: run kvorum member remove and " +
      "kvorum member add, and start it on an empty --data-dir. Otherwise install Deno, run " +
      `"KVORUM_RUNTIME=deno kvorum data ${path} --snapshot FILE", and for every member ` +
      '"kvorum snapshot restore FILE --data-dir NEW" with its --name, --initial-cluster and ' +
      "--initial-advertise-peer-urls",
  );
}

/**
 * Copies the data of a stopped member to a sibling path, which it returns.
 * @throws {CommandError} if the copy fails; the partial copy is removed.
 */
export async function copyData({ storage, path }: DataLocation): Promise<string> {
  let copy = "";
  for (let number = 1; copy === "" || await statOf(copy) !== null; number++) {
    copy = `${resolve(path)}.before-cut-${number}`;
  }
  try {
    if (storage === "file") {
      await makeDirectory(copy);
      for (const name of await readdir(path)) {
        await copyDurably(`${path}/${name}`, `${copy}/${name}`);
      }
    } else {
      for (const suffix of DATA_SUFFIXES.toReversed()) {
        if (await statOf(path + suffix) !== null) await copyDurably(path + suffix, copy + suffix);
      }
    }
    return copy;
  } catch (error) {
    for (const end of DATA_SUFFIXES) {
      await retryWhileInUse(() => rm(copy + end, { recursive: true, force: true }));
    }
    throw new CommandError(`Nothing was changed. Cannot copy to ${copy}: ${reasonOf(error)}`);
  }
}
