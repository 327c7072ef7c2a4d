import type { Clock } from "../../../base/clock.ts";
import type { Channel } from "../../../net/channel/channel.ts";
import { webSocketUrl } from "../../../net/channel/web_socket_channel.ts";
import { PEER_PATH } from "../../../net/peer/hello.ts";
import type { TransportEvent } from "../../../net/peer/transport_event.ts";
import { LOOKUPS } from "../../../net/sockets/system_lookups.ts";
import { type Connect, SocketChannel } from "../../../net/websocket/socket_channel.ts";
import { unixPath } from "../../flags/listen_url.ts";
import { NETWORK } from "../../../net/sockets/network.ts";
import { NodeSocket } from "../../../net/sockets/node_socket.ts";
import type { TlsFiles } from "../../../net/tls/settings.ts";
import { connectTls, type TlsClientOptions } from "../../../net/tls/connect_tls.ts";
import { readClientSecrets } from "../../../net/tls/tls_files.ts";

/**
 * The TLS options for dialling a peer. The files are read on each call, so that replaced
 * certificates apply to the next connection.
 *
 * @throws {CommandError} if a file is unusable
 */
export function peerTlsOptions(files: TlsFiles | null): TlsClientOptions {
  if (files === null) return { verify: "host-or-common-name" };
  const verify = files.isSelfSigned ? "nothing" : "host-or-common-name";
  const { versions, rules, cipherSuites } = files;
  return { ...readClientSecrets(files), ...versions, rules, cipherSuites, verify };
}

/**
 * Opens a channel to a peer.
 * @throws {TypeError} for an invalid URL
 */
export function dialPeer(
  peerUrl: string,
  tls: TlsFiles | null,
  clock: Clock,
  credential = "",
): Channel {
  const path = unixPath(peerUrl);
  const url = path === null ? webSocketUrl(peerUrl, PEER_PATH) : `ws://localhost${PEER_PATH}`;
  const connect = path === null ? peerConnector(tls) : () => NETWORK.connect({ path });
  return SocketChannel.dial(url, connect, clock, undefined, credential);
}

/** Adds to a failed dial that the peer's host name does not resolve, which a timeout would hide. */
export function withLookupCause(event: TransportEvent): TransportEvent {
  if (event.type !== "dialFailed") return event;
  const hostname = URL.parse(event.url)?.hostname ?? "";
  if (!LOOKUPS.isSlow(hostname)) return event;
  return { ...event, reason: `the lookup of ${hostname} is not responding (${event.reason})` };
}

/** Opens connections to peers: with TLS for `wss`, and without for `ws`. */
export function peerConnector(files: TlsFiles | null): Connect {
  return async (url, signal) => {
    if (url.protocol === "wss:") {
      return new NodeSocket(await connectTls(url, peerTlsOptions(files), signal));
    }
    const hostname = url.hostname.replace(/^\[|\]$/g, "");
    return await NETWORK.connect({ hostname, port: Number(url.port) || 80 }, signal);
  };
}
