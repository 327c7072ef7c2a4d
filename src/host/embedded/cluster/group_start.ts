import { FetchConnections } from "../../../platform/fetch_connections.ts";
import { PeerGroup } from "../../membership/peers/peer_group.ts";
import type { GroupSettings, Wording } from "../../membership/peers/settings.ts";
import { proxyVariable } from "./http_proxy.ts";
import type { PeerSettings } from "./peers.ts";
import type { StartMode } from "./start_mode.ts";

const WORDING: Wording = {
  peers: "the option peers",
  peerUrls: "peerUrls",
  peerSecret: "peerSecret",
  clusterToken: "clusterToken",
  clusterId: "the option clusterId",
  force: "call forceNewCluster for the one with the newest readLastEntry",
};

/**
 * Returns the startup steps of a member that has the option `peers`.
 *
 * @param closing Aborts when the program closes the member.
 */
export function groupStart(
  settings:
    & PeerSettings
    & Pick<GroupSettings, "peers" | "peerUrls" | "clusterToken" | "clusterId" | "objectToNewStore">,
  closing: AbortSignal,
): StartMode {
  const connections = new FetchConnections(settings.clock);
  closing.addEventListener("abort", () => connections.close());
  const post = (url: string, request: RequestInit) => postOver(connections, url, request);
  const group = new PeerGroup({ ...settings, wording: WORDING, post, proxyVariable }, closing);
  const waiting = Promise.withResolvers<void>();
  return {
    hooks: {
      bootstrap(storage) {
        waiting.resolve();
        return group.bootstrap(storage);
      },
      checkBootstrap: (identity) => group.checkBootstrap(identity, waiting.resolve),
    },
    waitsForPeers: waiting.promise,
    attach: ({ context }) => group.checkStorage(context.identity, context.roster),
    start(member, { mesh, context }) {
      context.run(() =>
        member.closed.then(() => {
          group.stop();
          connections.close();
        })
      );
      return group.start(member, mesh);
    },
    respond: (request, isPeer) => isPeer && request.method === "POST" ? group.serve(request) : null,
  };
}

async function postOver(
  connections: FetchConnections,
  url: string,
  request: RequestInit,
): Promise<{ status: number; text: string }> {
  // Peers connect by WebSocket, which follows no redirects, so this request must not follow any
  // either.
  const response = await connections.fetch(
    url,
    (route) => fetch(url, { ...request, ...route, method: "POST", redirect: "manual" }),
  );
  return { status: response.status, text: await response.text() };
}
