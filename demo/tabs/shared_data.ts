/** The demo's use of the store: a counter, a list and a lock. These calls work on any host. */
import { type KeysByName, type KvorumClient, Live, lock, transact } from "@kvorum/kvorum";
import { type Hold, ITEMS_MAX, LOCK_TTL_SECONDS, type SharedData, type Write } from "./state.ts";

/** The interval at which the holder reads how long its lease lasts. */
const LEASE_POLL_MS = 500;

/** Watches the store, and calls `show` with its contents now and after each change. */
export async function watchData(
  client: KvorumClient,
  show: (data: SharedData) => void,
): Promise<void> {
  const data = await Live.follow(client, { all: true }, toData);
  data.subscribe(() => show(data.value));
  show(data.value);
}

function toData(keys: KeysByName): SharedData {
  const oldestFirst = (prefix: string) =>
    [...keys.values()].filter(({ name }) => name.startsWith(prefix))
      .sort((a, b) => a.createRevision - b.createRevision);
  return {
    count: Number(keys.get("count")?.text() ?? 0),
    items: oldestFirst("list/").map((item) => ({ ...JSON.parse(item.text()), key: item.name })),
    // Each caller of `lock` has a key whose value is its label. The oldest key holds the lock.
    claims: oldestFirst("lock/").map((claim) => ({
      ...JSON.parse(claim.text()),
      token: claim.createRevision,
    })),
  };
}

/** Changes the counter or the list. Resolves once a majority has stored the change. */
export function write(
  client: KvorumClient,
  author: string,
  command: Write,
): Promise<unknown> {
  switch (command.type) {
    case "increment":
      // `client.increment` needs a feature level that a new cluster gets once all members have run.
      return transact(client, async (memory) => {
        const count = Number((await memory.get("count"))?.text() ?? 0);
        memory.put("count", `${count + 1}`);
      });
    case "addItem":
      return transact(client, async (memory) => {
        // Every addition reads and writes this key, so two tabs cannot both take the last place.
        await memory.get("last-item");
        const { count } = await client.range({ prefix: "list/" });
        if (count >= ITEMS_MAX) throw new Error(`Cannot add "${command.text}": the list is full.`);
        memory.put("last-item", command.key);
        memory.put(command.key, JSON.stringify({ text: command.text, author }));
      });
    case "removeItem":
      return client.delete(command.key);
  }
}

/**
 * Waits for the lock, and holds it until `signal` aborts. Meanwhile it calls `onHeld` with each
 * new expiry, so that the page does not depend on this worker to report a loss.
 * @throws {SessionLostError} if the lock is lost first
 */
export async function holdLock(
  client: KvorumClient,
  caller: { readonly member: string; readonly tab: string },
  signal: AbortSignal,
  onHeld: (hold: Hold) => void,
): Promise<void> {
  const label = JSON.stringify(caller);
  const options = { ttlSeconds: LOCK_TTL_SECONDS, label, signal };
  await lock(client, "lock", options, async ({ key, token, signal }) => {
    const lease = (await client.get(key, { signal }))?.lease;
    while (lease !== undefined && !signal.aborted) {
      const requestedMs = Date.now();
      const { remainingSeconds } = await client.leases.state(lease, { signal });
      if (!signal.aborted) onHeld({ token, untilMs: requestedMs + 1_000 * remainingSeconds });
      await new Promise((resolve) => setTimeout(resolve, LEASE_POLL_MS));
    }
  });
}
