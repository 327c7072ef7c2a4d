/** Waits for entries to leave a queue. The waiters of one connection share a watch per entry. */
import { scopeOf } from "../../calls/call_scope.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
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

/**
 * Resolves when one of the entries has been deleted, or a compaction may have hidden that. Returns
 * null if the connection cannot afford the watches.
 *
 * @param revision One at which all of them existed.
 */
export function untilAnyLeaves(
  client: KvorumClient,
  entries: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> | null {
  const watched = departuresOf(client);
  const addedCount = entries.filter((entry) => !watched.has(idOf(entry))).length;
  // The watch of the line would take one stream too.
  const isAffordable = addedCount <= 1 || watched.size + addedCount <= SHARED_WATCHES_MAX;
  const hasStreams = isAffordable && entries.length <= WAITER_WATCHES_MAX &&
    !client.status.hasFewStreams;
  if (!hasStreams) return null;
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
