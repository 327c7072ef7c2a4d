/** Waits for entries to leave a queue. The waiters of one client share a watch per entry. */
import { scopeOf } from "../../calls/call_scope.ts";
import { withSignals } from "../../calls/signals.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { aborted, firstOf, nextChange } from "../wait.ts";

/** The watch of one entry. */
interface Departure {
  readonly ended: Promise<unknown>;
  readonly stop: AbortController;
  waiterCount: number;
}

/** By client, and by an entry's creation revision and key. */
const departures = /* @__PURE__ */ new WeakMap<object, Map<string, Departure>>();

/**
 * Resolves when one of the entries has been deleted, or a compaction may have hidden that.
 * @param revision One at which all of them existed.
 */
export function untilAnyLeaves(
  client: KvorumClient,
  entries: readonly KeyValue[],
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  return firstOf(
    signal,
    entries.map((entry) => (signal) => untilLeaves(client, entry, revision, signal)),
  );
}

/** Safety: an entry is deleted only once, so a watch from any revision of its life sees that. */
async function untilLeaves(
  client: KvorumClient,
  { key, name, createRevision }: KeyValue,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const scope = scopeOf(client);
  const watched = departures.get(scope) ?? new Map<string, Departure>();
  departures.set(scope, watched);
  const id = `${createRevision} ${name}`;
  const departure = watched.get(id) ?? watchDeparture(client, key, revision);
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
