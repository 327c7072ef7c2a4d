/** What an embedded member tells its operator: each problem's cause, and the options that fix it. */
import { formatId, type MemberId } from "../../../base/ids.ts";
import { CloseCode, type RefusalCode } from "../../../net/peer/close_code.ts";
import type { Conflict } from "../../membership/first_start.ts";

const REJOIN = "delete its storage and open it with the option join";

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

function replacement(id: MemberId): string {
  return `call memberRemove(client, 0x${formatId(id)}n) on the cluster, then ${REJOIN}`;
}

/**
 * The cause and fix of a refused connection. The protocol's own reasons name the flags of the server.
 * @param refusedId The member that was refused.
 */
export function explainRefusal(code: RefusalCode, refusedId: MemberId): string {
  switch (code) {
    case CloseCode.WrongVersion:
      return "their protocol versions differ. Run the same release on both";
    case CloseCode.WrongCluster:
      return "they belong to different clusters. Initial members need the same members and " +
        `clusterToken. To add a member to a cluster, ${REJOIN}`;
    case CloseCode.WrongMember:
      return "the dialled address belongs to another member. Check name and peerUrls on both";
    case CloseCode.UnknownMember:
      return `the refused one is not in the other's member list. To add it, ${REJOIN}`;
    case CloseCode.RemovedMember:
      return `the refused one was removed from the cluster. To add it again, ${REJOIN}`;
    case CloseCode.WrongStorage:
      return `the refused one has lost its data. To replace it, ${replacement(refusedId)}`;
    case CloseCode.NotDialledYet:
      return "the refused one is new, and cannot be reached at its peerUrls. Serve member.fetch " +
        `there. If it began to join with a wrong URL, ${replacement(refusedId)}`;
  }
}
