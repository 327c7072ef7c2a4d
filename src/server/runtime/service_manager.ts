import { execFile } from "node:child_process";
import process from "node:process";
import { promisify } from "node:util";
import { RUNTIME } from "./runtime.ts";

/** The variable that holds the address of systemd's notification socket. */
export const NOTIFY_SOCKET = "NOTIFY_SOCKET";
const NOTIFY_TIMEOUT_MS = 10_000;

/**
 * Tells the service manager that the server is ready. Ref: sd_notify(3).
 *
 * @param address A path, or `@` followed by the name of an abstract socket.
 */
export function notifyReady(address: string): Promise<void> {
  return RUNTIME === "deno" ? sendDatagram(address) : runSystemdNotify(address);
}

/**
 * Why an abstract sender: Deno can only send from a bound socket, and a socket file would need a
 * writable directory whose path fits in 107 bytes.
 */
async function sendDatagram(address: string): Promise<void> {
  const transport = "unixpacket";
  const socket = Deno.listenDatagram({ transport, path: `\0kvorum-${crypto.randomUUID()}` });
  try {
    const path = address.replace(/^@/, "\0");
    await socket.send(new TextEncoder().encode("READY=1"), { transport, path });
  } finally {
    socket.close();
  }
}

/** Node.js and Bun have no Unix datagram sockets. The unit must set `NotifyAccess=all`. */
async function runSystemdNotify(address: string): Promise<void> {
  const env = { ...process.env, [NOTIFY_SOCKET]: address };
  try {
    await promisify(execFile)("systemd-notify", ["--ready"], { env, timeout: NOTIFY_TIMEOUT_MS });
  } catch (cause) {
    if (Object(cause).code !== "ENOENT") throw cause;
    throw new Error("systemd-notify is not on PATH; Node.js and Bun need it", { cause });
  }
}
