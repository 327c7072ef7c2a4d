import { backoffMs } from "../../base/backoff.ts";
import type { Prng } from "../../base/prng.ts";
import { type Channel, channelPair } from "../../net/channel/channel.ts";
import * as ChannelCode from "../../proto/multiplex/channel_code.ts";
import { WebSocketChannel, webSocketUrl } from "../../net/channel/web_socket_channel.ts";
import { MULTIPLEX_PATH } from "../../proto/multiplex/numbers.ts";
import { openReleasable } from "../../platform/node_web_sockets.ts";
import { absoluteEndpoint, lacksPage } from "./absolute_endpoint.ts";
import { type ConnectionStatus, describeFailure } from "./connection_status.ts";
import { keepsAbandonedHandshakes, probedDial } from "./probed_dial.ts";
import { ServerChoice } from "./server_choice.ts";
import { FAILOVER_INTERVAL_MS, REDIAL } from "../limits.ts";

/** A server's URL, or a function that dials a server in this process or in a worker. */
export type Endpoint = string | (() => Channel);

/**
 * The WebSocket URL of an endpoint.
 * @throws {TypeError} if the endpoint is not a valid address
 */
export function endpointUrl(endpoint: string | URL): string {
  return webSocketUrl(absoluteEndpoint(endpoint), MULTIPLEX_PATH);
}

/** One endpoint. */
export interface Server {
  /** Its name in messages: the URL's origin, which omits secrets, or its position in the list. */
  readonly address: string;
  /** Whether it is a URL, behind which there may be several servers. */
  readonly isUrl: boolean;
  readonly dial: () => Channel;
}

/** The servers of a client that dials. It drives their choice, and reports to the status. */
export class Endpoints {
  /** Receives the outcome of each attempt. */
  status: ConnectionStatus;
  readonly choice: ServerChoice<Server>;
  readonly #webSocket: ((url: string) => WebSocket) | undefined;
  readonly prng: Prng;

  /**
   * @param webSocket Creates WebSockets instead of the platform's constructor.
   * @throws {TypeError} if the list is empty, a URL is invalid, or the runtime has no WebSocket
   */
  constructor(
    endpoints: readonly (Endpoint | URL)[],
    prng: Prng,
    status: ConnectionStatus,
    webSocket?: (url: string) => WebSocket,
  ) {
    if (endpoints.length === 0) {
      throw new TypeError("Cannot connect: the list of endpoints is empty");
    }
    this.status = status;
    const servers = endpoints.map((endpoint, i) =>
      typeof endpoint === "function"
        ? { address: `endpoint ${i + 1}`, isUrl: false, dial: endpoint }
        : lacksPage(endpoint)
        ? { address: `endpoint ${i + 1}`, isUrl: false, dial: refusePath }
        : serverAt(endpointUrl(endpoint), status, webSocket)
    );
    this.#webSocket = webSocket;
    this.prng = prng;
    // A random start spreads clients over the servers.
    this.choice = new ServerChoice(servers, prng.between(0, servers.length));
  }

  /** The number of endpoints. */
  get count(): number {
    return this.choice.servers.length;
  }

  /** Returns a server that is not among the endpoints. */
  at(url: string): Server {
    return serverAt(endpointUrl(url), this.status, this.#webSocket);
  }

  /** Records that the connection is established. */
  succeeded(): void {
    this.status.connected(this.choice.server.address);
  }

  /** Makes an endpoint the current one, even if the membership has dropped it meanwhile. */
  moveTo(server: Server): void {
    this.choice.onChosen(server);
    this.status.disconnected(false);
  }

  /** Records a temporary error from a server. */
  rejected(reason: string, { address }: Server = this.choice.server): void {
    this.status.recordProblem(address, describeFailure(reason));
  }

  /**
   * Records that the client has closed a connection to log in again, which is no fault of the
   * server.
   * @returns the delay before the next dial
   */
  expired(reason: string): number {
    // Tokens that expire at once must not cause a loop without a backoff.
    if (this.status.connectedMs < FAILOVER_INTERVAL_MS) return this.failed(reason);
    this.moveTo(this.choice.server);
    return 0;
  }

  /**
   * Records a failed or lost connection, and moves to the next endpoint.
   * @returns the delay before dialling it, which is zero until all have been tried
   */
  failed(reason: string): number {
    this.rejected(reason);
    this.choice.onFailure(this.choice.server, this.status.connectedMs);
    const rounds = this.choice.failedRounds;
    this.status.disconnected(rounds > 0);
    return rounds === 0 ? 0 : backoffMs(REDIAL, rounds, this.prng);
  }
}

/**
 * Server-side rendering runs a page's `connect("/kv")` too, and makes no call. So the calls fail,
 * and `connect` does not.
 */
function refusePath(): Channel {
  const [channel, other] = channelPair();
  other.close(ChannelCode.Forbidden, "a path works only in a page; pass a full URL");
  return channel;
}

function serverAt(
  url: string,
  status: ConnectionStatus,
  webSocket?: (url: string) => WebSocket,
): Server {
  if (webSocket === undefined && typeof WebSocket === "undefined") {
    throw new TypeError(
      "Cannot connect: this runtime has no WebSocket; Kvorum requires Node.js 26 or later, Deno, Bun or a browser",
    );
  }
  const httpUrl = url.replace(/^ws/, "http");
  const address = new URL(httpUrl).origin;
  const dial = () => {
    // The program may still use a socket that it has made, so that one is never released.
    const custom = webSocket?.(url);
    const { socket, release } = custom ? { socket: custom, release() {} } : openReleasable(url);
    // The platform's WebSocket barely explains a failure to open, so the URL is probed. A custom
    // one reports its own error, and a probe would lack its TLS settings.
    socket.addEventListener("error", (event) => {
      if (status.state !== "connected") status.diagnose(address, webSocket ? event : httpUrl);
    }, { once: true });
    return new WebSocketChannel(socket, release);
  };
  const isProbed = webSocket === undefined && keepsAbandonedHandshakes();
  return { address, isUrl: true, dial: isProbed ? probedDial(httpUrl, dial) : dial };
}
