/**
 * Bounds the callers of one client that wait in the store for one lock or semaphore. The others wait
 * here, in order and without a request.
 *
 * Why: each waiter in the store renews a lease, and the server sorts the whole queue for its reads.
 */
import { abortable } from "../../platform/abortable.ts";
import { scopeOf } from "../call_scope.ts";
import type { KvorumClient } from "../client.ts";
import { busyIfTimedOut } from "./wait.ts";

/** Enough to keep a lock busy while the next callers enter its queue. Holders do not count. */
const STORED_WAITERS_MAX = 32;

/** The callers of one name. */
interface Room {
  admittedCount: number;
  /** Admits each of the other callers, oldest first. */
  readonly waiting: Set<() => void>;
}

const roomsByScope = /* @__PURE__ */ new WeakMap<object, Map<string, Room>>();

/**
 * Calls `waitInStore` when it is this caller's turn.
 * @throws the signal's reason, or `LockBusyError` if the caller's deadline passes first
 */
export async function throughWaitingRoom<T>(
  client: KvorumClient,
  name: string,
  signal: AbortSignal,
  waitInStore: () => Promise<T>,
): Promise<T> {
  const scope = scopeOf(client);
  const rooms = roomsByScope.get(scope) ?? new Map<string, Room>();
  const room: Room = rooms.get(name) ?? { admittedCount: 0, waiting: new Set() };
  roomsByScope.set(scope, rooms.set(name, room));
  const turn = Promise.withResolvers<void>();
  const isFull = room.admittedCount >= STORED_WAITERS_MAX;
  if (isFull) room.waiting.add(turn.resolve);
  else room.admittedCount++;
  try {
    if (isFull) await abortable(turn.promise, signal);
    return await waitInStore();
  } catch (error) {
    throw isFull ? busyIfTimedOut(client, error) : error;
  } finally {
    const wasAdmitted = !room.waiting.delete(turn.resolve);
    if (wasAdmitted) admitNext(room);
    if (room.admittedCount === 0) rooms.delete(name);
  }
}

function admitNext(room: Room): void {
  const [admit] = room.waiting;
  if (admit === undefined) room.admittedCount--;
  else {
    room.waiting.delete(admit);
    admit();
  }
}
