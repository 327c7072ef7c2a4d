/**
 * Waits for a turn in a lock's queue, in which each holder and waiter has a key: its _entry_. A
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
import { compareBytes, concatBytes, equalBytes } from "../../../base/bytes.ts";
import type { KvorumClient } from "../../client.ts";
import { toBytes } from "../../data.ts";
import { CompactedError } from "../../errors.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import { busyIfTimedOut, firstOf, nextChange, outlastOverload } from "../wait.ts";
import type { untilAnyLeaves } from "./departures.ts";
import { type Line, type QueueRange, readLine } from "./queue_reads.ts";

/**
 * With up to this many waiters ahead, watching them all is cheaper than a second read and watch.
 */
const SHORT_LINE_WAITERS = 8;
/**
 * In a long queue, a waiter reads again this many turns before its own, so that the read does not
 * delay the hand-over of the lock.
 */
const EARLY_TURNS = 2;

/** A session's entry in a queue. Only entries below its `prefix` can block it. */
export interface QueueEntry extends QueueRange {
  readonly key: string;
  /** The revision that created the key. Entries with a smaller one are ahead. */
  readonly token: number;
  /**
   * The number of other keys below the prefix when this entry was created, which is an upper bound
   * on the entries ahead.
   */
  readonly otherCount: number;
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
 * Waits until no entry is ahead.
 * @throws {SessionLostError} if the entry has been deleted
 * @throws {LockBusyError} if the caller's deadline passes behind another entry
 */
export function untilFront(
  session: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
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
  const limit = permits + SHORT_LINE_WAITERS;
  const read = () => outlastOverload(client, signal, () => readAhead(client, entry, limit, signal));
  if (entry.otherCount < permits) return;
  let line = await read();
  try {
    while (line.entries.length >= permits) {
      if (await followLine(client, admission, entry, line, signal)) return;
      line = await read();
    }
  } catch (error) {
    throw busyIfTimedOut(client, error);
  }
}

/**
 * Waits until no writer is ahead of a reader's entry. A range that spans the reader's and the
 * writers' entries may contain keys that the user may not read. The reader therefore watches single
 * keys, and then reads the queue again.
 */
export async function untilNoWriter(
  { client }: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const read = () => outlastOverload(client, signal, () => readAhead(client, entry, 1, signal));
  if (entry.otherCount === 0) return;
  let line = await read();
  try {
    while (line.entries.length > 0) {
      const options = { without: "puts", startRevision: line.revision + 1 } as const;
      const keys = [line.entries[0].key, entry.key];
      await firstOf(
        signal,
        keys.map((key) => (signal) => nextChange(client, key, { ...options, signal })),
      );
      line = await read();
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
): Promise<Line> {
  const { key, prefix, token } = entry;
  const nearest = { maxCreateRevision: token, descending: true, limit: limit + 1 };
  const line = await readLine(client, entry, nearest, { signal });
  // A reader's entry is outside the prefix that was read, so it is fetched afterwards. If it still
  // exists then, it existed during the read.
  const own = key.startsWith(prefix) ? line.entries[0] : await client.get(key, { signal });
  // Safety: this session may have expired along with the sessions ahead, so check that its entry
  // still exists.
  if (own?.createRevision !== token) throw new SessionLostError();
  return { ...line, entries: line.entries.filter((kv) => kv !== own) };
}

/**
 * Watches the entries ahead. Returns true once the waiter has a permit, or false if the caller must
 * read the queue again.
 */
async function followLine(
  client: KvorumClient,
  { permits, untilAnyLeaves }: Admission,
  { key }: QueueEntry,
  { entries, more, revision }: Line,
  signal: AbortSignal,
): Promise<boolean> {
  // The waiter cannot get a permit until fewer than `permits` of these entries remain.
  const awaited = more ? entries.slice(EARLY_TURNS, EARLY_TURNS + permits) : entries;
  const leaving = more && untilAnyLeaves?.(client, awaited, revision, signal);
  if (leaving) return await leaving.then(() => false);

  const own = toBytes(key);
  const keys = awaited.map((kv) => kv.key);
  if (!more) keys.push(own);
  keys.sort(compareBytes);
  const range = { from: keys[0], to: concatBytes([keys.at(-1)!, Uint8Array.of(0)]) };
  const options = { without: "puts", startRevision: revision + 1, signal } as const;
  const remaining = new Set(awaited.map(({ name }) => name));
  try {
    for await (const { events } of client.watch(range, options)) {
      for (const { kv } of events) {
        if (equalBytes(kv.key, own)) throw new SessionLostError();
        remaining.delete(kv.name);
      }
      // Safety: if the read was truncated, unseen entries may still be ahead, so the caller reads
      // again.
      if (remaining.size < permits) return !more;
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
  }
  return false;
}
