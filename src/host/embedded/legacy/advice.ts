import type { MemberId } from "../../../base/ids.ts";
import type { Conflict } from "../../membership/legacy/first_start.ts";
import { REJOIN, replacement } from "../cluster/advice.ts";

/** Why a member stops although its own storage is intact. */
export type StopReason =
  | Conflict
  /** It is the only initial member, but members of an existing cluster connect to its address. */
  | "expected"
  /** A peer that may have the cluster's data rejects its secret. */
  | "wrong secret";

/** The error of a member that must not start, or continue, a cluster of its own. */
export function stopError(reason: StopReason, ownId: MemberId, peer: string): Error {
  switch (reason) {
    case "lost data":
      return new Error(
        `This member has lost its data: ${peer} knows it with other storage. Check the option ` +
          `storage. If the data is lost, ${replacement(ownId)}. If a majority has lost its data, ` +
          "call forceNewCluster with a surviving member's storage instead of memberRemove",
      );
    case "removed":
      return new Error(`This member was removed from the cluster of ${peer}: ${REJOIN}`);
    case "other cluster":
      return new Error(
        `This member cannot form a cluster with ${peer}, which runs in another one. Initial members need ` +
          "the same members and clusterToken, and a longer list does not grow a cluster. Choose the cluster " +
          `whose data to keep. For each member of the other, ${REJOIN}`,
      );
    case "not restored":
      return new Error(
        `This member is empty, but ${peer} was restored from a backup. Delete this member's storage, ` +
          "and call restoreMember with the same backup",
      );
    case "expected":
      return new Error(
        `This member cannot start a new cluster: ${peer} of an existing one expects a member at its ` +
          "address. Check the option storage. If the data is lost, remove the member with " +
          `memberRemove, then ${REJOIN}. For a new cluster, stop the old members first`,
      );
    case "wrong secret":
      return new Error(
        `This member cannot start a cluster: ${peer} rejects its secret. Give every member the same ` +
          "peerSecret",
      );
  }
}
