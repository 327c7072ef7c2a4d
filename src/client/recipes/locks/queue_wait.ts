/**
 * Waits for the front of a lock's queue, in which each holder and waiter has a key: its _entry_. A
 * lock is a semaphore with one permit.
 *
 * A waiter reads a limited number of the entries just ahead of its own. If the read covers every
 * entry ahead, the waiter watches them until they leave, and needs no further read. Otherwise it
 * waits until only a few of them remain, and reads again. Its cost therefore does not grow with the
 * queue.
 *
 * Safety: new entries join at the back, so the entries ahead can only leave. One watch reports
 * their deletions and that of the waiter's own entry, in order and by whole revisions. The waiter
 * thus knows the queue at each revision, as a read at that revision would show it.
 */
import { assert } from "../../../base/assert.ts";
import { compareBytes, concatBytes, equalBytes } from "../../../base/bytes.ts";
import type { KvorumClient } from "../../client.ts";
import { toBytes } from "../../data.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import {
  busyIfTimedOut,
  firstOf,
  mayHaveMissedEvents,
  nextChange,
  outlastOverload,
} from "../wait.ts";
import type { untilAnyLeaves } from "./deletion_watches.ts";
import { isStalled, OverdueQueueError } from "./overdue_queue.ts";
import { type QueueRange, type QueueRead, readQueue } from "./queue_reads.ts";

/**
 * With up to this many waiters ahead, watching them all is cheaper than a second read and watch.
 */
const SHORT_QUEUE_WAITERS = 8;
/**
 * In a long queue, a waiter reads again this many places before its own, so that the read does not
 * delay the hand-over of the lock.
 */
const EARLY_PLACES = 2;
/** A waiter stops watching the range of a queue once it has reported this many other keys. */
const UNRELATED_EVENTS_MAX = 16;

/** A session's entry in a queue. Only entries below its `prefix` can block it. */
export interface QueueEntry extends QueueRange {
  readonly key: string;
  /** The revision that created the key. Entries with a smaller one are ahead. */
  readonly token: number;
  /**
   * An upper bound on the entries that block it: the number of other keys where such entries can
   * be, when this entry was created.
   */
  readonly otherCount: number;
  /** Whether the caller has already waited outside the queue, and so stays in it now. */
  readonly hasWaitedOutside?: boolean;
  /** Aborts if a host's transaction that wrote the entry rolls back. */
  readonly undone?: AbortSignal | undefined;
}

/** How many holders a queue admits, and how its waiters watch the entries ahead. */
interface Admission {
  readonly permits: number;
  /**
   * Watches each entry separately. In a long queue, one watch of their range would also report many
   * unrelated entries.
   */
  readonly untilAnyLeaves?: typeof untilAnyLeaves;
}

/**
 * Waits until no entry that blocks this one is ahead.
 * @throws {SessionLostError} if the entry has been deleted
 * @throws {OverdueQueueError} at the start, if the caller should wait outside the queue
 * @throws {LockBusyError} if the caller's deadline passes behind another entry
 */
export function untilFront(
  session: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  if (entry.skipsReaders) return untilNoWriter(session, entry, signal);
  return untilPermitted({ permits: 1 }, session, entry, signal);
}

/** Like {@linkcode untilFront}, but waits until fewer than `permits` entries are ahead. */
export async function untilPermitted(
  admission: Admission,
  { client }: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const { permits } = admission;
  const limit = permits + SHORT_QUEUE_WAITERS;
  const read = () => outlastOverload(client, signal, () => readAhead(client, entry, limit, signal));
  if (entry.otherCount < permits) return;
  let queue = await read();
  leaveIfOverdue(entry, permits, limit, queue);
  // An entry takes a revision to leave, so any further keys that were counted are data.
  let hasData = !queue.more &&
    entry.otherCount - queue.entries.length > queue.revision - entry.token;
  try {
    while (queue.entries.length >= permits) {
      const outcome = await followQueue(client, admission, entry, queue, hasData, signal);
      if (outcome === "permitted") return;
      hasData ||= outcome === "has data";
      queue = await read();
    }
  } catch (error) {
    throw busyIfTimedOut(client, error);
  }
}

/**
 * Ends a wait that is about to begin in a stalled queue. A caller with `hasWaitedOutside` stays, so
 * that it loses its place only once.
 */
