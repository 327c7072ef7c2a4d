import { sleep } from "../../base/sleep.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { dialAddresses } from "./dial_addresses.ts";
import { BACKLOG, type Listener, type ListenerHandlers, type Network } from "./socket.ts";
import { LOOKUPS, usesLookups } from "./system_lookups.ts";

/** The pause after a failed accept, as when no file descriptor is free. */
const ACCEPT_PAUSE_MS = 100;
/** The errors of a connection that its client has reset before the accept. */
const RESET_ERRORS: readonly string[] = ["NotConnected", "ConnectionReset", "ConnectionAborted"];

/** Deno's sockets. A `Deno.Conn` is a `Socket` as it is. */
export const DENO_NETWORK: Network = {
  // deno-lint-ignore require-await -- a failure to bind must be a rejection
  async listen(address, handlers) {
    const listener = "path" in address
      ? Deno.listen({ transport: "unix", path: address.path })
      : Deno.listen({ hostname: address.hostname, port: address.port, tcpBacklog: BACKLOG });
    return new AcceptLoop(listener, handlers);
  },

  async connect(address, signal) {
    if ("path" in address) return await Deno.connect({ transport: "unix", path: address.path });
    const { hostname, port } = address;
    const connect = async (hostname: string, signal?: AbortSignal) =>
      configured(await Deno.connect({ hostname, port, ...signal && { signal } }));
    if (!usesLookups(hostname)) return await connect(hostname, signal);
    const addresses = await LOOKUPS.currentOrLast(hostname, signal);
    return await dialAddresses(addresses, connect, PLATFORM_CLOCK, signal);
  },

  /** Why a socket: opening a file would need a read permission. */
  reserveDescriptor: () => Deno.listen({ hostname: "127.0.0.1", port: 0 }),
};

class AcceptLoop implements Listener {
  readonly #listener: Deno.TcpListener | Deno.UnixListener;
  readonly #finished: Promise<void>;
  #isClosed = false;

  constructor(listener: Deno.TcpListener | Deno.UnixListener, handlers: ListenerHandlers) {
    this.#listener = listener;
    this.#finished = this.#run(handlers);
  }

  async #run({ onConnection, onFailure }: ListenerHandlers): Promise<void> {
    while (!this.#isClosed) {
      try {
        onConnection(configured(await this.#listener.accept()));
      } catch (error) {
        if (this.#isClosed) return;
        if (RESET_ERRORS.includes((error as Error).name)) continue;
        onFailure(error as Error);
        await sleep(PLATFORM_CLOCK, ACCEPT_PAUSE_MS);
      }
    }
  }

  close(): Promise<void> {
    if (!this.#isClosed) this.#listener.close();
    this.#isClosed = true;
    return this.#finished;
  }
}

function configured(connection: Deno.TcpConn | Deno.UnixConn): Deno.Conn {
  if (!("setNoDelay" in connection)) return connection;
  try {
    connection.setNoDelay(true);
    // Deno cannot set the idle time, so the system's applies.
    connection.setKeepAlive(true);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  }
}
