/**
 * The server side of Kvorum's WebSocket protocol (`src/proto/multiplex/`). `ChannelServer` accepts
 * channels, and a `Connection` serves the calls and streams of each.
 */
import { ByteBudget } from "../../base/byte_budget.ts";
import type { Clock, Stoppable } from "../../base/clock.ts";
import { type Remote, UNKNOWN_REMOTE } from "../../base/remote.ts";
import { type Channel, channelPair } from "../../net/channel/channel.ts";
import { Login } from "../../proto/login.ts";
import * as ChannelCode from "../../proto/multiplex/channel_code.ts";
import type { ServerHello } from "../../proto/multiplex/hello.ts";
import { PROTOCOL_VERSION } from "../../proto/multiplex/numbers.ts";
import { useRequestDecoders } from "../../proto/request_decoders.ts";
import { useResponseEncoders } from "../../proto/response_encoders.ts";
import type { Host } from "../../backend/backend.ts";
import type { ServiceSet } from "../served_api.ts";
import { Connection, type ConnectionHost } from "./connection.ts";
import { DelayReports } from "./delay_reports.ts";
import { createEncoders } from "./frame_output.ts";
import { MULTIPLEX_LIMITS, type MultiplexLimits } from "./limits.ts";
import { multiplexMethods } from "./served_methods.ts";

/** How long a stopping server waits for a client's calls to complete. */
const DRAIN_MS = 500;
/** Each this many connections add a second to the interval of idle watchers' pings. */
const CONNECTIONS_PER_PING_SECOND = 250;
/** The limit of that interval, which delays their failover from a silent server. */
const PING_SECONDS_MAX = 10;

/**
 * Serves calls and streams over channels: WebSockets at `/kvorum/v1`, message ports, or in-process
 * pairs.
 */
export class ChannelServer implements Disposable {
  readonly #host: ConnectionHost;
  readonly #clock: Clock;
  readonly #connections = new Set<Connection>();
  #idleTimer: Stoppable | null = null;
  #drainTimer: Stoppable | null = null;
  #isClosed = false;

  constructor(services: Omit<ServiceSet, "close">, overrides: Partial<MultiplexLimits> = {}) {
    useRequestDecoders();
    useResponseEncoders();
    const { host, served, logins, onInternalError } = services;
    const limits = { ...MULTIPLEX_LIMITS, ...overrides };
    this.#clock = host.clock;
    this.#host = {
      methods: multiplexMethods(served),
      limits,
      slices: host.slices,
      encoders: createEncoders(host.clock),
      clock: host.clock,
      logins,
      unread: new ByteBudget(limits.unreadBytesMax),
      untilReady: () => host.isReady ? null : host.ready,
      hello: () => helloOf(host, limits),
      pingIntervalMs: () => pingIntervalMsOf(this.#connections.size),
      delays: new DelayReports(host),
      onInternalError,
      onClose: (connection) => this.#forget(connection),
    };
  }

  /** Why a new connection would be rejected, or null if it would be accepted. */
  get rejection(): string | null {
    if (this.#isClosed) return "the server is shutting down";
    const { connectionsMax } = this.#host.limits;
    if (this.#connections.size < connectionsMax) return null;
    return `the limit of ${connectionsMax} WebSocket connections per server is reached`;
  }

  /** The number of open connections. */
  get connectionCount(): number {
    return this.#connections.size;
  }

  /**
   * Opens an in-process connection and returns the client's end. By default it has full access,
   * since the process holds the data anyway, until it logs in as a user.
   */
  connect(caller: number = Login.Internal): Channel {
    const [ours, theirs] = channelPair();
    this.attach(ours, caller);
    return theirs;
  }

  /** Serves a channel. Call it in the turn that created the channel. */
  attach(
    channel: Channel,
    caller: number = Login.Anonymous,
    remote: Remote = UNKNOWN_REMOTE,
  ): Connection {
    const { rejection } = this;
    const connection = new Connection(this.#host, channel, caller, remote);
    this.#connections.add(connection);
    const { silenceCheckMs } = this.#host.limits;
    if (silenceCheckMs < Infinity) {
      this.#idleTimer ??= this.#clock.every(silenceCheckMs, () => this.#checkIdle());
    }
    connection.start();
    if (rejection !== null) connection.close(ChannelCode.Unavailable, rejection);
    return connection;
  }

  /**
   * Graceful shutdown: rejects new connections, and closes each one when it has no pending calls. A
   * client that never pauses is closed after `DRAIN_MS`, and retries its pending calls.
   */
  leave(): void {
    this.#isClosed = true;
    for (const connection of [...this.#connections]) connection.leave();
    if (this.#connections.size > 0) {
      this.#drainTimer ??= this.#clock.every(DRAIN_MS, () => this.close());
    }
  }

  /** Closes all connections and rejects new ones. */
  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  /** Closes all current connections. Clients may connect again. */
  disconnect(): void {
    for (const connection of [...this.#connections]) {
      connection.close(ChannelCode.Unavailable, "the server is shutting down");
    }
  }

  /** The same as {@linkcode ChannelServer.close}, for `using`. */
  [Symbol.dispose](): void {
    this.close();
  }

  #checkIdle(): void {
    const nowMs = this.#clock.nowMs();
    for (const connection of [...this.#connections]) connection.checkIdle(nowMs);
  }

  #forget(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    this.#idleTimer?.stop();
    this.#idleTimer = null;
    this.#drainTimer?.stop();
    this.#drainTimer = null;
  }
}

function pingIntervalMsOf(connectionCount: number): number {
  const seconds = Math.floor(connectionCount / CONNECTIONS_PER_PING_SECOND);
  return seconds > 1 ? 1_000 * Math.min(seconds, PING_SECONDS_MAX) : 0;
}

function helloOf(host: Host, limits: MultiplexLimits): ServerHello {
  const { clusterId, memberId, leader } = host;
  const { frameBytesMax, callsMax, callBytesMax, streamsMax, idleMs } = limits;
  return {
    version: PROTOCOL_VERSION,
    clusterId,
    memberId,
    isLeader: leader === memberId,
    frameBytesMax,
    callsMax,
    callBytesMax,
    streamsMax,
    idleMs,
    // Reports need a timer, which a server without checks of silence must not hold.
    delay: limits.silenceCheckMs < Infinity ? host.delay : undefined,
  };
}
