/**
 * Forms a Raft cluster of tabs. Copy this file and `links.ts`, and call them in a worker: browsers
 * slow down the timers of a hidden page, and with them its heartbeats and elections.
 *
 * `member.status.leader` is `0n` while too few tabs are open, and calls then wait for a quorum. If
 * the leader's tab crashes, the others wait for the election timeout, because they cannot dial it.
 * Calls that need a newer feature level, such as `increment`, fail until all three members have run
 * together.
 */
import { type EmbeddedOptions, InProcessMember, StorageLockedError } from "@kvorum/kvorum/embedded";
import { indexedDbLogStore } from "@kvorum/kvorum/storage/indexeddb";
import { linkTabs } from "./links.ts";

/** The names of the members. Each is also the name of a Web Lock, which its worker holds. */
export const NAMES: readonly string[] = ["a", "b", "c"];

/** After a reload, the tab's previous worker can hold its name for two more seconds. */
const RELOAD_MS = 3_000;
const RETRY_MS = 250;

/**
 * Takes the name `wanted` if it is free, or else the first free one, until this worker ends.
 * @param onAllTaken Called while this tab waits for another one to close.
 */
export async function takeName(wanted: string, onAllTaken: () => void): Promise<string> {
  for (let waitedMs = 0; NAMES.includes(wanted) && waitedMs < RELOAD_MS; waitedMs += RETRY_MS) {
    if (await tryToHold(wanted)) return wanted;
    await pause();
  }
  for (;;) {
    for (const name of NAMES) if (await tryToHold(name)) return name;
    onAllTaken();
    await pause();
  }
}

/** Starts the member `name` on its own IndexedDB database, and connects it to the other tabs. */
export async function openMember(
  name: string,
  listeners: Pick<EmbeddedOptions, "onEvent" | "onError">,
): Promise<InProcessMember> {
  // Every tab passes the same members. They have no URLs, because `linkTabs` connects them.
  const members = NAMES.map((name) => ({ name }));
  for (;;) {
    try {
      const storage = indexedDbLogStore(`member-${name}`);
      const member = await InProcessMember.open({ name, members, storage, ...listeners });
      linkTabs(member, name, NAMES);
      return member;
    } catch (error) {
      // The name's previous worker may still have the storage. Each attempt waits for it.
      if (!(error instanceof StorageLockedError)) throw error;
    }
  }
}

/** Takes a Web Lock if it is free. The browser releases it when this worker ends. */
function tryToHold(name: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    navigator.locks.request(name, { ifAvailable: true }, (lock) => {
      resolve(lock !== null);
      return lock && new Promise(() => {});
    }).catch(reject);
  });
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, RETRY_MS));
}
