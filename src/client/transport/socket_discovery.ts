import type { Channel } from "../../net/channel/channel.ts";
import { HeldLeases } from "../../proto/multiplex/held_leases.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import type { MultiplexTransportOptions } from "./multiplex_options.ts";
import type { EndpointDiscovery } from "./transport.ts";

/** The discovery of a `MultiplexTransport`. It is apart, so that small pages need not bundle it. */
export function socketDiscovery(options: MultiplexTransportOptions): EndpointDiscovery {
  const { endpoints, endpoints: { choice } } = options;
  return {
    allowsPlainText: choice.configured.every(({ address }) => address.startsWith("http:")),
    clusterIdAt: (url, signal) => requestClusterId(endpoints.at(url).dial(), options, signal),
    setDiscovered(urls) {
      const known = new Map(choice.servers.map((server) => [server.address, server]));
      choice.onDiscovered(urls.map((url) => {
        const server = endpoints.at(url);
        if (!known.has(server.address)) known.set(server.address, server);
        return known.get(server.address) ?? server;
      }));
    },
  };
}

/** Opens a connection only to read its hello. Resolves with null if it ends without one. */
function requestClusterId(
  channel: Channel,
  options: ConnectionOptions,
  signal: AbortSignal,
): Promise<bigint | null> {
  return new Promise((resolve) => {
    const close = () => connection.close("it is not needed");
    signal.addEventListener("abort", close, { once: true });
    const connection = new Connection(channel, options, new HeldLeases(options.clock), {
      onReady({ clusterId }) {
        resolve(clusterId);
        close();
      },
      onItem() {},
      onPart() {},
      onFrameEnd() {},
      onLost: () => resolve(null),
    });
    if (signal.aborted) close();
  });
}
