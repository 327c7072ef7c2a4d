/**
 * Erases copies after a sign-out. Each copy first gets a marker, an empty database that is deleted
 * once the copy is gone, so that the next open completes an erasure that was blocked or interrupted.
 *
 * Why a database: sites commonly clear localStorage at sign-out and the Cache API at an update.
 */
import { heldLocks } from "../../platform/page.ts";
import { StorageLockedError } from "../../storage/errors.ts";
import {
  completesSoon,
  databaseNames,
  deleteDatabase,
  eraseDatabase,
  openDatabase,
} from "./databases.ts";
import { isDatabaseOf, legacyDatabaseOf, nameOf } from "./names.ts";

const MARKER_SUFFIX = " to erase";

/**
 * Erases all stored copies of a replica.
 * @throws {StorageLockedError} if another tab keeps one from being erased
 */
export async function eraseCopies(name: string): Promise<void> {
  const names = (await databaseNames()).map(withoutMarkerSuffix);
  const copies = new Set(names.filter((each) => isDatabaseOf(name, each)));
  const hasLegacyTab = await isOpenInLegacyTab(name);
  if (hasLegacyTab) copies.add(legacyDatabaseOf(name));
  // A full disk must not prevent the erasure, which frees space.
  await Promise.allSettled([...copies].map((copy) => completesSoon(mark(copy))));
  const erased = await Promise.all([...copies].map((copy) => erase(name, copy)));
  if (!erased.includes(false)) return;
  const cause = hasLegacyTab
    ? "a tab that runs Kvorum 0.2.0 or earlier still has it open and stays signed in"
    : "a frozen tab is blocking its storage";
  throw new StorageLockedError(
    `Cannot erase the replica "${name}": ${cause}. Close this site's other tabs; ` +
      "the next openBrowserReplica() or sign-out completes the erasure",
  );
}

/** Completes the erasures that earlier sign-outs left unfinished, as far as that is possible now. */
export async function resumeErasure(name: string): Promise<void> {
  const copies = (await databaseNames())
    .filter((each) => each.endsWith(MARKER_SUFFIX))
    .map(withoutMarkerSuffix)
    .filter((copy) => isDatabaseOf(name, copy));
  await Promise.all(copies.map((copy) => erase(name, copy)));
}

function withoutMarkerSuffix(database: string): string {
  return database.endsWith(MARKER_SUFFIX) ? database.slice(0, -MARKER_SUFFIX.length) : database;
}

async function mark(copy: string): Promise<void> {
  (await openDatabase(copy + MARKER_SUFFIX)).close();
}

/** Erases a copy and then its marker. Returns whether the copy is gone for good. */
async function erase(name: string, copy: string): Promise<boolean> {
  if (await eraseDatabase(copy) === "blocked") return false;
  if (copy === legacyDatabaseOf(name) && await isOpenInLegacyTab(name)) return false;
  await deleteDatabase(copy + MARKER_SUFFIX);
  return true;
}

/** Tabs of 0.2.0 and earlier ignore a sign-out, and store their copy again after a deletion. */
async function isOpenInLegacyTab(name: string): Promise<boolean> {
  return (await heldLocks()).some((lock) => lock.name === nameOf(name));
}
