/**
 * Waits for the deletion of _entries_: the keys of a lock's holders and waiters. The waiters of one
 * connection share a watch per entry.
 */
import { getOrInsert } from "../../../base/maps.ts";
import { scopeOf } from "../../calls/call_scope.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { aborted, firstOf, nextChange } from "../wait.ts";

/**
 * The most entries that one waiter watches individually. Beyond that, it watches their whole range,
 * and so also receives events that it does not need.
 */
const WAITER_WATCHES_MAX = 128;
/** The most single-entry watches per connection: a tenth of a connection's stream limit. */
const SHARED_WATCHES_MAX = 1_000;

/** The watch of one entry. */
interface DeletionWatch {
  readonly ended: Promise<unknown>;
  readonly stop: AbortController;
  waiterCount: number;
}

/** The shared watches, keyed by connection and then by the entry's `idOf`. */
const sharedWatches = /* @__PURE__ */ new WeakMap<object, Map<string, DeletionWatch>>();

/**
 * Resolves when one of the entries is deleted, or when a compaction may have hidden a deletion.
 * Returns null if the connection has too few streams to watch each entry.
 *
 * @param revision A revision at which all the entries existed.
 */
export function untilAnyLeaves(
  client: KvorumClient,
  entries: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> | null {
  const watched = watchesOf(client);
  const addedCount = entries.filter((entry) => !watched.has(idOf(entry))).length;
  // Watching the whole range instead would also take a stream, so one new watch is always allowed.
  const isAffordable = addedCount <= 1 || watched.size + addedCount <= SHARED_WATCHES_MAX;
  const hasStreams = isAffordable && entries.length <= WAITER_WATCHES_MAX &&
    !client.host.hasFewStreams;
  if (!hasStreams) return null;
  return firstOf(
    signal,
    entries.map((entry) => (signal) => untilLeaves(client, entry, revision, signal)),
  );
}

/**
 * Entries in different namespaces can have the same name, so the ID includes the revision and the
 * lease.
 */
function idOf({ createRevision, lease, name }: KeyValue): string {
  return `${createRevision} ${lease} ${name}`;
}

/**
 * Returns a connection's shared watches. They are keyed by `status`, because wrappers such as
 * `namespaced` share that object with their client.
 */
function watchesOf(client: KvorumClient): Map<string, DeletionWatch> {
  const scope = scopeOf(client, client.status);
  return getOrInsert(sharedWatches, scope, () => new Map());
}

/**
 * Safety: an entry is deleted only once, so a watch from any revision at which it existed sees the
 * deletion. Waiters can therefore share the watch.
 */
async function untilLeaves(
  client: KvorumClient,
  entry: KeyValue,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const watched = watchesOf(client);
  const id = idOf(entry);
  const shared = getOrInsert(watched, id, () => watchDeletion(client, entry.key, revision));
  shared.waiterCount++;
  try {
    await withSignals([signal], (linked) => Promise.race([shared.ended, aborted(linked)]));
    signal.throwIfAborted();
  } finally {
    if (--shared.waiterCount === 0) {
      watched.delete(id);
      shared.stop.abort();
    }
  }
}

function watchDeletion(client: KvorumClient, key: Uint8Array, revision: number): DeletionWatch {
  const stop = new AbortController();
  const options = { without: "puts", startRevision: revision + 1, signal: stop.signal } as const;
  return { ended: nextChange(client, key, options), stop, waiterCount: 0 };
}
