import type { KvorumClient } from "../../client/client.ts";
import { KvorumError } from "../../client/errors.ts";
import { aborted } from "../../client/recipes/wait.ts";
import { type ConnectionState, LOGIN_EVENT } from "../../client/transport/connection_status.ts";
import { type LiveStore, TaskStore } from "./live_store.ts";
import { UPSTREAM_EVENT, upstreamStateOf } from "../../client/upstream.ts";

/**
 * Returns a store of a client's connection to its cluster. For a browser replica, that is the
 * worker's connection. While it is `lost`, `error` has the cause. A failover counts as `connected`
 * until every endpoint has failed.
 *
 * @example Show an offline indicator
 * ```ts
 * import { connectionStore } from "@kvorum/kvorum/stores";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const connection = connectionStore(cluster.client);
 * const unsubscribe = connection.subscribe(() => console.log(connection.getSnapshot().value));
 * await cluster.client.put("greeting", "hello");
 * unsubscribe();
 * ```
 */
export function connectionStore(client: KvorumClient): LiveStore<ConnectionState> {
  const { clock, status } = client;
  return new TaskStore<ConnectionState>(clock, "connecting", (set, signal) => {
    let reported: ConnectionState = "connecting";
    let reportedRejection: Error | undefined;
    const report = () => {
      const value = stateOf(client);
      const { rejection } = status;
      if (value === reported && rejection === reportedRejection) return;
      [reported, reportedRejection] = [value, rejection];
      const error = value === "lost"
        ? rejection ?? new KvorumError("UNAVAILABLE", status.reason)
        : status.failure;
      set({ value, isLoading: value === "connecting", error });
    };
    for (const type of ["connected", "lost", "closed", UPSTREAM_EVENT, LOGIN_EVENT]) {
      status.addEventListener(type, report, { signal });
    }
    report();
    return aborted(signal);
  });
}

function stateOf({ status, transport }: KvorumClient): ConnectionState {
  if (status.state === "closed") return "closed";
  // An in-process transport has no connection to lose, so it reports no status.
  if (transport.status === undefined) return "connected";
  const isFailover = status.state === "connecting" && status.address !== "";
  return upstreamStateOf(status) ?? (isFailover ? "connected" : status.state);
}
