import { LEVEL_FIRST, unpagedLevel } from "../../../base/level.ts";
import type { Backend } from "../../backend.ts";
import { MemberError } from "../../errors.ts";
import type { Loop } from "../loop.ts";
import type { OpenedParts } from "../open.ts";

/** Delay between attempts while a member is down or does not support the level. */
const RETRY_MS = 1_000;
/** The revision of a store that has never been written. */
const EMPTY_REVISION = 1;

/**
 * Raises a new cluster to the newest feature level that all its members confirm, and any other to
 * the `featureLevel` option. Call it once the member has caught up. It continues in the background
 * until every member has responded.
 *
 * Why through the log: all initial members must write the same first snapshot, whatever their
 * release.
 *
 * @returns A promise that lets a new cluster's first clients find the level raised. It resolves
 * after one election timeout at most.
 */
export function reachStartingLevel(
  member: Pick<Backend, "reachLevel">,
  { options, machine, timing, hasBootstrapped }: OpenedParts,
  loop: Loop,
): Promise<void> {
  // An initial member may start for the first time long after its cluster, which then keeps its
  // level.
  const isNew = options.startsAtNewestLevel === true && hasBootstrapped &&
    machine.store.revision === EMPTY_REVISION;
  const wanted = unpagedLevel(options.featureLevel ?? 0);
  if (!isNew && machine.level >= wanted) return Promise.resolve();

  /** Returns whether no further attempt is needed. */
  const attempt = async (): Promise<boolean> => {
    try {
      const level = unpagedLevel(await loop.levels.commonLevel());
      if (level < (isNew ? LEVEL_FIRST : wanted)) return false;
      await member.reachLevel(level);
      return true;
    } catch (error) {
      if (error instanceof MemberError) return false;
      throw error;
    }
  };
  const finished = (async () => {
    while (!await attempt()) await loop.wait(RETRY_MS);
  })().catch((error) => loop.fail(error));
  if (!isNew) return Promise.resolve();
  return Promise.race([finished, loop.wait(timing.electionTimeoutMs)]);
}
