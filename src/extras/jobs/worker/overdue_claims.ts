/**
 * Claims whose lease is past its deadline. A serverless instance trusts no wall clock, so it keeps
 * such a claim until it has itself seen no renewal for a whole TTL.
 */
import { folderOf } from "../../../base/queue_key.ts";
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import { readQueue } from "../../../client/recipes/locks/queue_reads.ts";
import { warnOnce } from "../../../platform/warnings.ts";

/**
 * Warns if a claim is overdue, because a function that is ended too soon never runs that job.
 * @returns whether one is
 */
export async function reportOverdueClaims(
  client: KvorumClient,
  queue: string,
  claims: readonly KeyValue[],
  options: WaitOptions,
): Promise<boolean> {
  // Each priority has a folder of its own.
  for (const prefix of new Set(claims.map(({ name }) => folderOf(name)))) {
    const { overdueMs } = await readQueue(client, { prefix, root: prefix }, { limit: 0 }, options);
    if (overdueMs === 0) continue;
    warnOnce(
      `an active job of the queue ${queue} is blocked, because its worker seems dead. Only a ` +
        "store instance that runs for that worker's whole ttlSeconds frees it; if yours cannot, " +
        "set the store's option lockClockErrorMs",
    );
    return true;
  }
  return false;
}
