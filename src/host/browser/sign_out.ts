/**
 * Invariant: once a sign-out has been called, no later page opens a _copy_ (a replica's data)
 * stored before the sign-out, and no replica that was open resumes. That holds even if the calling
 * page unloads midway, because of this order:
 *
 * 1. Before the call returns, it writes a note to localStorage, requests the deletion of the
 *    sign-in records, and tells every tab (`session.ts`). They disconnect their clients and stop
 *    their workers.
 * 2. It marks each copy for erasure (`erasure.ts`), and removes the note.
 * 3. It erases each copy, and then that copy's marker.
 *
 * A replica that opens and finds the note or a marker completes the erasure first. The
 * application's listeners may clear localStorage and leave the page, so none runs before its tab's
 * copy is marked. A page that returns from the back/forward cache resumes only if it finds its
 * _sign-in record_, which is stored when a replica opens and exists until the next sign-out.
 */
import { waitAtMost } from "../../platform/wait.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { holdLock, isStorageBlocked, type LockLoss } from "../../platform/page.ts";
import { completesSoon, databaseNames, deleteDatabase, eraseDatabase } from "./databases.ts";
import { deleteStoredData, workersStopped } from "./forget.ts";
import { databaseOf, DEFAULT_NAME, ownersDatabaseOf, sessionOf } from "./names.ts";
import { checkEnvironment, checkReplicaName } from "./options.ts";
import { deleteUnusedOwners, recentOwners, signInRecords } from "./recent_owners.ts";
import { markCopies, markCopy, resumeErasure } from "./erasure.ts";
import { announceSignOut, recordSignOut } from "./session.ts";
import { hasSignOutNote, writeSignOutNote } from "./sign_out_note.ts";

const SHARED = { mode: "shared" } as const;
const STEAL = { steal: true, givesUpInCache: true };
/** How long the calling page's listeners wait for the erasure, which a frozen tab can delay. */
const ERASURE_WAIT_MS = 1_000;

/**
 * For each sign-out that this page is running, by name: resolves when the page's listeners may run.
 */
const running = /* @__PURE__ */ new Map<string, Promise<unknown>>();

/**
 * Closes a browser replica in every tab of this origin and deletes its stored copies, those of
 * earlier users included. Each tab gets the state `closed`; its calls, watches and live views end.
 * End the session on your server first, so that no tab gets another token. No replica has to be
 * open in the calling tab.
 *
 * Live views drop their keys and notify their subscribers.
 *
 * The user's locks expire by their TTL.
 *
 * If Firefox blocks the site's cookies, its tabs can neither reach each other nor store data. Only
 * the calling tab is then signed out, so the user must close the others.
 *
 * @param name The `name` option of {@linkcode openBrowserReplica}.
 * @throws {StorageLockedError} if a frozen tab keeps a copy from being erased. The other tabs are
 * signed out, and the next open or sign-out completes the erasure.
 *
 * @example Sign out
 * ```ts
 * import { signOutBrowserReplica } from "@kvorum/kvorum/browser";
 *
 * export async function signOut() {
 *   await fetch("/sign-out", { method: "POST" }).finally(() => signOutBrowserReplica());
 * }
 * ```
 */
export async function signOutBrowserReplica(name: string = DEFAULT_NAME): Promise<void> {
  checkReplicaName(name);
  checkEnvironment("sign out of a browser replica");
  writeSignOutNote(name);
  // A caller that does not await the sign-out may clear localStorage next, so the sign-out's note
  // there is written again in a microtask.
  queueMicrotask(() => writeSignOutNote(name));
  const marked = Promise.withResolvers<void>();
  const steps = Promise.allSettled([
    stopTabsAndErase(name, marked.resolve).finally(marked.resolve),
    deleteDatabase(ownersDatabaseOf(name)),
  ]);
  const mayNotify = marked.promise.then(() => waitAtMost(PLATFORM_CLOCK, ERASURE_WAIT_MS, steps));
  running.set(name, mayNotify);
  announceSignOut(name);
  await mayNotify;
  if (running.get(name) === mayNotify) running.delete(name);
  for (const step of await steps) {
    if (step.status === "rejected" && !isStorageBlocked(step.reason)) throw step.reason;
  }
}

async function stopTabsAndErase(name: string, onMarked: () => void): Promise<void> {
  const loss: LockLoss | undefined = await holdLock(sessionOf(name), STEAL, async (lost) => {
    if (lost.reason === "suspended") return lost.reason;
    await Promise.all([markCopies(name), recordSignOut(name)]);
    onMarked();
    // A frozen tab does not stop in time. It deletes its copy again when it resumes.
    if (!lost.aborted) await workersStopped(name);
    if (!lost.aborted) await deleteStoredData(name);
    return lost.reason;
  });
  // Another sign-out has taken over: wait for it, then check that nothing is left.
  if (loss === "stolen") await holdLock(sessionOf(name), SHARED, () => deleteStoredData(name));
  if (loss !== "suspended") return;
  const isOutdated = await holdLock(sessionOf(name), SHARED, async () => {
    await resumeErasure(name);
    return await hasLaterSignIn(name, null);
  });
  if (!isOutdated) await stopTabsAndErase(name, onMarked);
}

/**
 * Whether a replica has opened since the last sign-out. That open has completed the erasure, so a
 * page that returns from the back/forward cache must leave the stored copies alone.
 * @param record The page's own sign-in record, if it has one.
 */
export async function hasLaterSignIn(name: string, record: string | null): Promise<boolean> {
  const records = await signInRecords(name);
  // The note is read last, because a tab that has just resumed may still see a removed note.
  return !hasSignOutNote(name) && records.length > 0 && records.every((it) => it !== record);
}

/**
 * Whether a copy belongs to a sign-in after the sign-out. A frozen tab learns of a sign-out late,
 * and must not erase such a copy.
 * @param record The tab's own sign-in record.
 */
export async function isCopyOfLaterSignIn(
  name: string,
  record: string | null,
  database: string | null,
): Promise<boolean> {
  if (record === null || running.has(name)) return false;
  if (!await hasLaterSignIn(name, record)) return false;
  return (await recentOwners(name)).some(({ owner }) => databaseOf(name, owner) === database);
}

/**
 * Resolves when this page can leave without undoing the sign-out that it has just learned of.
 * @param database The worker's copy, or null if the tab had not started one.
 */
export function untilSignOutIsDurable(name: string, database: string | null): Promise<unknown> {
  return running.get(name) ?? markIfStored(database);
}

async function markIfStored(database: string | null): Promise<void> {
  try {
    if (database && (await databaseNames()).includes(database)) await markCopy(database);
  } catch (error) {
    if (!isStorageBlocked(error)) throw error;
  }
}

/**
 * Whether storage proves that no sign-out has begun since a replica got its sign-in record.
 * @param record Null if the replica could not store one.
 */
export async function isStillSignedIn(name: string, record: string | null): Promise<boolean> {
  if (record === null || hasSignOutNote(name)) return false;
  return (await signInRecords(name)).includes(record);
}

/**
 * Deletes what this tab and its worker wrote after the sign-out, as a frozen tab can.
 * @param database The worker's copy, or null if the tab had not started one.
 */
export async function eraseAfterSignOut(name: string, database: string | null): Promise<void> {
  try {
    await holdLock(sessionOf(name), SHARED, async () => {
      if (database && (await databaseNames()).includes(database)) await eraseDatabase(database);
      await Promise.all([resumeErasure(name), completesSoon(deleteUnusedOwners(name))]);
    });
  } catch (error) {
    if (!isStorageBlocked(error)) throw error;
  }
}
