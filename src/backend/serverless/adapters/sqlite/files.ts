/**
 * The database file and its journal, as the file system shows them.
 *
 * Safety: nothing here opens an existing database file, because closing it would release this
 * process's locks on it. Ref: sqlite.org/howtocorrupt.html §2.2
 */
import * as fs from "node:fs";
import { messageOf } from "../../../../base/error_message.ts";
import { DatabaseRejectedError } from "../../errors.ts";

/** SQLite's smallest page. It opens some shorter files as a new database. */
const FILE_BYTES_MIN = 512;
/**
 * Where a journal's header holds the database's earlier page count. Ref: sqlite.org/fileformat.html
 * §3
 */
const JOURNAL_PAGE_COUNT_AT = 16;
const OWNER_PERMISSIONS = 0o600;
const GROUP_PERMISSIONS = 0o060;
const PERMISSIONS = 0o777;
/** Deno gives some of these no code, so the system's messages are matched too. */
const NO_SPACE: readonly (readonly [RegExp, string])[] = [
  [/EDQUOT|quota exceeded|system error -122/i, "the disk quota is exceeded"],
  [/EFBIG|file too large/i, "the file has reached the process's size limit"],
  [/ENOSPC|no space left/i, "the disk is full"],
];

/** Creates a missing file with a private mode, which SQLite copies to its journal. */
export function createPrivateFile(path: string): void {
  try {
    fs.closeSync(fs.openSync(path, "wx", 0o600));
  } catch (cause) {
    const code = Object(cause).code;
    let problem = code === "ENOENT" ? "its directory does not exist" : messageOf(cause);
    if (code === "EEXIST") {
      const existing = fs.existsSync(path) ? statOf(path) : undefined;
      if (existing?.isFile()) return;
      problem = existing === undefined ? "it is a link to a missing file" : "it is a directory";
    }
    throw new DatabaseRejectedError(`cannot create the SQLite file ${path}: ${problem}`, { cause });
  }
}

/** The file's inode, or -1 if it is missing. */
export function inodeOf(path: string): bigint {
  return fs.statSync(path, { bigint: true, throwIfNoEntry: false })?.ino ?? -1n;
}

/**
 * The size of a regular file, or null if there is none. Opening it reports why it is inaccessible.
 */
export function sizeOf(path: string): number | null {
  try {
    const stats = fs.statSync(path);
    return stats.isFile() ? stats.size : null;
  } catch (error) {
    if (Object(error).code === undefined) throw error;
    return null;
  }
}

/**
 * Prepares the journal and the lock files of a database that a group shares.
 *
 * Why: SQLite deletes the journal when it recovers from a crash, and creates the next one with the
 * process's primary group, which locks out the file's other users.
 */
export function shareCompanions(path: string): void {
  try {
    if ((fs.statSync(path).mode & GROUP_PERMISSIONS) === 0) return;
    for (const file of lockFilesOf(path)) prepareLockFile(file, path);
    prepareJournal(path);
  } catch (error) {
    // SQLite reports a problem of the file system at its first write. It needs no Deno permission
    // for the journal.
    if (Object(error).code === undefined && (error as Error).name !== "NotCapable") throw error;
  }
}

/**
 * Creates the journal if it is missing, gives it the database file's group, and returns its path.
 */
export function prepareJournal(path: string): string {
  const journal = journalOf(path);
  const { uid, gid, mode } = fs.statSync(path);
  const existing = statOf(journal);
  if (existing?.gid === gid) return journal;
  // SQLite ignores an empty journal.
  const file = fs.openSync(journal, "a", mode & PERMISSIONS);
  try {
    // Only root may give a file away, and only a member of the group may choose it.
    ifPermitted(() => fs.fchownSync(file, fs.fstatSync(file).uid, gid));
    ifPermitted(() => fs.fchmodSync(file, mode & PERMISSIONS));
    ifPermitted(() => fs.fchownSync(file, uid, gid));
  } finally {
    fs.closeSync(file);
  }
  return journal;
}

/** The file to which `path` leads, if it is a symbolic link, or else `path`. */
export function targetOf(path: string): string {
  const isLink = fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink();
  return isLink ? fs.realpathSync(path) : path;
}

