import { checkCallOptions, invalidArgument } from "../../../client/calls/arguments.ts";
import { boundWait } from "../../../client/calls/host_transaction.ts";
import { asWholeWrite } from "../../../client/calls/whole_write.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { isJobId, JobKeys, type JobRecord, withoutHistory } from "../layout/keys.ts";
import { listJobs } from "../layout/states.ts";
import { nested } from "../../../client/kv/nested_txn.ts";
import { digitsAfter } from "../layout/queue_items.ts";

/** A job that has used up its attempts, or has failed with a `NonRetryableError`. */
export interface DeadLetter {
  /** Identifies it to {@linkcode DeadLetters.requeue} and {@linkcode DeadLetters.delete}. */
  readonly id: string;
  /** The enqueued item. */
  readonly item: KeyValue;
  /** How many attempts were made. */
  readonly attempts: number;
  /** The error of the last attempt, cut to 1,000 characters. */
  readonly error: string;
  /** The `jobId` with which it was enqueued. */
  readonly jobId?: string;
  /** The stack of that error, cut to 4,000 characters. */
  readonly stack?: string;
  /** The causes of that error, one per line, cut to 1,000 characters. */
  readonly cause?: string;
  /** When the last attempt failed, by its worker's clock. A stored dead letter may lack it. */
  readonly failedAt?: Date;
}

/**
 * The dead-letter list of a queue: the jobs that `work` has given up on. They are kept until they
 * are requeued or deleted.
 *
 * @example Inspect failed jobs and retry them
 * ```ts
 * import { Queue, work } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const mails = new Queue(cluster.client, "mails");
 * await mails.enqueue("ann");
 *
 * const stop = new AbortController();
 * const options = { attempts: 1, signal: stop.signal, onError: () => stop.abort() };
 * await work(cluster.client, "mails", options, () => Promise.reject(new Error("mailbox full")));
 *
 * for await (const { id, item, error } of mails.deadLetters.list()) {
 *   console.log(item.text(), error); // ann Error: mailbox full
 *   await mails.deadLetters.requeue(id);
 * }
 * ```
 */
export class DeadLetters {
  readonly #client: KvorumClient;
  readonly #keys: JobKeys;

  /**
   * Use `queue.deadLetters` instead.
   * @internal
   */
  constructor(client: KvorumClient, name: string) {
    this.#client = client;
    this.#keys = new JobKeys(name);
  }

  /** Returns the number of dead letters. */
  async count(options: WaitOptions = {}): Promise<number> {
    options = checkCallOptions(options, {});
    const range = digitsAfter(this.#keys.dead);
    return (await this.#client.range(range, { ...options, countOnly: true })).count;
  }

  /** Yields the dead letters in queue order. They may be requeued or deleted meanwhile. */
  async *list(options: WaitOptions = {}): AsyncGenerator<DeadLetter> {
    for await (const job of listJobs(this.#client, this.#keys, "dead", options)) {
      const { state: _state, priority: _priority, error = "", ...letter } = job;
      yield { ...letter, error };
    }
  }

  /**
   * Hands a dead letter back to the workers, with its priority and a new set of attempts. It takes
   * its `jobId` back, unless a newer job has that ID; then both jobs run.
   * @returns false if there is no such dead letter
   */
  requeue(id: string, options: WaitOptions = {}): Promise<boolean> {
    const removing = this.#remove(id, options, (record) => {
      const { jobId } = record;
      const ready = op.put(this.#keys.readyOf(id), JSON.stringify(withoutHistory(record)));
      if (jobId === undefined) return [ready];
      const idKey = this.#keys.ids + jobId;
      return [ready, nested([compare.missing(idKey)], [op.put(idKey, id)])];
    });
    return asWholeWrite(this.#client, removing);
  }

  /**
   * Deletes a dead letter permanently.
   * @returns false if there is no such dead letter
   */
  delete(id: string, options: WaitOptions = {}): Promise<boolean> {
    const removing = this.#remove(id, options, () => [op.delete(this.#keys.dataOf(id))]);
    return asWholeWrite(this.#client, removing);
  }

  /** Deletes a dead letter's record, and runs `alsoOps` in the same transaction. */
  async #remove(
    id: string,
    options: WaitOptions,
    alsoOps: (record: JobRecord) => Operation<unknown>[],
  ): Promise<boolean> {
    options = boundWait(this.#client, checkCallOptions(options, {}));
    const kv = await this.#client.get(this.#keyOf(id), options);
    if (kv === null) return false;
    const record = kv.json<JobRecord>();
    const txn = this.#client.txn()
      .when(compare.exists(this.#keyOf(id)))
      .do(...this.#keys.deleteDeadOps(id, record), ...alsoOps(record));
    return (await txn.commit(options)).succeeded;
  }

  #keyOf(id: string): string {
    if (typeof id === "string" && isJobId(id)) return this.#keys.dead + id;
    throw invalidArgument("id", id, "a dead letter's id");
  }
}
