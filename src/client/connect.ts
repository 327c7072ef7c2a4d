import { KvorumClient } from "./client.ts";
import { leaveLeasesAtUnload, revokeLeftLeases } from "./left_leases.ts";
import type { Endpoint } from "./transport/endpoints.ts";
import { LeaderSearch } from "./transport/leader_search.ts";
import { type ConnectOptions, openTransport } from "./transport/open_transport.ts";

/**
 * Creates a client for a cluster. It returns immediately; the first call waits for the connection.
 *
 * @param endpoints The members' client URLs, or functions that dial a member in this process. The
 * client uses one at a time and fails over to the next.
 * @throws {TypeError} if the list is empty, a URL is invalid, or the runtime has no WebSocket
 *
 * @example Connect to a cluster of three
 * ```ts
 * import { connect } from "@kvorum/kvorum";
 *
 * await using client = connect(
 *   ["http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"],
 *   { deadlineMs: 5_000 },
 * );
 * ```
 */
export function connect(
  endpoints: Endpoint | URL | readonly (Endpoint | URL)[],
  options: ConnectOptions = {},
): KvorumClient {
  const { transport, ...settings } = openTransport(endpoints, options, LeaderSearch);
  const client = new KvorumClient(transport, settings);
  const urls = [endpoints].flat().filter((endpoint) => typeof endpoint !== "function").join();
  if (urls !== "") {
    leaveLeasesAtUnload(client, urls);
    revokeLeftLeases(client, urls);
  }
  return client;
}
