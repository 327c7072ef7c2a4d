/**
 * Runs the socket suite on this runtime's network, and prints each title. Takes a port and a path.
 */
import process from "node:process";
import { NETWORK } from "../../src/net/sockets/network.ts";
import { checkSockets, SOCKET_CHECKS } from "../net/sockets/network_suite.ts";

const [port, path] = process.argv.slice(2);
for (const title of Object.keys(SOCKET_CHECKS)) {
  process.stdout.write(`${title}\n`);
  await checkSockets(title, NETWORK, { hostname: "127.0.0.1", port: Number(port) });
  await checkSockets(title, NETWORK, { path });
}
