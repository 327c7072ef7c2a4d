import { assert } from "../../../base/assert.ts";
import { checkCallOptions, checkString } from "../../calls/arguments.ts";
import { KvorumError } from "../../errors.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { compare, op } from "../../kv/txn.ts";
import { noteRelease } from "../locks/entry_users.ts";
import { abandonEntry, inQueue, isSharedId, sharedQueue } from "../locks/key_queue.ts";
import type { QueueEntry } from "../locks/queue_wait.ts";
import { type Session, SessionLostError } from "../sessions/session.ts";
import { firstOf, nextChange, type RecipeOptions, withWaitLimits } from "../wait.ts";

/**
 * Lets a fixed number of processes start and finish a computation together. A process that crashes
 * is not waited for. It is compatible with etcd's `recipe.DoubleBarrier`.
 *
 * @example Start and finish together
 * ```ts
 * import { DoubleBarrier, Session } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 *
 * async function work(name: string): Promise<void> {
 *   await using session = await Session.open(cluster.client, { ttlSeconds: 10 });
 *   const together = await DoubleBarrier.enter(session, "simulation/step-7", 2);
 *   console.log(name, "works"); // only once both have entered
 *   await together.leave();
 * }
 *
 * await Promise.all([work("ann"), work("bob")]);
 * ```
 */
export class DoubleBarrier implements AsyncDisposable {
  /** This participant's key. */
  readonly key: string;
  readonly #session: Session;
  readonly #name: string;
  readonly #token: number;
  /** The revision at which the barrier opened. Invariant: later entries belong to another round. */
  readonly #openedRevision: number;

  private constructor(session: Session, name: string, entry: QueueEntry, openedRevision: number) {
    this.key = entry.key;
    this.#token = entry.token;
    this.#session = session;
    this.#name = name;
    this.#openedRevision = openedRevision;
  }

  /**
   * Enters the barrier and waits until `count` participants have entered.
   * @throws {KvorumError} `FAILED_PRECONDITION` if the barrier is already full; `DEADLINE_EXCEEDED`
   * if `deadlineMs` passes first
   * @throws {SessionLostError} if the session is lost while waiting
   */
  static enter(
    session: Session,
    name: string,
    count: number,
    options: RecipeOptions = {},
  ): Promise<DoubleBarrier> {
    if (!(count >= 1)) throw new RangeError(`Invalid count: expected at least 1, got ${count}`);
    checkString(name);
    const toQueue = () => sharedQueue(session, name, "waiters", "waiters/");
    return inQueue(session, toQueue, "", options, async (entry, signal) => {
      const opened = await untilOpened(session, name, count, entry, signal);
      return new DoubleBarrier(session, name, entry, opened);
    }, { afterRestore: "enter" });
  }

  /** Aborts when the session is lost. The others then stop waiting for this participant. */
  get lost(): AbortSignal {
    return this.#session.lost;
  }

  /**
   * Leaves the barrier and waits until all others have left. It is left even if the wait fails.
   * @throws {KvorumError} `DEADLINE_EXCEEDED` if `deadlineMs` passes first
   * @throws {SessionLostError} if the session is lost while waiting
   */
  async leave(options: RecipeOptions = {}): Promise<void> {
    options = checkCallOptions(options, {});
    const session = this.#session;
    noteRelease(session, this.key, this.#token);
    await withWaitLimits(session.client, options, session.lost, async (signal) => {
      try {
        await this.#leave(signal);
      } catch (error) {
        await abandonEntry(session, this.key);
        throw error;
      }
    });
  }

  /** Calls {@linkcode DoubleBarrier.leave}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  /**
   * The first participant leaves last. The others wait only for it, and it waits for each of them
   * in turn. Ref: etcd client/v3/experimental/recipes/double_barrier.go.
   */
  async #leave(signal: AbortSignal): Promise<void> {
    const { client } = this.#session;
    for (;;) {
      const { kvs, revision } = await participants(this.#session, this.#name, {
        maxCreateRevision: this.#openedRevision,
        signal,
      });
      if (kvs.length === 0) return;
      const [first] = kvs;
      const isFirst = first.name === this.key;
      if (isFirst && kvs.length === 1) return await this.#close(signal);
      if (!isFirst) await client.delete(this.key, { signal });
      const awaited = isFirst ? kvs[kvs.length - 1] : first;
      await nextChange(client, awaited.key, {
        without: "puts",
        startRevision: revision + 1,
        signal,
      });
    }
  }

  async #close(signal: AbortSignal): Promise<void> {
    const ready = readyKey(this.#name);
    await this.#session.client.txn()
      // Another round may have opened the barrier again.
      .when(compare.modRevision(ready, "<", this.#openedRevision + 1))
      .do(op.delete(ready), op.delete(this.key))
      .otherwise(op.delete(this.key))
      .commit({ signal });
  }
}

function readyKey(name: string): string {
  return `${name}/ready`;
}

/** The participants, in order of arrival. */
async function participants(
  { client }: Session,
  name: string,
  options: { readonly maxCreateRevision?: number; readonly signal: AbortSignal },
): Promise<{ kvs: readonly KeyValue[]; revision: number }> {
  const inOrder = { sortBy: "create", keysOnly: true } as const;
  const prefix = `${name}/waiters/`;
  const { kvs, revision } = await client.range({ prefix }, { ...inOrder, ...options });
  return { kvs: kvs.filter((kv) => isSharedId(kv.name.slice(prefix.length))), revision };
}

/**
 * Waits until the barrier opens. The participant that completes the count opens it.
 * @returns the revision at which it opened
 */
async function untilOpened(
  session: Session,
  name: string,
  count: number,
  { key, token: own }: QueueEntry,
  signal: AbortSignal,
): Promise<number> {
  const { client } = session;
  const { kvs } = await participants(session, name, { signal });
  const last = kvs[count - 1]?.createRevision ?? Infinity;
  if (own > last) {
    throw new KvorumError(
      "FAILED_PRECONDITION",
      `the barrier is full: ${count} participants have already entered`,
    );
  }
  const ready = readyKey(name);
  if (own === last) return (await client.put(ready, "", { signal })).revision;
  for (;;) {
    const seen = await client.txn().do(op.get(ready), op.get(key)).commit({ signal });
    assert(seen.succeeded, "A transaction without conditions succeeds");
    const [opened, entered] = seen.results;
    if (entered?.createRevision !== own) throw new SessionLostError();
    if (opened !== null && opened.modRevision > own) return opened.modRevision;
    const startRevision = seen.revision + 1;
    await firstOf(signal, [
      (signal) => nextChange(client, ready, { without: "deletes", startRevision, signal }),
      (signal) => nextChange(client, key, { without: "puts", startRevision, signal }),
    ]);
  }
}
