/**
 * The waiting queue behind locks, semaphores and elections. Each waiter has a key on its session's
 * lease, and creation revisions give the order. The layout is etcd's, so its clients share the
 * queue.
 *
 * Ref: etcd client/v3/concurrency, client/v3/experimental/recipes/rwmutex.go.
 */
import { checkNames, checkString } from "../../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../client.ts";
import type { Data } from "../../data.ts";
import { KvorumError } from "../../errors.ts";
import { toInterval } from "../../kv/key_range.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { wholeRange } from "../../kv/large_ranges.ts";
import type { RangeResult } from "../../kv/results.ts";
import { compare, op } from "../../kv/txn.ts";
import { afterDeletes, deleteOwnKey } from "../sessions/clean_up.ts";
import {
  checkSession,
  type Session,
  SessionLostError,
  withSessionLease,
} from "../sessions/session.ts";
import {
  busyIfTimedOut,
  firstOf,
  nextChange,
  outlastOverload,
  type RecipeOptions,
  uniqueName,
  withWaitLimits,
} from "../wait.ts";

/** A queue, as one session sees it. */
export interface KeyQueue {
  /** The session's key. */
  readonly key: string;
  /** The prefix of the keys that can block this one. */
  readonly prefix: string;
  /** The part of the prefix that is the recipe's name, with its slash. */
  readonly root: string;
}

/** A session's entry in a queue. */
export interface QueueEntry extends KeyQueue {
  /** The revision that created the key. Entries with a smaller one are ahead. */
  readonly token: number;
  /** Whether the session was already in the queue. */
  readonly existed: boolean;
  /** What was ahead when it entered, or null if that takes another read. */
  readonly ahead: Ahead | null;
}

/** The entry directly ahead of another at a revision, if there is one. */
interface Ahead {
  readonly blocker?: KeyValue | undefined;
  readonly revision: number;
}

/** A session, or the lease that it is about to have. */
type Entrant = Pick<Session, "client" | "lease">;

/** A queue with one entry per session, as used by locks and elections. */
export function singleQueue(session: Entrant, name: string): KeyQueue {
  const prefix = `${checkString(name)}/`;
  return { key: prefix + session.lease.toString(16), prefix, root: prefix };
}

/**
 * A queue in which a session may have several entries.
 *
 * Safety: the key includes the lease ID, so two sessions never share a key, even if their random
 * parts collide.
 */
export function sharedQueue(session: Session, name: string, kind: string, ahead = ""): KeyQueue {
  const root = `${checkString(name)}/`;
  const key = `${root}${kind}/${uniqueName(session.client)}${session.lease}`;
  return { key, prefix: root + ahead, root };
}

/**
 * Enters a queue and calls `run`. If that fails or is cancelled, the entry is deleted.
 * @param toQueue Called after the session has been validated.
 * @throws {SessionLostError} if the session is lost meanwhile
 */
export async function inQueue<T>(
  session: Session,
  toQueue: () => KeyQueue,
  value: Data,
  options: RecipeOptions,
  run: (entry: QueueEntry, signal: AbortSignal) => Promise<T>,
  enter: typeof putEntry = putEntry,
): Promise<T> {
  checkSession(session);
  checkNames(options, []);
  const queue = toQueue();
  return await withWaitLimits(session.client, options, session.lost, async (signal) => {
    await afterDeletes(session, queue.key, signal);
    try {
      const entry = await withSessionLease(enter(session, queue, value, signal));
      const result = await run(entry, signal);
      // Safety: the process may have been suspended while the response was on its way.
      if (!session.isLive) throw new SessionLostError();
      return result;
    } catch (error) {
      return await leaveAndRethrow(session, queue.key, error);
    }
  });
}

/** Enters a queue and waits until the entry is at its front. */
export function waitForFront(
  session: Session,
  toQueue: () => KeyQueue,
  value: Data,
  options: RecipeOptions,
): Promise<QueueEntry> {
  return inQueue(session, toQueue, value, options, async (entry, signal) => {
    await untilFront(session, entry, signal);
    return entry;
  }, putEntryDespiteOverload);
}

function putEntryDespiteOverload(
  entrant: Entrant,
  queue: KeyQueue,
  value: Data,
  signal: AbortSignal,
): Promise<QueueEntry> {
  return outlastOverload(entrant.client, signal, () => putEntry(entrant, queue, value, signal));
}

/**
 * Enters the queue. An existing entry keeps its position and gets the new value.
 * @throws {KvorumError} `NOT_FOUND` if the lease has ended
 */
