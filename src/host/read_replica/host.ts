import type { Host } from "../../backend/backend.ts";
import { NO_MEMBER } from "../../base/ids.ts";
import type { Replicator } from "./replicator.ts";

/** The identity that an open read replica reports: that of the member it last replicated from. */
export function hostOf(replicator: Replicator): Host {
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
    leader: NO_MEMBER,
    isReady: true,
    ready: Promise.resolve(true),
    clock,
    slices,
  };
}
