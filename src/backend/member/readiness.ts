import { countToSkip } from "../../core/mvcc/skipped_revisions.ts";
import { CommandKind, encodeNumberBody } from "../../proto/command.ts";
import type { Backend } from "../backend.ts";
import { MemberError } from "../errors.ts";
import type { Loop } from "./loop.ts";
import { reachStartingLevel } from "./membership/starting_level.ts";
import type { OpenedParts } from "./open.ts";

/** Delay before a failed readiness read is retried. */
const RETRY_MS = 100;

/**
 * Waits until a started member may serve clients. It does not know how much of its log is
 * committed, and may have served all of it before the restart. So it waits until it has applied its
 * whole recovered log and the first commit index that it catches up with. If a new leader has
 * truncated that log, a linearizable read suffices instead. Ref: etcd server/etcdserver/server.go,
 * publishV3.
 *
 * A cluster whose members were restored together first skips the old cluster's revisions.
 *
 * The startup corruption check, if enabled, runs afterwards, when a quorum is known to be up. A
 * mismatch stops the member.
 * @returns false if the member stops first.
 */
export async function untilReady(
  member: Pick<Backend, "linearize" | "propose" | "reachLevel">,
  parts: OpenedParts,
  loop: Loop,
): Promise<boolean> {
  const { raft, barriers, machine, options } = parts;
  const { checksDataAtStart } = options;
  const recoveredIndex = raft.lastIndex;
  const applied = loop.caughtUp.then((commitIndex) => {
    loop.schedule();
    return barriers.reach(Math.max(commitIndex, recoveredIndex));
  });
  for (let isRetry = false;; isRetry = true) {
    try {
      if (isRetry) await loop.wait(RETRY_MS);
      await Promise.race([applied, member.linearize()]);
      while (machine.awaitsResume) {
        const { revision } = machine.store;
        const next = revision + countToSkip(revision, options.clock.wallMs());
        await member.propose(CommandKind.Resume, encodeNumberBody(next));
      }
      if (checksDataAtStart === true) await loop.maintenance.hashes.checkOwn();
      await reachStartingLevel(member, parts, loop);
      return true;
    } catch (error) {
      if (!(error instanceof MemberError)) throw error;
      if (error.reason === "corrupt") loop.fail(error);
      if (loop.failure !== null || error.reason === "stopped") return false;
    }
  }
}
