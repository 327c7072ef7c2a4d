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
 * Raises a new cluster to the newest feature level that all its members confirm. Any other rises to
 * the automatic level, and then to a higher `featureLevel` option. Call it once the member has
 * caught up. It continues in the background until every member has confirmed.
 *
 * Why through the log: all initial members must write the same first snapshot, whatever their
 * release.
 *
 * @returns A promise that lets a new cluster's first clients find the level raised. It resolves
 * after one election timeout at most, and at once for an existing cluster.
 */
export function reachStartingLevel(
  member: Pick<Backend, "linearize" | "reachLevel">,
  { options, machine, raft, timing, hasBootstrapped }: OpenedParts,
  loop: Loop,
): Promise<void> {
  if (options.raisesLevel !== true) return Promise.resolve();
  const { levels } = loop;
  const pin = options.featureLevel ?? 0;
  // An initial member may start for the first time long after its cluster.
  const isNew = hasBootstrapped && machine.store.revision === EMPTY_REVISION;

  /** Repeats an attempt until it returns true. Rejects once the member has stopped. */
  const repeat = async (attempt: () => Promise<boolean>): Promise<void> => {
    while (!await attempt().catch(falseIfRetryable)) await loop.wait(RETRY_MS);
  };
  const reachCommon = async (levelMin: number): Promise<boolean> => {
    const level = unpagedLevel(await levels.commonLevel());
    if (level < levelMin) return false;
    await member.reachLevel(level);
    return true;
  };
  const reachAutomatic = async (): Promise<boolean> => {
    if (raft.isLeader && machine.level < levels.automaticLevel) {
      // A new leader can propose only once it has applied an entry of its own term.
      await member.linearize();
      await levels.raiseAutomatically();
    }
    return machine.level >= levels.automaticLevel;
  };

  const fail = (error: unknown) => loop.fail(error);
  const founded = isNew ? repeat(() => reachCommon(LEVEL_FIRST)).catch(fail) : Promise.resolve();
  founded.then(async () => {
    await repeat(reachAutomatic);
    if (machine.level < pin) await repeat(() => reachCommon(pin));
  }).catch(fail);
  return isNew ? Promise.race([founded, loop.wait(timing.electionTimeoutMs)]) : founded;
}

function falseIfRetryable(error: unknown): false {
  if (error instanceof MemberError) return false;
  throw error;
}
