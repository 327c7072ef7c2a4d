import { checkCallOptions, checkClient, checkString } from "../../calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../client.ts";
import type { Data } from "../../data.ts";
import { KvorumError } from "../../errors.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { type Comparison, op } from "../../kv/txn.ts";
import { abortOnReturn } from "../../watch/abort_on_return.ts";
import { checkEntry, type EntryCheck, fenceOf } from "./entry_check.ts";
import { leaveQueue, singleQueue, waitForFront } from "./key_queue.ts";
import { queueRange, readQueue } from "./queue_reads.ts";
import type { QueueEntry } from "./queue_wait.ts";
import type { Session } from "../sessions/session.ts";
import { nextChange, type RecipeOptions } from "../wait.ts";

/**
 * The leadership of a leader election. `etcdctl elect` and etcd's clients take part in the same
 * election.
 *
 * The next candidate wins at once if the leader resigns, or closes its session or its client. If
 * the leader crashes, that takes up to the session's `ttlSeconds`.
 *
 * @example Campaign, then resign
 * ```ts
 * import { Leadership, Session } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * await using ann = await Session.open(cluster.client, { ttlSeconds: 10 });
 * await using bob = await Session.open(cluster.client, { ttlSeconds: 10 });
 *
 * const first = await Leadership.campaign(ann, "scheduler", "host-1");
 * const campaign = Leadership.campaign(bob, "scheduler", "host-2"); // waits
 * await first.proclaim("host-1, 3 jobs running");
 * await first.resign();
 *
 * await using second = await campaign;
 * console.log(second.token > first.token); // true
 * ```
 */
export class Leadership implements AsyncDisposable {
  /** The leader's key. */
  readonly key: string;
  /** The fencing token. It increases with each new leader. */
  readonly token: number;
  /** A condition for `when` of `txn` or `transact`. It holds until the leadership ends. */
  readonly fence: Comparison;
  readonly #session: Session;
  readonly #entry: QueueEntry;
  readonly #check: EntryCheck;

  private constructor(session: Session, entry: QueueEntry) {
    this.key = entry.key;
    this.token = entry.token;
    this.fence = fenceOf(entry);
    this.#session = session;
    this.#entry = entry;
    this.#check = checkEntry(session, entry);
  }

  /**
   * Campaigns, and waits until this session is the leader.
   * @param value The value that observers see, such as the leader's name or address.
   * @throws {SessionLostError} if the session is lost while waiting
   * @throws {LockBusyError} if `deadlineMs` passes while another session is ahead
   * @throws {TypeError} if this session already leads or campaigns
   */
  static async campaign(
    session: Session,
    name: string,
    value: Data,
    options: RecipeOptions = {},
  ): Promise<Leadership> {
    const entry = await waitForFront(session, () => singleQueue(session, name), value, options);
    return new Leadership(session, entry);
  }

  /** Aborts when the leadership is lost: with its session, or because its key was deleted. */
  get lost(): AbortSignal {
    return this.#check.lost;
  }

  /** The same as {@linkcode Leadership.lost}. Pass it to whatever you await. */
  get signal(): AbortSignal {
    return this.#check.lost;
  }

  /**
   * Changes the leader's value without a new election.
   * @throws {KvorumError} `FAILED_PRECONDITION` if this session is no longer the leader
   */
  async proclaim(value: Data, options: WaitOptions = {}): Promise<void> {
    const { client, lease } = this.#session;
    const { succeeded } = await client.txn()
      .when(this.fence)
      .do(op.put(this.key, value, { lease }))
      .commit(options);
    if (!succeeded) throw new KvorumError("FAILED_PRECONDITION", "election: not leader");
  }

  /** Hands leadership to the next candidate. */
  resign(): Promise<void> {
    this.#check.stop();
    return leaveQueue(this.#session, this.#entry);
  }

  /** Calls {@linkcode Leadership.resign}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.resign();
  }
}

/**
 * Reads the current leader of an election.
 * @returns the leader's key and value, or null if there is no leader
 *
 * @example Read the leader
 * ```ts
 * import { leaderOf, Leadership, Session } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * console.log(await leaderOf(client, "scheduler")); // null
 *
 * await using session = await Session.open(client, { ttlSeconds: 10 });
 * await using _leadership = await Leadership.campaign(session, "scheduler", "host-1");
 * console.log((await leaderOf(client, "scheduler"))?.text()); // host-1
 * ```
 */
export async function leaderOf(
  client: KvorumClient,
  name: string,
  options: WaitOptions = {},
): Promise<KeyValue | null> {
  checkClient(client);
  return (await leaderNow(client, name, checkCallOptions(options, {}))).leader;
}

/**
 * Yields the current leader, then each new leader or value, and null while there is no leader. A
 * slow reader skips to the latest state.
 *
 * @example Observe leader changes
 * ```ts
 * import { Leadership, observeLeader, Session } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await using session = await Session.open(client, { ttlSeconds: 10 });
 * await using leadership = await Leadership.campaign(session, "scheduler", "host-1");
 *
 * for await (const leader of observeLeader(client, "scheduler")) {
 *   console.log(leader?.text() ?? "none"); // host-1, then none
 *   if (leader === null) break;
 *   await leadership.resign();
 * }
 * ```
 */
export function observeLeader(
  client: KvorumClient,
  name: string,
  options: WaitOptions = {},
): AsyncGenerator<KeyValue | null> {
  options = checkCallOptions(options, {});
  return abortOnReturn(options, async function* (signal) {
    let last: string | null = null;
    for (;;) {
      const { leader, revision } = await leaderNow(client, name, { ...options, signal });
      // After a database's failover, another leader may have the same revision.
      const seen = `${leader?.modRevision} ${leader?.name}`;
      if (seen !== last) yield leader;
      last = seen;
      // The leader changes only when its own key does, so while there is a leader only its key is
      // watched.
      const watched = leader?.key ?? { prefix: `${name}/` };
      await nextChange(client, watched, { startRevision: revision + 1, signal });
    }
  });
}

async function leaderNow(
  client: KvorumClient,
  name: string,
  options: WaitOptions,
): Promise<{ leader: KeyValue | null; revision: number }> {
  const range = queueRange(checkString(name));
  const { entries, revision } = await readQueue(client, range, { limit: 1 }, options);
  return { leader: entries[0] ?? null, revision };
}
