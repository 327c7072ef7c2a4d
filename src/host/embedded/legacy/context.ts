import type { ClusterContext } from "../cluster/context.ts";
import type { ListResponse } from "./list_request.ts";

/** The member's state, for the checks that keep it from starting a second cluster. */
export interface GuardContext extends ClusterContext {
  /** Whether the member's store has ever had a key. */
  hasWrites(): Promise<boolean>;
  /** Requests the member list of the peer at these URLs. */
  requestList(peerUrls: readonly string[]): Promise<ListResponse>;
}