export async function putEntry(
  { client, lease }: Entrant,
  queue: KeyQueue,
  value: Data,
  signal: AbortSignal,
): Promise<QueueEntry> {
  const { key, prefix, root } = queue;
  const put = op.put(key, value, { lease, previous: true });
  const newest = { sortBy: "create", descending: true, limit: 2 } as const;
  // Only a read with values shows leases, which tell entries from data. Values may be too large for
  // the stored response of a retry, so they are read only if all are empty, as those of a lock are.
  const { rangeEnd } = toInterval({ prefix });
  const { revision, results } = await client.txn()
    .when({ wire: { ...compare.value(prefix, "==", "").wire, rangeEnd } })
    .do(put, op.range({ prefix }, newest))
    .otherwise(put, op.range({ prefix }, { ...newest, keysOnly: true }))
    .commit({ signal });
  const [{ previous }, { kvs }] = results;
  const token = previous?.createRevision ?? revision;
  const other = kvs.find(({ createRevision }) => createRevision !== token);
  const isKnown = other === undefined || previous === null && isQueueEntry(other, root);
  const ahead = isKnown ? { blocker: other, revision } : null;
  return { ...queue, token, existed: previous !== null, ahead };
}

/**
 * Waits until no entry is ahead.
 * @throws {SessionLostError} if the entry has been deleted
 * @throws {LockBusyError} if the caller's deadline passes behind another entry
 */
export async function untilFront(
  session: Session,
  entry: QueueEntry,
  signal: AbortSignal,
): Promise<void> {
  const look = (from: QueueEntry) =>
    outlastOverload(session.client, signal, () => lookAhead(session, from, signal));
  let { blocker, revision } = await look(entry);
  try {
    while (blocker !== undefined) {
      const options = { without: "puts", startRevision: revision + 1 } as const;
      await firstOf(
        signal,
        [blocker.key, entry.key].map((key) => (signal) =>
          nextChange(session.client, key, { ...options, signal })
        ),
      );
      ({ blocker, revision } = await look({ ...entry, ahead: null }));
    }
  } catch (error) {
    throw busyIfTimedOut(session.client, error);
  }
}

/**
 * Finds the entry directly ahead, if there is one.
 * @throws {SessionLostError} if this entry has been deleted
 */
export async function lookAhead(
  { client }: Session,
  { key, prefix, root, token, ahead: known }: QueueEntry,
  signal: AbortSignal,
): Promise<Ahead> {
  if (known !== null) return known;
  const earlier = { maxCreateRevision: token - 1 };
  const ahead = op.range({ prefix }, { ...earlier, sortBy: "create", descending: true, limit: 1 });
  const { results, revision } = await client.txn().do(ahead, op.get(key)).commit({ signal });
  const [{ kvs, more }, own] = results as [RangeResult, KeyValue | null];
  // Safety: the queue may be empty because this session's key has expired too.
  if (own?.createRevision !== token) throw new SessionLostError();
  const blocker = kvs.find((kv) => isQueueEntry(kv, root));
  if (blocker !== undefined || !more) return { blocker, revision };
  const all = await queueEntries(client, prefix, root, { ...earlier, signal });
  // Safety: an entry that exists after that read also existed during it.
  if ((await client.get(key, { signal }))?.createRevision !== token) throw new SessionLostError();
  return { blocker: all.kvs.at(-1), revision: all.revision };
}

/** Reads the entries below `prefix`, oldest first, however much other data is below it. */
export async function queueEntries(
  client: KvorumClient,
  prefix: string,
  root: string,
  options: WaitOptions & { readonly maxCreateRevision?: number },
): Promise<{ kvs: KeyValue[]; revision: number }> {
  const { kvs, revision } = await wholeRange(
    client,
    { prefix },
    options,
    (kv) => isQueueEntry(kv, root),
  );
  return { kvs: kvs.toSorted((a, b) => a.createRevision - b.createRevision), revision };
}

/**
 * Whether a key below a queue's prefix is an entry of that queue, and not data or a recipe with a
 * longer name. Read without `keysOnly`, which leaves leases out.
 *
 * Safety: it must recognize every etcd client's keys. They are named after their lease, in
 * hexadecimal (Go, the lock service) or decimal (npm's etcd3), or are those of a read-write lock.
 */
export function isQueueEntry({ name, lease }: KeyValue, prefix: string): boolean {
  if (lease === 0n) return false;
  const id = name.slice(prefix.length);
  const isNamedAfterLease = [BigInt.asIntN(64, lease), BigInt.asUintN(64, lease)]
    .some((number) => id === number.toString(16) || id === number.toString());
  return isNamedAfterLease || /^(read|write)\//.test(id) && isSharedId(id.replace(/^\w+\//, ""));
}

/** Whether a key's last segment was made by {@linkcode sharedQueue}, or by etcd's equivalent. */
export function isSharedId(id: string): boolean {
  return /^\d{19,}$/.test(id);
}

/** Deletes the entry, unless it is already gone. */
export function leaveQueue(session: Session, { key, token }: QueueEntry): Promise<void> {
  return deleteOwnKey(session, key, compare.createRevision(key, "==", token));
}

/**
 * Deletes the entry after a failure, and rethrows the error. It compares the lease, since without a
 * response the key's creation revision is unknown.
 */
export async function leaveAndRethrow(
  session: Session,
  key: string,
  error: unknown,
): Promise<never> {
  try {
    await deleteOwnKey(session, key, compare.lease(key, "==", session.lease));
  } catch (second) {
    // The delete continues in the background.
    if (!(second instanceof KvorumError)) throw second;
  }
  throw error;
}
