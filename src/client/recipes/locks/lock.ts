import {
  inQueue,
  type KeyQueue,
  leaveQueue,
  sharedQueue,
  singleQueue,
  waitForFront,
} from "./key_queue.ts";
import { readPastOverdue } from "./queue_reads.ts";
import { type QueueEntry, readAhead } from "./turns.ts";
import type { Session } from "../sessions/session.ts";
import type { RecipeOptions } from "../wait.ts";

/**
 * The base class of {@linkcode Lock}, {@linkcode ReadLock} and {@linkcode WriteLock}.
 *
 * @example Use any kind of lock
 * ```ts
 * import { type HeldLock, Lock, Session, WriteLock } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * function write(lock: HeldLock): void {
 *   lock.lost.throwIfAborted();
 *   console.log("writing with fencing token", lock.token);
 * }
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using session = await Session.open(cluster.client, { ttlSeconds: 10 });
 * for (const kind of [Lock, WriteLock]) {
 *   await using lock = await kind.acquire(session, `guard/${kind.name}`);
 *   write(lock);
 * }
 * ```
 */
export class HeldLock implements AsyncDisposable {
  /** The holder's key. */
  readonly key: string;
  /** The fencing token. It increases with each holder, so a resource can reject smaller ones. */
  readonly token: number;
  readonly #session: Session;
  readonly #entry: QueueEntry;
  #isReleased = false;

  /**
   * Use a lock's `acquire` instead.
   * @internal
   */
  constructor(session: Session, entry: QueueEntry) {
    this.key = entry.key;
    this.token = entry.token;
    this.#session = session;
    this.#entry = entry;
  }

  /** Aborts when the session, and so the lock, is lost. */
  get lost(): AbortSignal {
    return this.#session.lost;
  }

  /**
   * Releases the lock.
   * @throws {KvorumError} if the request fails. The client retries for as long as the session
   * lasts.
   */
  async release(): Promise<void> {
    if (this.#isReleased) return;
    await leaveQueue(this.#session, this.#entry);
    this.#isReleased = true;
  }

  /** Calls {@linkcode HeldLock.release}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/**
 * Enters a queue if no entry is ahead.
 * @returns null otherwise
 */
function tryQueue(
  session: Session,
  toQueue: () => KeyQueue,
  options: RecipeOptions,
): Promise<QueueEntry | null> {
  return inQueue(session, toQueue, "", options, async (entry, signal) => {
    if (entry.otherCount === 0) return entry;
    const { client } = session;
    const read = () => readAhead(client, entry, 1, signal);
    const { entries } = await readPastOverdue(client, { ...options, signal }, read);
    return entries.length === 0 ? entry : null;
  });
}

/**
 * A distributed lock. It also excludes `etcdctl lock` and etcd's clients. Acquiring it twice with
 * one session does not block, so concurrent holders in one process need separate sessions.
 *
 * A paused process may learn too late that its session is lost. The protected resource must
 * therefore reject a smaller {@linkcode Lock.token} than it has seen.
 *
 * @example Acquire and release a lock
 * ```ts
 * import { Lock, Session } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using session = await Session.open(cluster.client, { ttlSeconds: 10 });
 * await using lock = await Lock.acquire(session, "jobs/nightly", { deadlineMs: 60_000 });
 * console.log("fencing token", lock.token); // The lock is released at the end of the scope.
 * ```
 */
export class Lock extends HeldLock {
  /**
   * Waits for the lock, in arrival order. It is held until it is released or the session ends.
   * @throws {SessionLostError} if the session is lost while waiting
   * @throws {LockBusyError} if `deadlineMs` passes while another session is ahead
   */
  static async acquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<Lock> {
    const entry = await waitForFront(session, () => singleQueue(session, name), "", options);
    return new Lock(session, entry);
  }

  /** Like `acquire`, but returns null instead of waiting. */
  static async tryAcquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<Lock | null> {
    const entry = await tryQueue(session, () => singleQueue(session, name), options);
    return entry === null ? null : new Lock(session, entry);
  }
}

/** A reader waits for earlier writers, and a writer for all earlier entries. */
function queueOf(session: Session, name: string, kind: "read" | "write"): KeyQueue {
  return sharedQueue(session, name, kind, kind === "read" ? "write/" : "");
}

/**
 * The shared side of a read-write lock, compatible with etcd's `recipe.RWMutex`. Readers and
 * writers are served in arrival order, so a reader also waits for a waiting writer. A reader's
 * fencing token is greater than those of all earlier writers.
 *
 * @example Two readers exclude a writer
 * ```ts
 * import { ReadLock, Session, WriteLock } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using session = await Session.open(cluster.client, { ttlSeconds: 10 });
 *
 * await using _ann = await ReadLock.acquire(session, "ledger");
 * await using _bob = await ReadLock.acquire(session, "ledger");
 * console.log(await WriteLock.tryAcquire(session, "ledger")); // null
 * ```
 */
export class ReadLock extends HeldLock {
  /**
   * Waits until no earlier writer holds or awaits the lock.
   * @throws {SessionLostError} if the session is lost while waiting
   * @throws {LockBusyError} if `deadlineMs` passes while another session is ahead
   */
  static async acquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<ReadLock> {
    const entry = await waitForFront(session, () => queueOf(session, name, "read"), "", options);
    return new ReadLock(session, entry);
  }

  /** Like `acquire`, but returns null instead of waiting. */
  static async tryAcquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<ReadLock | null> {
    const entry = await tryQueue(session, () => queueOf(session, name, "read"), options);
    return entry === null ? null : new ReadLock(session, entry);
  }
}

/**
 * The exclusive side of a read-write lock. See {@linkcode ReadLock}, and {@linkcode Lock} for the
 * fencing token.
 *
 * @example A writer excludes readers
 * ```ts
 * import { ReadLock, Session, WriteLock } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using session = await Session.open(cluster.client, { ttlSeconds: 10 });
 *
 * await using lock = await WriteLock.acquire(session, "ledger");
 * console.log("written with token", lock.token);
 * console.log(await ReadLock.tryAcquire(session, "ledger")); // null
 * ```
 */
export class WriteLock extends HeldLock {
  /**
   * Waits until no earlier reader or writer holds or awaits the lock.
   * @throws {SessionLostError} if the session is lost while waiting
   * @throws {LockBusyError} if `deadlineMs` passes while another session is ahead
   */
  static async acquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<WriteLock> {
    const entry = await waitForFront(session, () => queueOf(session, name, "write"), "", options);
    return new WriteLock(session, entry);
  }

  /** Like `acquire`, but returns null instead of waiting. */
  static async tryAcquire(
    session: Session,
    name: string,
    options: RecipeOptions = {},
  ): Promise<WriteLock | null> {
    const entry = await tryQueue(session, () => queueOf(session, name, "write"), options);
    return entry === null ? null : new WriteLock(session, entry);
  }
}