function leaveIfOverdue(range: QueueEntry, permits: number, limit: number, queue: QueueRead): void {
  if (range.hasWaitedOutside || !isStalled(queue, permits)) return;
  throw new OverdueQueueError({ range, permits, limit, queue });
}

/**
 * Waits until no exclusive entry is ahead of a reader's. A range that spans these entries may
 * contain many other readers, and data. The reader therefore watches single keys, and then reads
 * the queue again.
 */
async function untilNoWriter(
  { client }: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const read = () => outlastOverload(client, signal, () => readAhead(client, entry, 1, signal));
  if (entry.otherCount === 0) return;
  let queue = await read();
  leaveIfOverdue(entry, 1, 2, queue);
  try {
    while (queue.entries.length > 0) {
      const options = { without: "puts", startRevision: queue.revision + 1 } as const;
      const keys = [queue.entries[0].key, entry.key];
      await firstOf(
        signal,
        keys.map((key) => (signal) => nextChange(client, key, { ...options, signal })),
      );
      queue = await read();
    }
  } catch (error) {
    throw busyIfTimedOut(client, error);
  }
}

/**
 * Whether no entry is ahead.
 * @throws {SessionLostError} if the entry has been deleted
 */
export async function isAtFront(
  { client }: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<boolean> {
  if (entry.otherCount === 0) return true;
  return (await readAhead(client, entry, 1, signal)).entries.length === 0;
}

/**
 * Reads the entries ahead, nearest first: all of them, or at least `limit`.
 * @throws {SessionLostError} if the entry has been deleted
 */
export async function readAhead(
  client: KvorumClient,
  entry: QueueEntry,
  limit: number,
  signal: AbortSignal,
): Promise<QueueRead> {
  const { key, token, skipsReaders } = entry;
  const nearest = { maxCreateRevision: token, descending: true, limit: limit + 1 };
  const queue = await readQueue(client, entry, nearest, { signal });
  // A reader's entry is not among those that were read, so it is fetched afterwards. If it still
  // exists then, it existed during the read.
  const own = skipsReaders ? await client.get(key, { signal }) : queue.entries[0];
  // Safety: this session may have expired along with the sessions ahead, so check that its entry
  // still exists.
  if (own?.createRevision !== token) throw new SessionLostError();
  const entries = queue.entries.filter((kv) => kv !== own);
  assert(
    entries.every(({ createRevision }) => createRevision < token),
    "Every entry ahead must be older than the waiter's",
  );
  return { ...queue, entries };
}

/**
 * Watches the entries ahead. Unless the result is "permitted", the caller reads the queue again.
 *
 * @param hasData Whether data may lie between the entries. A watch of their range would report its
 * deletions, so the waiter then watches only the nearest entries.
 */
async function followQueue(
  client: KvorumClient,
  { permits, untilAnyLeaves }: Admission,
  { key }: QueueEntry,
  { entries, more, revision }: QueueRead,
  hasData: boolean,
  signal: AbortSignal,
): Promise<"permitted" | "moved" | "has data"> {
  const isWhole = !more && !hasData;
  const skipped = more ? EARLY_PLACES : 0;
  // The waiter cannot get a permit until fewer than `permits` of these entries remain.
  const awaited = isWhole ? entries : entries.slice(skipped, skipped + permits);
  const leaving = !isWhole && untilAnyLeaves?.(client, awaited, revision, signal);
  if (leaving) return await leaving.then(() => "moved");

  const own = toBytes(key);
  const keys = awaited.map((kv) => kv.key);
  if (isWhole) keys.push(own);
  keys.sort(compareBytes);
  const range = { from: keys[0], to: concatBytes([keys.at(-1)!, Uint8Array.of(0)]) };
  const options = { without: "puts", startRevision: revision + 1, signal } as const;
  const remaining = new Set(awaited.map(({ name }) => name));
  let unrelatedCount = 0;
  try {
    for await (const { events } of client.watch(range, options)) {
      for (const { kv } of events) {
        if (equalBytes(kv.key, own)) throw new SessionLostError();
        if (!remaining.delete(kv.name)) unrelatedCount++;
      }
      // Safety: entries that were not watched may still be ahead, so the caller reads again.
      if (remaining.size < permits) return isWhole ? "permitted" : "moved";
      if (isWhole && unrelatedCount > UNRELATED_EVENTS_MAX) return "has data";
    }
  } catch (error) {
    if (!mayHaveMissedEvents(error)) throw error;
  }
  return "moved";
}
