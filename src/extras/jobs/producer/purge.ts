/** Empties a queue, one page of jobs per transaction. */
import { checkCallOptions, invalidArgument, waitOf } from "../../../client/calls/arguments.ts";
import { boundWait } from "../../../client/calls/host_transaction.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { Data } from "../../../client/data.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { isTooLarge } from "../../../client/recipes/server_errors.ts";
import { cancelOps, isUnclaimed, type PlacedJob } from "./changes.ts";
import type { JobKeys } from "../layout/keys.ts";
import { claimedJobsIn, type JobState, readClaimsOps } from "../layout/states.ts";
import { nested, type NestedResult } from "../../../client/kv/nested_txn.ts";
import { digitsAfter, keyAfter } from "../layout/queue_items.ts";

/** Jobs per transaction. This leaves some of the server's 128 operations for nested ones. */
const PAGE_SIZE = 100;
const STATES: readonly JobState[] = ["waiting", "delayed", "dead"];

/** Options of {@linkcode ItemQueue.purge}. `deadlineMs` applies to each request. */
export interface PurgeOptions extends WaitOptions {
  /**
   * Removes only the jobs in this state.
   *
   * @default {all three}
   */
  readonly state?: Exclude<JobState, "active"> | undefined;
}

/** Removes the jobs that are not running. Returns their number. */
export async function purgeJobs(
  client: KvorumClient,
  keys: JobKeys,
  options: PurgeOptions,
): Promise<number> {
  options = checkCallOptions(options, { state: "any" });
  const state = stateOf(options);
  const purge = new Purge(client, keys, boundWait(client, waitOf(options)));
  const dueEnd = keys.firstDueAfter(client.clock.wallMs());
  const { dead, ready, scheduled } = keys;
  const includes = (each: JobState) => state === undefined || state === each;
  // In the order in which jobs move, so that one that becomes ready meanwhile is not missed.
  if (includes("delayed")) await purge.records("retry", { from: dueEnd, to: scheduled.to });
  if (includes("waiting")) {
    await purge.records("retry", { from: scheduled.from, to: dueEnd });
    await purge.records("retry", ready);
    await purge.interrupted();
    await purge.items();
  }
  if (includes("dead")) await purge.records("dead", digitsAfter(dead));
  return purge.count;
}

/**
 * The state to purge, or undefined for all three.
 * @throws {TypeError} if the options name a state in another way than by `state`
 */
function stateOf(options: PurgeOptions): PurgeOptions["state"] {
  const { state } = options;
  // Safety: a state from an unset variable must not remove the jobs of every state.
  if (state === undefined ? !("state" in options) : STATES.includes(state)) return state;
  throw invalidArgument("state", state, "waiting, delayed or dead, or purge() for all three");
}

interface Interval {
  readonly from: Data;
  readonly to: Data;
}

class Purge {
  /** The jobs that it has removed. */
  count = 0;
  readonly #client: KvorumClient;
  readonly #keys: JobKeys;
  readonly #wait: WaitOptions;
  /** Halved for a server with lower limits than the default. */
  #batchSize = PAGE_SIZE;

  constructor(client: KvorumClient, keys: JobKeys, wait: WaitOptions) {
    this.#client = client;
    this.#keys = keys;
    this.#wait = wait;
  }

  async records(place: "retry" | "dead", interval: Interval): Promise<void> {
    for await (const kvs of this.#pages(interval, false)) {
      await this.#remove(
        this.#keys.jobsIn(this.#keys[place], kvs).map((job) => ({ ...job, place })),
      );
    }
  }

  async interrupted(): Promise<void> {
    const keys = this.#keys;
    const { results } = await this.#client.txn().do(...readClaimsOps(keys)).commit(this.#wait);
    await this.#remove(claimedJobsIn(keys, results).unheld);
  }

  async items(): Promise<void> {
    const { items } = this.#keys;
    for await (const kvs of this.#pages(items.range, true)) {
      await this.#remove(
        items.among(kvs).map(({ id, kv }) => (
          { id: `${id}.${kv.modRevision}`, kv, record: { attempts: 0 }, place: "item" }
        )),
      );
    }
  }

  /** Stops at the key that is last when it begins, so that producers cannot keep it going. */
  async *#pages({ from, to }: Interval, keysOnly: boolean): AsyncGenerator<readonly KeyValue[]> {
    const lastKey = { ...this.#wait, descending: true, limit: 1, keysOnly: true };
    const [last] = (await this.#client.range({ from, to }, lastKey)).kvs;
    for (let more = last !== undefined; more;) {
      const read = { ...this.#wait, limit: PAGE_SIZE, keysOnly };
      const page = await this.#client.range({ from, to: keyAfter(last) }, read);
      yield page.kvs;
      more = page.more;
      if (more) from = keyAfter(page.kvs[page.kvs.length - 1]);
    }
  }

  async #remove(jobs: readonly PlacedJob[]): Promise<void> {
    const keys = this.#keys;
    while (jobs.length > 0) {
      const removals = beforeConflict(jobs.slice(0, this.#batchSize))
        .map((job) => nested(isUnclaimed(keys, job), cancelOps(keys, job)));
      try {
        const { results } = await this.#client.txn().do(...removals).commit(this.#wait);
        this.count += (results as readonly NestedResult[]).filter((each) => each.succeeded).length;
        jobs = jobs.slice(removals.length);
      } catch (error) {
        if (!isTooLarge(error) || removals.length === 1) throw error;
        this.#batchSize = Math.ceil(removals.length / 2);
      }
    }
  }
}

/**
 * The first jobs that one transaction can remove. Removing a successor may write the key of its
 * `jobId`, which no other part of the transaction may then write or delete.
 */
function beforeConflict(jobs: readonly PlacedJob[]): readonly PlacedJob[] {
  const conflicts = ({ record: a }: PlacedJob, { record: b }: PlacedJob) =>
    a.jobId === b.jobId && (a.after ?? b.after) !== undefined;
  const end = jobs.findIndex((job, at) => jobs.slice(0, at).some((other) => conflicts(job, other)));
  return end === -1 ? jobs : jobs.slice(0, end);
}
