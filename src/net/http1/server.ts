/**
 * An HTTP/1.1 server on accepted sockets. `Http1Server` tracks the connections, `Http1Connection`
 * reads their requests, and `Exchange` serves each through a fetch handler.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { PortHandler } from "./port_handler.ts";
import type { Clock, Stoppable } from "../../base/clock.ts";
import type { Socket } from "../sockets/socket.ts";
import { Http1Connection, type Http1Options } from "./connection.ts";
import type { UpgradedSocket } from "./upgraded_socket.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { waitAtMost } from "../../platform/wait.ts";

/** The interval between checks for stalled clients. */
const CHECK_MS = 1_000;
/** Idle connections that are closed at once when the connection limit is reached. */
const EVICTED_AT_ONCE = 64;
/**
 * At shutdown, how long idle connections get to send a last request and receive `connection:
 * close`.
 */
const DRAIN_NOTICE_MS = 100;

/**
 * Serves HTTP/1.1 on connections that the caller has accepted and identified.
 *
 * Why not Deno's server: it cannot take an accepted socket, merges small writes so that messages
 * share a chunk, and stops entirely when it runs out of file descriptors.
 */
export class Http1Server {
  readonly #options: Http1Options;
  readonly #connections = new Set<Http1Connection>();
  /** The connections that have become WebSockets. */
  readonly #upgraded = new Set<UpgradedSocket>();
  #check: Stoppable | null = null;

  /** @param onError By default the console, which a server redirects to its log. */
  constructor(
    handler: PortHandler,
    clock: Clock,
    // deno-lint-ignore no-console -- failures must be visible without a handler
    onError: (error: unknown) => void = console.error,
  ) {
    this.#options = { handler, clock, onError };
  }

  /**
   * Serves a connection until it closes.
   *
   * @param first The bytes that were already read from it.
   * @param handler Replaces the server's handler for this connection.
   */
  async take(
    socket: Socket,
    first: Uint8Array,
    handler: PortHandler = this.#options.handler,
  ): Promise<void> {
    const { clock } = this.#options;
    const connection = new Http1Connection(socket, first, { ...this.#options, handler });
    this.#connections.add(connection);
    this.#check ??= clock.every(CHECK_MS, () => {
      for (const each of this.#connections) each.check(clock.nowMs());
    });
    connection.serve();
    const upgraded = await connection.closed;
    this.#connections.delete(connection);
    if (this.#connections.size === 0) {
      this.#check?.stop();
      this.#check = null;
    }
    // Not awaited, because this function's variables would then stay in memory.
    if (upgraded !== null) return this.#track(upgraded);
  }

  async #track(socket: UpgradedSocket): Promise<void> {
    this.#upgraded.add(socket);
    await socket.closed;
    this.#upgraded.delete(socket);
  }

  /** Closes the connections that have been idle longest, and returns whether there were any. */
  closeIdle(): boolean {
    const idle = [...this.#connections].filter(({ isIdle }) => isIdle)
      .sort((a, b) => a.quietSinceMs - b.quietSinceMs);
    for (const connection of idle.slice(0, EVICTED_AT_ONCE)) connection.close();
    return idle.length > 0;
  }

  /**
   * Gives requests in progress `graceMs` to finish, then closes their connections without waiting
   * for their handlers.
   */
  async shutdown(graceMs: number): Promise<void> {
    const connections = [...this.#connections];
    for (const connection of connections) connection.leave();
    if (connections.length > 0) {
      await sleep(DRAIN_NOTICE_MS);
    }
    for (const connection of connections) if (connection.isIdle) connection.close();
    const closed = [...connections, ...this.#upgraded].map(async ({ closed }) => {
      const upgraded = await closed;
      if (upgraded) await upgraded.closed;
    });
    await waitAtMost(PLATFORM_CLOCK, graceMs, Promise.all(closed));
    for (const connection of [...connections, ...this.#upgraded]) connection.close();
  }
}
