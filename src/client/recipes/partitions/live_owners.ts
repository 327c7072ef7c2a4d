/** The router's side of `ownPartitions`: from a text to its partition, and on to its owner. */
import { crc32 } from "../../../base/crc32.ts";
import { checkInteger } from "../../../platform/options.ts";
import { checkCallOptions, checkString } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import { toBytes } from "../../data.ts";
import { Live, type LiveOptions } from "../live/live.ts";
import { type RecipeOptions, withWaitLimits } from "../wait.ts";
import { PARTITIONS_MAX, rootOf, Roster } from "./roster.ts";

/**
 * Returns the partition of a text: the CRC-32 of its UTF-8 bytes, as zlib computes it, modulo
 * `count`. No release will change this.
 *
 * @example Find the partition of a room
 * ```ts
 * import { partitionOf } from "@kvorum/kvorum";
 *
 * console.log(partitionOf("123456789", 256)); // 38, because its CRC-32 is 0xcbf43926
 * ```
 */
export function partitionOf(text: string, count: number): number {
  checkInteger("count", count, 1, PARTITIONS_MAX);
  return hashOf(text) % count;
}

function hashOf(text: string): number {
  return crc32(toBytes(checkString(text, "text")));
}

/** Options of {@linkcode LiveOwners.waitFor}. */
export interface WaitForOwnerOptions extends RecipeOptions {
  /**
   * An owner to wait past, such as one that did not respond. It may recover and stay the owner, so
   * also pass `deadlineMs` or `signal`.
   */
  readonly except?: string | null;
}

/**
 * A live view of a group's owners. Its `value` has one element for each partition: the owner's
 * value, or null. It is empty until the view has seen a worker.
 */
export interface LiveOwners extends Live<readonly (string | null)[]> {
  /** Returns the value of the worker that owns a text's partition, or null if none does. */
  of(text: string): string | null;
  /**
   * Like `of`, but waits until the partition has an owner.
   * @throws {KvorumError} `DEADLINE_EXCEEDED` if `deadlineMs` passes first
   */
  waitFor(text: string, options?: WaitForOwnerOptions): Promise<string>;
}

/**
 * Follows the owners of the partitions of {@linkcode ownPartitions}, with one watch. The view can
 * lag, so a worker must refuse a request for a partition whose function it is not running.
 *
 * @throws {KvorumError} if the owners cannot be read
 *
 * @example Find the owner of a room
 * ```ts
 * import { liveOwners, ownPartitions } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const stop = new AbortController();
 * const options = { count: 4, value: "10.0.0.7:8080", signal: stop.signal };
 * const working = ownPartitions(cluster.client, "rooms", options, async ({ signal }) => {
 *   await new Promise((resolve) => signal.addEventListener("abort", resolve));
 * });
 *
 * await using owners = await liveOwners(cluster.client, "rooms");
 * console.log(await owners.waitFor("room-17")); // 10.0.0.7:8080
 * stop.abort();
 * await working;
 * ```
 */
export async function liveOwners(
  client: KvorumClient,
  name: string,
  options: LiveOptions = {},
): Promise<LiveOwners> {
  const roster = new Roster(checkString(name));
  const live = await Live.followChanges(client, { prefix: rootOf(name) }, (_keys, update) => {
    roster.apply(update);
    const values = new Array<string | null>(roster.count).fill(null);
    for (const [partition, { value }] of roster.owners) values[partition] = value;
    return values;
  }, options);
  const ownerOf = (hash: number) => live.value[hash % live.value.length] ?? null;
  return Object.assign(live, {
    of: (text: string) => ownerOf(hashOf(text)),
    async waitFor(text: string, options: WaitForOwnerOptions = {}) {
      const { except = null, ...wait } = checkCallOptions(options, { except: "any" });
      if (except !== null) checkString(except, "except");
      const hash = hashOf(text);
      let owner: string | null = null;
      const isFound = () => (owner = ownerOf(hash)) !== null && owner !== except;
      await withWaitLimits(client, wait, null, (signal) => live.until(isFound, { signal }));
      return owner!;
    },
  });
}
