import { NO_MEMBER } from "../../../base/ids.ts";
import { pause } from "../../../platform/wait.ts";
import type { RunningContext } from "./context.ts";
import { surveyCluster } from "./locate.ts";
import type { Profile } from "./messages.ts";

/** How often a new voter checks whether its peers have applied its promotion. */
const CHECK_MS = 100;
/** How long a new voter waits for all of its peers. After that, a majority is enough. */
const WAIT_FOR_ALL_MS = 5_000;

/**
 * Waits until the peers that follow the leader have applied this member's promotion. A rolling
 * deployment may erase the leader next, and a peer that still sees this member as a learner would
 * not request its vote. The wait decides only when the member reports that it is ready.
 */
export async function untilCounted(context: RunningContext): Promise<void> {
  const { member, clock, signal, report } = context;
  const { members: table } = member.machine;
  const lags = ({ clusterId, leader, members, self }: Profile): boolean =>
    clusterId === member.clusterId && leader !== NO_MEMBER && !self.isLearner &&
    !members.some(({ id, isLearner }) => id === member.memberId && !isLearner);
  let promotedAtMs: number | null = null;
  for (; !signal.aborted; await pause(clock, CHECK_MS, signal)) {
    const { profiles } = await surveyCluster(context);
    if (table.get(member.memberId)?.isLearner !== false) continue;
    const lagging = new Set([...profiles.values()].filter(lags).map(({ self }) => self.name));
    if (lagging.size === 0) return;
    promotedAtMs ??= clock.nowMs();
    if (clock.nowMs() - promotedAtMs < WAIT_FOR_ALL_MS) continue;
    for (const name of lagging) {
      report(
        `Member ${JSON.stringify(name)} has not applied this member's promotion within ` +
          `${WAIT_FOR_ALL_MS} ms. Check its disk before you stop another member`,
      );
    }
    const voters = table.list().filter(({ isLearner }) => !isLearner);
    if (2 * lagging.size < voters.length) return;
  }
}
