import { invalidArgument } from "../../../client/calls/arguments.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import { type Data, toBytes } from "../../../client/data.ts";
import { sharedDeadline } from "../../../client/calls/deadline.ts";
import { isRejected } from "../../../client/leases/new_lease.ts";
import { isBytes } from "../../../client/realms.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import type { StandardSchema } from "../../../client/wrappers/standard_schema.ts";
import { asOperation } from "../../../client/tracing/trace_context.ts";
import { compare, op, type Operation } from "../../../client/kv/txn.ts";
import { type Codec, encoderOf } from "../../../client/wrappers/typed.ts";
import {
  checkJobOptions,
  type EnqueueCall,
  type EnqueuedJob,
  type JobOptions,
  type NewJob,
  newJob,
  storeLastOp,
  storeOp,
  withId,
  writeDirectJobs,
} from "./direct_jobs.ts";
import {
  type Appended,
  appendNumbered,
  appendTimed,
  continueAfter,
  furthestItemId,
  LAST,
  type NewItem,
  unreadItemId,
} from "./enqueue.ts";
import { checkOperationOptions } from "./job_options.ts";
import { type IdPlace, orderedByStore } from "./store_order.ts";
import { isWriting, type WriteBatch, writeInOrder } from "../../../client/recipes/write_batcher.ts";
import { JobKeys, type TraceHeaders } from "../layout/keys.ts";
import { currentTrace, sweepOldTracesOp, sweepTraces } from "../layout/traces.ts";
import { nested, type NestedResult } from "../../../client/kv/nested_txn.ts";
import { asWholeWrite } from "../../../client/calls/whole_write.ts";

/**
 * A traced item takes two operations. Counting it as this large keeps a batch within 50 of them.
 */
const TRACED_ITEM_BYTES_MIN = 20_972;
/** One in this many traced writes is followed by a sweep. */
const WRITES_PER_SWEEP = 16;
/**
 * Only revisions order items against direct jobs, so each run of one kind needs a request. A batch
 * with more runs than this is written as direct jobs, in one request.
 */
const RUNS_MAX = 8;

/**
 * Options of `enqueue`.
 *
 * A handler may pass its own job as the options, to forward the `signal`. The new job then inherits
 * the `jobId` only if `replace` is set too.
 */
export interface EnqueueOptions extends JobOptions, WaitOptions {
  /**
   * Replaces the waiting or delayed job that has the same `jobId`, with its value and due time. If
   * that job is running, this one starts after it, and takes the place of its retries.
   *
   * The new job has a new set of attempts. Behind a running job, it starts within about two seconds
   * after that attempt ends. The replaced job is not retried and leaves no dead letter, even if the
   * new one is cancelled or purged.
   *
   * @default {false}
   */
  readonly replace?: boolean | undefined;
}

/**
 * The producer side of a queue. It encodes a value and stores it as an item if it can, since every
 * consumer sees those, and as a direct job otherwise. A `priority` is five digits, or null for
 * none.
 */
export class Producer<T> {
  readonly #client: KvorumClient;
  readonly #name: string;
  readonly #keys: JobKeys;
  readonly #encode: (value: T) => Data;

  constructor(
    client: KvorumClient,
    name: string,
    codec?: Codec<unknown, T> | StandardSchema<T, unknown>,
  ) {
    this.#client = client;
    this.#name = name;
    this.#keys = new JobKeys(name);
    this.#encode = codec === undefined ? checkData : encoderOf(codec);
  }

