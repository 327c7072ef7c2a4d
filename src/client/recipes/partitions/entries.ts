/** The writes with which one session joins a group, and claims and releases partitions. */
import { folderOf, isQueueKey } from "../../../base/queue_key.ts";
import type { WaitOptions } from "../../client.ts";
import { KvorumError } from "../../errors.ts";
import { isEmpty, nested, type NestedResult } from "../../kv/nested_txn.ts";
import { type Comparison, op, type Operation } from "../../kv/txn.ts";
import { fenceOf, type HeldEntry } from "../locks/entry_check.ts";
import { readPastOverdue } from "../locks/overdue_queue.ts";
import { readQueue } from "../locks/queue_reads.ts";
import { type Session, withSessionLease } from "../sessions/session.ts";
import { type Batched, writeInOrder } from "../write_batcher.ts";
import { rootOf, WORKERS } from "./roster.ts";

/** A group, as one of its workers describes it. */
export interface Group {
  readonly name: string;
  readonly count: number;
  readonly value: string;
}

/** A generous size for one claim or release, without its keys and value. */
const STEP_BYTES = 200;

/** What a write has created or deleted. */
type Written = Omit<HeldEntry, "key">;

/** The keys of one session in a group. Concurrent claims, and releases, share a request. */
export class Entries {
  readonly #session: Session;
  readonly #group: Group;
  readonly #prefix: string;
  /** The keys of the group that name another count. */
  readonly #otherCounts: readonly { readonly from: string; readonly to: string }[];
  /** Safety: every put requires this, so a text never has an owner under each of two counts. */
  readonly #isOnlyCount: readonly Comparison[];

  constructor(session: Session, group: Group) {
    const root = rootOf(group.name);
    this.#session = session;
    this.#group = group;
    this.#prefix = `${root}${group.count}/`;
    this.#otherCounts = [
      { from: root, to: this.#prefix },
      { from: endOf(this.#prefix), to: endOf(root) },
    ];
    this.#isOnlyCount = this.#otherCounts.map(({ from, to }) => isEmpty(from, to));
  }

  /**
   * Lists the worker. One that is already listed keeps its age.
   * @throws {KvorumError} `FAILED_PRECONDITION` if a live worker has another count
   */
  async join(signal: AbortSignal): Promise<void> {
    const { client, lease } = this.#session;
    for (;;) {
      const txn = client.txn()
        .when(...this.#isOnlyCount)
        .do(op.put(this.#keyIn(WORKERS), "", { lease }))
        .otherwise(...this.#otherCounts.map((range) => op.range(range, { limit: 1 })));
      const outcome = await withSessionLease(txn.commit({ signal }));
      if (outcome.succeeded) return;
      const [other] = outcome.results.flatMap(({ kvs }) => kvs);
      if (!isQueueKey(other.name, other.lease)) {
        throw refusal("other data is stored below the group's prefix NAME/.partitions/");
      }
      // A new serverless instance frees a crashed worker's keys only after it has run for one TTL.
      const folder = { prefix: folderOf(other.name), root: folderOf(other.name) };
      const read = () => readQueue(client, folder, { limit: 1 }, { signal });
      if ((await readPastOverdue(client, { signal }, read)).entries.length === 0) continue;
      const otherCount = parseInt(other.name.slice(rootOf(this.#group.name).length));
      throw refusal(
        `count is ${this.#group.count}, but other workers use ${otherCount}. To change it, ` +
          "stop all workers first. A crashed worker counts until its lease has expired",
      );
    }
  }

  /** Removes the worker from the list. It keeps its partitions until it releases them. */
  async leave(signal: AbortSignal): Promise<void> {
    await this.#session.client.delete(this.#keyIn(WORKERS), { signal });
  }

  /** Makes a small read, whose response follows those of the client's earlier requests. */
  async roundTrip(signal: AbortSignal): Promise<void> {
    await this.#session.client.range({ prefix: this.#keyIn(WORKERS) }, { signal });
  }

  /**
   * Takes a partition's lock if it has no entry, so that a worker never waits in its queue.
   * @returns null otherwise
   */
  async claim(partition: number, signal: AbortSignal): Promise<HeldEntry | null> {
    const key = this.#keyIn(partition);
    const isFree = isEmpty(folderOf(key), endOf(folderOf(key)));
    const put = op.put(key, this.#group.value, { lease: this.#session.lease });
    const written = await this.#write("claim", this.#isOnlyCount, nested([isFree], [put]), signal);
    return written && { key, ...written };
  }

  /** Deletes an entry. A late request cannot delete a later entry with the same key. */
  async release(entry: HeldEntry, signal: AbortSignal): Promise<void> {
    await this.#write("release", [], nested([fenceOf(entry)], [op.delete(entry.key)]), signal);
  }

  #keyIn(folder: number | typeof WORKERS): string {
    return `${this.#prefix}${folder}/${this.#session.lease.toString(16)}`;
  }

  /** Runs a step together with others of its kind. Returns null if a condition has failed. */
  #write(
    kind: "claim" | "release",
    conditions: readonly Comparison[],
    step: Operation<NestedResult>,
    signal: AbortSignal,
  ): Promise<Written | null> {
    const { client } = this.#session;
    const write = async (
      batch: readonly Batched<typeof step, Written | null>[],
      wait: WaitOptions,
    ) => {
      const undone = client.host.transaction?.()?.undone;
      const txn = client.txn().when(...conditions).do(...batch.map(({ payload }) => payload));
      const outcome = await withSessionLease(txn.commit(wait));
      for (const [at, call] of batch.entries()) {
        const isDone = outcome.succeeded && outcome.results[at].succeeded;
        call.resolve(isDone ? { token: outcome.revision, undone } : null);
      }
    };
    const byteLength = STEP_BYTES + 3 * this.#prefix.length + this.#group.value.length;
    const lane = `${this.#keyIn(WORKERS)}/${kind}`;
    return writeInOrder(client, lane, { kind, write, payload: step, byteLength }, { signal });
  }
}

/** The first key after all those of a folder: "0" follows "/". */
function endOf(folder: string): string {
  return `${folder.slice(0, -1)}0`;
}

function refusal(cause: string): KvorumError {
  return new KvorumError("FAILED_PRECONDITION", `cannot own partitions: ${cause}`);
}
