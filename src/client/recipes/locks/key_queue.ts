/**
 * The waiting queue behind locks, semaphores and elections. Each waiter has a key on its session's
 * lease, and creation revisions give the order. The layout is etcd's, so its clients share the
 * queue. This module creates and deletes entries, and `turns.ts` waits for an entry's turn.
 *
 * Ref: etcd client/v3/concurrency, client/v3/experimental/recipes/rwmutex.go.
 */
import { checkNames, checkString } from "../../calls/arguments.ts";
import { waitAtMost } from "../../../platform/wait.ts";
import type { Data } from "../../data.ts";
import { KvorumError } from "../../errors.ts";
import type { PutResult, RangeResult } from "../../kv/results.ts";
import { compare, op } from "../../kv/txn.ts";
import { isRejected } from "../../leases/new_lease.ts";
import { CLEANUP_MS } from "../../limits.ts";
import { afterDeletes, deleteOwnKey } from "../sessions/clean_up.ts";
import {
  checkSession,
  type Session,
  SessionLostError,
  withSessionLease,
} from "../sessions/session.ts";
import { outlastOverload, type RecipeOptions, uniqueName, withWaitLimits } from "../wait.ts";
import { beginAcquire, endAcquire, noteFailedPut, noteRelease, usersOf } from "./entry_users.ts";
import { type QueueRange, queueRange } from "./queue_reads.ts";
import { type QueueEntry, untilFront, untilNoWriter } from "./turns.ts";

/** A queue, as one session sees it. */
export interface KeyQueue extends QueueRange {
  /** The session's key. */
  readonly key: string;
}

/** A session, or the lease that it is about to have. */
type Entrant = Pick<Session, "client" | "lease">;

/** A queue with one entry per session, as used by locks and elections. */
export function singleQueue(session: Entrant, name: string): KeyQueue {
  const range = queueRange(checkString(name));
  return { ...range, key: range.prefix + session.lease.toString(16) };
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
 * Enters a queue and calls `run`. If `run` fails, is cancelled or returns null, the entry is
 * deleted, unless another call of the session uses it.
 *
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
    const { key } = queue;
    let refusedToken: number | undefined;
    let heldToken: number | null = null;
    // Safety: the call registers before `afterDeletes` waits. Otherwise another call could fail in
    // between, and delete the key that both share.
    beginAcquire(session, key);
    try {
      await afterDeletes(session, key, signal);
      const entry = await withSessionLease(enter(session, queue, value, signal));
      const result = await run(entry, signal);
      // Safety: the process may have been suspended while the response was on its way.
      if (!session.isLive) throw new SessionLostError();
      if (result === null) refusedToken = entry.token;
      else heldToken = entry.token;
      return result;
    } finally {
      endAcquire(session, key, heldToken);
      if (heldToken === null) await abandonEntry(session, key, refusedToken);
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
    const isReader = !entry.key.startsWith(entry.prefix);
    await (isReader ? untilNoWriter : untilFront)(session, entry, signal);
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
  entrant: Entrant,
  queue: KeyQueue,
  value: Data,
  signal: AbortSignal,
): Promise<QueueEntry> {
  const { client, lease } = entrant;
  const { key, prefix } = queue;
  // Every member applies this transaction, so it only counts the keys, which needs no scan.
  const { revision, results } = await client.txn()
    .do(op.put(key, value, { lease, previous: true }), op.range({ prefix }, { countOnly: true }))
    .commit({ signal })
    .catch((error) => {
      if (!isRejected(error)) noteFailedPut(entrant, key);
      throw error;
    });
  const [{ previous }, { count }] = results as [PutResult, RangeResult];
  const token = previous?.createRevision ?? revision;
  return { ...queue, token, otherCount: key.startsWith(prefix) ? count - 1 : count };
}

/** Whether a key's last segment was made by {@linkcode sharedQueue}, or by etcd's equivalent. */
export function isSharedId(id: string): boolean {
  return /^\d{19,}$/.test(id);
}

/** Deletes the entry, unless it is already gone. */
export function leaveQueue(session: Session, { key, token }: QueueEntry): Promise<void> {
  // A usual release needs no fence, and so never waits for the client's other writes.
  const { hasFailedPut } = usersOf(session, key);
  noteRelease(session, key, token);
  return deleteOwnKey(session, key, compare.createRevision(key, "==", token), hasFailedPut);
}

/**
 * Deletes the entry after a failure, unless another call uses it. The caller's deadline may have
 * passed, so this waits only briefly for the deletion.
 *
 * @param token Leave it out after an error, since the key's creation revision may then be unknown.
 */
export async function abandonEntry(session: Session, key: string, token?: number): Promise<void> {
  const { pendingCount, heldToken } = usersOf(session, key);
  if (pendingCount > 0) return;
  const isOwn = token === undefined
    ? compare.lease(key, "==", session.lease)
    : compare.createRevision(key, "==", token);
  // If another call of this session holds the lock, its key must stay. But if that key was deleted,
  // the failed call has recreated it at a later revision, and the new key must be deleted.
  const isUnused = heldToken === null ? isOwn : compare.createRevision(key, ">", heldToken);
  const deleting = deleteOwnKey(session, key, isUnused).catch((error) => {
    // The delete continues in the background.
    if (!(error instanceof KvorumError)) throw error;
  });
  await waitAtMost(session.client.clock, CLEANUP_MS, deleting);
}
