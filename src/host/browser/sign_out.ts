import { holdLock, isStorageBlocked } from "../../platform/page.ts";
import { completesSoon, databaseNames, eraseDatabase } from "./databases.ts";
import { deleteStoredData, workersStopped } from "./forget.ts";
import { DEFAULT_NAME, sessionOf } from "./names.ts";
import { checkEnvironment } from "./options.ts";
import { deleteUnusedOwners } from "./recent_owners.ts";
import { resumeErasure } from "./erasure.ts";
import { announceSignOut } from "./session.ts";

const SHARED = { mode: "shared" } as const;

/**
 * Closes a browser replica in every tab of this origin and deletes its stored copies, those of earlier users
 * included. Each tab gets the state `closed`; its calls, watches and live views end. End the session on
 * your server first, so that no tab gets another token. No replica has to be open in the calling tab.
 *
 * Live views drop their keys and notify their subscribers.
 *
 * @param name The `name` option of {@linkcode openBrowserReplica}.
 * @throws {StorageLockedError} if a frozen tab, or one that runs 0.2.0, keeps a copy from being erased.
 * The other tabs are signed out, and the next open or sign-out completes the erasure.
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
  checkEnvironment("sign out of a browser replica");
  try {
    const isInterrupted = await holdLock(sessionOf(name), { steal: true }, async (lost) => {
      await announceSignOut(name);
      // A frozen tab does not stop in time. It deletes its copy again when it resumes.
      await workersStopped(name);
      if (!lost.aborted) await deleteStoredData(name);
      return lost.aborted;
    });
    // Another sign-out has taken over: wait for it, then check that nothing is left.
    if (isInterrupted) await holdLock(sessionOf(name), SHARED, () => deleteStoredData(name));
  } catch (error) {
    if (!isStorageBlocked(error)) throw error;
    await announceSignOut(name);
  }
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
