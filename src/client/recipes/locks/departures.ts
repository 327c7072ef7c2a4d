/** Waits for entries to leave a queue. */
import { compareBytes, concatBytes } from "../../../base/bytes.ts";
import { scopeOf } from "../../calls/call_scope.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import type { Watch } from "../../watch/watch.ts";
import { aborted, firstOf, nextChange } from "../wait.ts";

/** A waiter for more entries opens one watch of the line, and so also receives others' events. */
const WAITER_WATCHES_MAX = 128;
/** The same once a connection has this many shared watches: a tenth of its streams. */
const SHARED_WATCHES_MAX = 1_000;

/** The watch of one entry. */
interface Departure {
  readonly ended: Promise<unknown>;
  readonly stop: AbortController;
  waiterCount: number;
}

/** By connection, and by `idOf` an entry. */
const departures = /* @__PURE__ */ new WeakMap<object, Map<string, Departure>>();

/** Watches the deletions after `revision` in the smallest range that holds all of `keys`. */
export function watchDeletions(
  client: KvorumClient,
  keys: readonly Uint8Array[],
  revision: number,
  signal: AbortSignal,
): Watch {
  const sorted = keys.toSorted(compareBytes);
  const range = { from: sorted[0], to: concatBytes([sorted.at(-1)!, Uint8Array.of(0)]) };
  return client.watch(range, { without: "puts", startRevision: revision + 1, signal });
}

/**
 * Resolves when one of the entries has been deleted. If a compaction may have hidden that, it
 * resolves too, or throws a `CompactedError`.
 *
 * @param revision One at which all of them existed.
 */
export async function untilAnyLeaves(
  client: KvorumClient,
  entries: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const keys = entries.map(({ key }) => key);
  const names = new Set(entries.map(({ name }) => name));
  for await (const { events } of watchDeletions(client, keys, revision, signal)) {
    if (events.some(({ kv }) => names.has(kv.name))) return;
  }
}

/**
 * Like {@linkcode untilAnyLeaves}, whose one watch also receives the events of all keys between the
 * entries. This uses a watch per entry, which the waiters of a connection share.
 */
export function untilAnyLeavesShared(
  client: KvorumClient,
  entries: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const watched = departuresOf(client);
  const addedCount = entries.filter((entry) => !watched.has(idOf(entry))).length;
  // The watch of the line would take one stream too.
  const isAffordable = addedCount <= 1 || watched.size + addedCount <= SHARED_WATCHES_MAX;
  const hasStreams = isAffordable && entries.length <= WAITER_WATCHES_MAX &&
    !client.status.hasFewStreams;
  if (!hasStreams) return untilAnyLeaves(client, entries, revision, signal);
  return firstOf(
    signal,
    entries.map((entry) => (signal) => untilLeaves(client, entry, revision, signal)),
  );
}

/** Names are relative to a namespace, so the revision and the lease tell equal ones apart. */
function idOf({ createRevision, lease, name }: KeyValue): string {
  return `${createRevision} ${lease} ${name}`;
}

/** Wrappers such as `namespaced` have the status of the client whose connection they use. */
function departuresOf(client: KvorumClient): Map<string, Departure> {
  const scope = scopeOf(client, client.status);
  if (!departures.has(scope)) departures.set(scope, new Map());
  return departures.get(scope)!;
}

/** Safety: an entry is deleted only once, so a watch from any revision of its life sees that. */
async function untilLeaves(
  client: KvorumClient,
  entry: KeyValue,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const watched = departuresOf(client);
  const id = idOf(entry);
  const departure = watched.get(id) ?? watchDeparture(client, entry.key, revision);
  watched.set(id, departure);
  departure.waiterCount++;
  try {
    await withSignals([signal], (linked) => Promise.race([departure.ended, aborted(linked)]));
    signal.throwIfAborted();
  } finally {
    if (--departure.waiterCount === 0) {
      watched.delete(id);
      departure.stop.abort();
    }
  }
}

function watchDeparture(client: KvorumClient, key: Uint8Array, revision: number): Departure {
  const stop = new AbortController();
  const options = { without: "puts", startRevision: revision + 1, signal: stop.signal } as const;
  return { ended: nextChange(client, key, options), stop, waiterCount: 0 };
}