/** The files of a database's second lock. All links to the database lead to the same ones. */
export function lockFilesOf(path: string): [lock: string, flock: string] {
  const target = targetOf(path);
  return [`${target}-lock`, `${target}-flock`];
}

/**
 * Creates a lock file if it is missing, and gives it the database's owner, group and mode. This
 * never opens a file that exists.
 */
export function prepareLockFile(lockPath: string, databasePath: string): void {
  const { uid, gid, mode } = fs.statSync(databasePath);
  const existing = statOf(lockPath);
  // The lock must stay writable, in case the database becomes so again.
  const wanted = mode & PERMISSIONS | OWNER_PERMISSIONS;
  if (existing?.gid === gid && (existing.mode & PERMISSIONS) === wanted) return;
  if (existing === undefined) createPrivateFile(lockPath);
  ifPermitted(() => fs.chownSync(lockPath, fs.statSync(lockPath).uid, gid));
  ifPermitted(() => fs.chmodSync(lockPath, wanted));
  ifPermitted(() => fs.chownSync(lockPath, uid, gid));
}

/** Why a file that SQLite would open as a new database is the remains of an old one, or null. */
export function truncationOf(path: string): string | null {
  const size = sizeOf(path);
  if (size === null || size >= FILE_BYTES_MIN) return null;
  if (size > 0) return `the file has ${size} bytes, so it is truncated or not a database`;
  // Every commit leaves an empty journal behind, and an interrupted one a journal with a header.
  const journal = journalOf(path);
  const journalSize = sizeOf(journal);
  if (journalSize === null) return null;
  const wasUsed = journalSize === 0 || earlierPageCountIn(journal) > 0;
  if (!wasUsed) return null;
  return "the file is empty, but its -journal file shows earlier use (if it never held data, " +
    "delete both files)";
}

/**
 * Why the database cannot grow by `byteLength`, or null if it can or the reason is not a lack of
 * space. SQLite reports an exceeded quota as a plain I/O error, so this repeats the write on a
 * scratch file.
 */
export function lackOfSpace(path: string, byteLength: number): string | null {
  const scratch = `${path}-probe`;
  let file: number | undefined;
  try {
    fs.rmSync(scratch, { force: true });
    file = fs.openSync(scratch, "wx", 0o600);
    fs.rmSync(scratch, { force: true });
    const [bytes, end] = [new Uint8Array(byteLength), sizeOf(path) ?? 0];
    for (let at = 0; at < byteLength;) {
      at += fs.writeSync(file, bytes, at, byteLength - at, end + at);
    }
    return null;
  } catch (error) {
    // After any other failure, the caller reports SQLite's own error.
    return spaceProblemOf(error);
  } finally {
    if (file !== undefined) fs.closeSync(file);
  }
}

/** Whether the file system refused a write for a lack of space. */
export function isLackOfSpace(error: unknown): boolean {
  return spaceProblemOf(error) !== null;
}

function spaceProblemOf(error: unknown): string | null {
  return NO_SPACE.find(([text]) => text.test(`${Object(error).code} ${error}`))?.[1] ?? null;
}

/** SQLite keeps the journal beside the target of a symbolic link. */
function journalOf(path: string): string {
  return `${fs.realpathSync(path)}-journal`;
}

function earlierPageCountIn(journal: string): number {
  const field = new DataView(new ArrayBuffer(4));
  let file: number;
  try {
    file = fs.openSync(journal, "r");
  } catch (error) {
    // Another process has just finished creating the database.
    if (Object(error).code === "ENOENT") return 0;
    throw error;
  }
  try {
    fs.readSync(file, new Uint8Array(field.buffer), 0, field.byteLength, JOURNAL_PAGE_COUNT_AT);
    return field.getUint32(0);
  } finally {
    fs.closeSync(file);
  }
}

function statOf(path: string): fs.Stats | undefined {
  return fs.statSync(path, { throwIfNoEntry: false });
}

function ifPermitted(change: () => void): void {
  try {
    change();
  } catch (error) {
    // Some file systems have no owners, and Deno's errors for these calls carry no code.
    const refusal = /EPERM|EACCES|EINVAL|ENOTSUP|ENOSYS|not permitted|not supported/i;
    if (!refusal.test(`${Object(error).code} ${error}`)) throw error;
  }
}
