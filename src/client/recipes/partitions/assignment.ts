/**
 * Decides how many partitions each worker should own, and which free ones it should claim. Every
 * worker computes this from its own view, without a coordinator. Views that differ only cost a
 * refused claim, because the lock entries decide who owns.
 */
import type { Roster } from "./roster.ts";

/** What one worker should do. */
export interface Assignment {
  /** How many partitions it should own. */
  readonly share: number;
  /** The free partitions that it should claim. */
  readonly toClaim: readonly number[];
}

/**
 * The share of the worker with this rank by age. The oldest workers get the remainder.
 *
 * Why by age: a join then raises no other worker's share, and a departure lowers none. Partitions
 * therefore move only to the worker that joins, or from the one that leaves.
 */
export function shareOf(count: number, workerCount: number, rank: number): number {
  return Math.floor(count / workerCount) + (rank < count % workerCount ? 1 : 0);
}

/**
 * Deals the free partitions in order to the workers that lack some, oldest first. A worker's claim
 * removes both its need and its partitions from the deal, and so changes no other worker's part.
 *
 * @returns null if the worker is not listed
 */
export function assignmentOf(roster: Roster, lease: bigint): Assignment | null {
  const { count, workers, owners } = roster;
  const rank = workers.indexOf(lease);
  if (rank < 0) return null;
  const needOf = (at: number) =>
    Math.max(0, shareOf(count, workers.length, at) - roster.partitionsOf(workers[at]).size);
  let skipCount = 0;
  for (let older = 0; older < rank; older++) skipCount += needOf(older);
  const need = needOf(rank);
  const toClaim: number[] = [];
  for (let partition = 0; partition < count && toClaim.length < need; partition++) {
    if (owners.has(partition)) continue;
    if (skipCount > 0) skipCount--;
    else toClaim.push(partition);
  }
  return { share: shareOf(count, workers.length, rank), toClaim };
}
