/**
 * Releases the locks and presence of a page that has reloaded. Its own last requests may be lost:
 * Firefox has closed its sockets by then, and a replica's worker ends with its tab. So the page
 * also leaves the IDs of its leases in `sessionStorage`, and the tab's next page revokes them.
 *
 * Safety: an ID is stored only when its page unloads for good, so its holder never runs again.
 */
import type { KvorumClient } from "./client.ts";
import { KvorumError } from "./errors.ts";
import { isCached, isPage, listen } from "../platform/page_events.ts";

const ID = /\b[0-9a-f]{1,16}\b/g;

/**
 * Makes a client store the ID of each session's lease when the page unloads.
 * @param name Identifies the cluster within this tab.
 */
export function leaveLeasesAtUnload(client: KvorumClient, name: string): void {
  if (!isPage()) return;
  client.shutdown.tieLease = (lease) =>
    listen("pagehide", (event) => {
      if (isCached(event)) return;
      withStorage((storage) => {
        storage.setItem(keyOf(name), `${storage.getItem(keyOf(name)) ?? ""} ${lease.toString(16)}`);
      });
    });
}

/** Revokes the leases that an earlier page in this tab has left. */
export async function revokeLeftLeases(client: KvorumClient, name: string): Promise<void> {
  if (!isPage()) return;
  const left = withStorage((storage) => {
    const ids = storage.getItem(keyOf(name))?.match(ID);
    storage.removeItem(keyOf(name));
    return ids;
  });
  await Promise.all((left ?? []).map(async (id) => {
    try {
      await client.leases.revoke(BigInt(`0x${id}`));
    } catch (error) {
      // The lease has ended already, or expires by its TTL.
      if (!(error instanceof KvorumError)) throw error;
    }
  }));
}

function keyOf(name: string): string {
  return `kvorum-left-leases:${name}`;
}

function withStorage<T>(use: (storage: typeof sessionStorage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    // Storage is blocked or full. The leases then expire by their TTL.
    return undefined;
  }
}
