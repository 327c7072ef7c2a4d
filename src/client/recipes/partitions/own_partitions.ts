import { checkInteger, checkOptions } from "../../../platform/options.ts";
import { logError } from "../../../platform/warnings.ts";
import { checkClient, checkFunction, checkString, checkWait } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import { type HoldOptions, NO_DEADLINE } from "../sessions/hold.ts";
import { PARTITIONS_MAX } from "./roster.ts";
import { type Owned, PartitionWorker } from "./worker.ts";

/** Options of {@linkcode ownPartitions}. */
export interface OwnPartitionsOptions extends Omit<HoldOptions, "deadlineMs"> {
  /** The number of partitions, from 1 to 16,384. Required; all workers must pass the same. */
  readonly count: number;
  /**
   * The text that `liveOwners` reports for this worker, such as its address.
   *
   * @default {""}
   */
  readonly value?: string;
  /**
   * Receives each error of the function, except its signal's reason. If it throws, the worker
   * drains, and the call rejects with that error.
   *
   * @default {logs to the console}
   */
  readonly onError?: (error: unknown, owned: Owned) => void | Promise<void>;
}

/**
 * Spreads `count` partitions evenly over the workers that call it with the same name, and runs the
 * function for each partition that this worker owns. A partition has one owner, as a lock has one
 * holder: the next owner starts only after the previous function has ended, or its session has.
 *
 * The function should run until its signal aborts. If it ends earlier, it runs again with a new
 * token, after a backoff that grows from at most 250 ms to 10 s. The worker rejoins after a lost
 * session. When the caller's signal aborts or the client closes, the worker hands over its
 * partitions, and the call resolves once all its functions have ended.
 *
 * Functions start and stop 16 at a time, so that their checkpoints do not delay the lease's
 * renewal. A lost session, or closing the client, aborts all at once.
 *
 * @throws {KvorumError} `FAILED_PRECONDITION` if another worker has a different `count`, or if the
 * client's in-process store has stopped
 * @throws {KvorumError} `PERMISSION_DENIED` without `readwrite` permission on `NAME/.partitions/`
 *
 * @example Store a checkpoint at each hand-over
 * ```ts
 * import { op, ownPartitions } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * const options = { count: 4, value: "10.0.0.7:8080", signal: AbortSignal.timeout(500) };
 * await ownPartitions(client, "rooms", options, async ({ partition, signal, fence }) => {
 *   await new Promise((resolve) => signal.addEventListener("abort", resolve));
 *   await client.txn().when(fence).do(op.put(`checkpoints/${partition}`, "state")).commit();
 * });
 * ```
 */
export async function ownPartitions(
  client: KvorumClient,
  name: string,
  options: OwnPartitionsOptions,
  run: (owned: Owned) => void | Promise<void>,
): Promise<void> {
  checkClient(client);
  options = checkOptions(
    options,
    { count: "any", value: "any", ttlSeconds: "any", signal: "any", onError: "any" },
    NO_DEADLINE,
  );
  const { count, value = "", signal, onError = logFailure } = options;
  checkInteger("count", count, 1, PARTITIONS_MAX);
  checkWait({ signal });
  checkFunction(run, "last argument");
  checkFunction(onError, "onError");
  const group = { name: checkString(name), count, value: checkString(value, "value") };
  await new PartitionWorker(client, group, { run, onError }).run(options);
}

function logFailure(cause: unknown, { partition }: Owned): void {
  logError(new Error(`the function of partition ${partition} failed`, { cause }));
}