  enqueue(given: T, priority: string | null, options: EnqueueOptions): Promise<EnqueuedJob> {
    const client = this.#client;
    const dueMs = checkJobOptions(client, options);
    const value = toBytes(this.#encode(given), "value");
    const [jobId, trace] = [options.jobId, currentTrace()];
    const { replace: replaces = false } = options;
    if (replaces && jobId === undefined) {
      throw new TypeError("Cannot replace a job without a jobId");
    }
    const below = priority === null ? this.#name : `${this.#name}/${priority}`;
    const payload = { ...newJob(value, priority, dueMs, { jobId, trace }), replaces };
    const write: WriteBatch<NewJob, EnqueuedJob> = (batch, wait) =>
      asOperation("enqueue", () => this.#write(below, batch, sharedDeadline(client, wait)));
    const kind = `jobs of ${this.#name}`;
    const byteLength = Math.max(
      value.length,
      trace && fitsItem(payload) ? TRACED_ITEM_BYTES_MIN : 0,
    );
    // Due times order the delayed jobs, so they need not split the batches of the others. Calls
    // that replace each other must keep their order, whatever their due times and priorities, and a
    // duplicate must not overtake them.
    const { retry } = this.#keys;
    const isDuplicate = jobId !== undefined && isWriting(client, retry, jobId);
    const lane = dueMs === null && !replaces && !isDuplicate ? below : retry;
    const call = { kind, write, payload, byteLength, subject: jobId };
    return asWholeWrite(client, writeInOrder(client, lane, call, options));
  }

  /** An operation whose result is false for a duplicate. */
  operation(given: T, priority: string | null, options: JobOptions): Operation<boolean> {
    const client = this.#client;
    const keys = this.#keys;
    options = checkOperationOptions(options);
    const dueMs = checkJobOptions(client, options);
    const value = toBytes(this.#encode(given), "value");
    const [jobId, trace] = [options.jobId, currentTrace()];
    const job = newJob(value, priority, dueMs, { jobId, trace });
    if (priority !== null || !fitsItem(job)) {
      const direct = storeLastOp(client, keys, withId(client, job));
      return { wire: direct.wire, toResult: (response) => direct.toResult(response).succeeded };
    }
    const direct = storeOp(keys, withId(client, job));
    const [itemId, furthestId] = [unreadItemId(client, null), furthestItemId(client, null)];
    const key = keys.items.prefix + itemId;
    // Below level 7 the key is final, so a clock that is ahead can correct only the next ones.
    const later = { from: key, to: keys.items.prefix + furthestId };
    const writes: Operation<unknown>[] = [op.range(later, LAST), op.put(key, value)];
    const places: IdPlace[] = [{ operation: 1, text: key }];
    if (trace !== undefined) {
      places.push({ operation: writes.length, text: keys.traceOf(key) });
      writes.push(this.#traceOp(key, trace), sweepOldTracesOp(keys, client.clock.wallMs()));
    }
    // Safety: the operation cannot retry with another key, and must not overwrite an item.
    const guarded = nested([compare.missing(key)], writes, [direct]);
    const store = orderedByStore(guarded, itemId, furthestId, places);
    return {
      wire: store.wire,
      toResult(response) {
        const { succeeded, results } = store.toResult(response);
        if (!succeeded) return (results[0] as NestedResult).succeeded;
        const last = (results[0] as RangeResult).kvs.at(0);
        if (last !== undefined) continueAfter(client, keys.items.idOf(last));
        return true;
      },
    };
  }

  async #write(below: string, batch: readonly EnqueueCall[], wait: WaitOptions): Promise<void> {
    const runs = runsOf(batch);
    if (runs.length > RUNS_MAX) return await writeDirectJobs(this.#client, this.#keys, batch, wait);
    for (const run of runs) {
      if (fitsItem(run[0].payload)) await this.#writeItems(below, run, wait);
      else await writeDirectJobs(this.#client, this.#keys, run, wait);
    }
  }

  async #writeItems(
    below: string,
    calls: readonly EnqueueCall[],
    wait: WaitOptions,
  ): Promise<void> {
    const items = calls.map(({ payload: { value, record: { trace } } }) => ({
      value,
      lease: 0n,
      beside: trace && ((key: string) => this.#traceOp(key, trace)),
    }));
    const { revision, keyAt } = await this.#append(below, items, wait);
    for (const [index, call] of calls.entries()) {
      const itemId = keyAt(index).slice(this.#keys.items.prefix.length);
      call.resolve({ id: `${itemId}.${revision}`, isAdded: true });
    }
  }

  async #append(below: string, items: readonly NewItem[], wait: WaitOptions): Promise<Appended> {
    const client = this.#client;
    const append = below === this.#name ? appendTimed : appendNumbered;
    if (items.every(({ beside }) => beside === undefined)) {
      return append(client, below, items, wait);
    }
    try {
      if (client.prng.between(0, WRITES_PER_SWEEP) === 0) {
        await sweepTraces(client, this.#keys, below, wait);
      }
      return await append(client, below, items, wait);
    } catch (error) {
      // A producer needs no access to `__NAME/` for plain items. Its jobs then carry no context.
      if (!isRejected(error) || error.code !== "PERMISSION_DENIED") throw error;
      return await append(
        client,
        below,
        items.map((item) => ({ ...item, beside: undefined })),
        wait,
      );
    }
  }

  #traceOp(itemKey: string, trace: TraceHeaders): Operation<unknown> {
    return op.put(this.#keys.traceOf(itemKey), JSON.stringify(trace));
  }
}

/** Whether a job needs neither a due time nor a `jobId`, which an item cannot carry. */
function fitsItem({ dueMs, record }: NewJob): boolean {
  return dueMs === null && record.jobId === undefined;
}

/** Splits calls wherever they change between items and direct jobs. */
function runsOf(calls: readonly EnqueueCall[]): EnqueueCall[][] {
  const runs: EnqueueCall[][] = [];
  for (const call of calls) {
    const run = runs.at(-1);
    if (run !== undefined && fitsItem(run[0].payload) === fitsItem(call.payload)) run.push(call);
    else runs.push([call]);
  }
  return runs;
}

function checkData(value: unknown): Data {
  if (typeof value === "string" || isBytes(value)) return value;
  const { message } = invalidArgument("value", value, "a string or bytes");
  throw new TypeError(
    `${message}; for other values, import jsonCodec from "@kvorum/kvorum" and use ` +
      "new Queue(client, name, jsonCodec())",
  );
}
