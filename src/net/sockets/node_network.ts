import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { devNull } from "node:os";
import { dialError } from "./dial_addresses.ts";
import { NodeSocket } from "./node_socket.ts";
import { BACKLOG, type Network, type SocketAddress } from "./socket.ts";
import { lookupOption } from "./system_lookups.ts";

/**
 * A client may close its side and still wait for the response, so the owner of a socket closes it.
 */
export const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true } as const;

/** The sockets of Node.js and Bun. */
export const NODE_NETWORK: Network = {
  async listen(address, { onConnection, onFailure }) {
    const server = createServer(SOCKET_OPTIONS, (socket) => onConnection(new NodeSocket(socket)));
    await bind(server, address);
    server.on("error", onFailure);
    return {
      close() {
        // The port is free at once. The callback would wait for the last connection.
        server.close();
        return Promise.resolve();
      },
    };
  },

  async connect(address, signal) {
    signal?.throwIfAborted();
    const lookup = "path" in address ? {} : lookupOption(address.hostname, signal);
    const socket = connect({ ...nodeAddress(address), ...SOCKET_OPTIONS, ...lookup });
    const connection = once(socket, "connect", signal && { signal });
    try {
      await connection;
      return new NodeSocket(socket);
    } catch (error) {
      socket.destroy();
      signal?.throwIfAborted();
      throw dialError(error);
    }
  },

  reserveDescriptor() {
    const descriptor = openSync(devNull, "r");
    return { [Symbol.dispose]: () => closeSync(descriptor) };
  },
};

/** Starts a server. A Unix socket's file exists as soon as this returns its promise. */
export async function bind(server: Server, address: SocketAddress): Promise<void> {
  const listening = once(server, "listening");
  // Without `exclusive`, a worker of `node:cluster` would share the port with its siblings.
  server.listen({ ...nodeAddress(address), backlog: BACKLOG, exclusive: true });
  await listening;
}

function nodeAddress(address: SocketAddress): { path: string } | { host: string; port: number } {
  if (!("path" in address)) return { host: address.hostname, port: address.port };
  // Node.js would take a bare number for a port.
  return { path: /^\d+$/.test(address.path) ? `./${address.path}` : address.path };
}
