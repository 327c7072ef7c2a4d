import type { Host } from "../../backend/backend.ts";
import { NO_MEMBER } from "../../base/ids.ts";
import { delayOf, NO_DELAY, OUTAGE_DELAY_MS } from "../../base/delay.ts";
import type { ClientTransport } from "../../client/transport/transport.ts";
import type { Replicator } from "./replicator.ts";

/**
 * The identity that an open read replica reports: that of the member it last replicated from.
 * @param upstream The replica's connection, if it is to report its delay.
 */
export function hostOf(replicator: Replicator, upstream?: ClientTransport): Host {
  const { clock, slices } = replicator;
  let clusterId = 0n;
  let memberId = NO_MEMBER;
  const refresh = () => {
    // Keep the last identity while there is no copy.
    if (replicator.copy !== null) ({ clusterId, memberId } = replicator.copy.header);
  };
  refresh();
  return {
    get clusterId() {
      refresh();
      return clusterId;
    },
    get memberId() {
      refresh();
      return memberId;
    },
    get delay() {
      if (upstream === undefined) return undefined;
      if (!replicator.isCurrent) return delayOf(OUTAGE_DELAY_MS, 0);
      return upstream.followDelay?.() ?? NO_DELAY;
    },
    leader: NO_MEMBER,
    isReady: true,
    ready: Promise.resolve(true),
    clock,
    slices,
  };
}
