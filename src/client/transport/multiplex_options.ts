import type { ConnectionOptions } from "./connection.ts";
import type { Endpoints } from "./endpoints.ts";
import type { LeaderSearch } from "./leader_search.ts";
import type { TokenSource } from "./token_source.ts";

/** Options of a `MultiplexTransport`. */
export interface MultiplexTransportOptions extends ConnectionOptions {
  readonly endpoints: Endpoints;
  /** The class that searches for the leader, or null if any member will do. */
  readonly leaderSearch: typeof LeaderSearch | null;
  /** The credentials with which each connection logs in, or null. */
  readonly login: TokenSource | null;
  /** See `ConnectionStatus.servedBy`. */
  readonly storeId?: string | undefined;
}
