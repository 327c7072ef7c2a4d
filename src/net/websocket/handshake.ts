/** The WebSocket opening handshake. Ref: RFC 6455 §4. */

import { createHash, randomBytes } from "node:crypto";
import { type Socket, writeAll } from "../sockets/socket.ts";
import type { SocketReader } from "../sockets/socket_reader.ts";
import { USER_AGENT } from "../../version.ts";

/** The constant in `Sec-WebSocket-Accept`. Ref: RFC 6455 §1.3. */
const GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/** Limits on the server's response head. */
const LINES_MAX = 64;
const LINE_LENGTH_MAX = 1_024;

/** Whether a request has all the headers of a WebSocket upgrade. */
export function isWebSocketUpgrade({ headers }: Pick<Request, "headers">): boolean {
  const lists = (name: string, option: string) =>
    (headers.get(name) ?? "").split(",").some((part) => part.trim().toLowerCase() === option);
  return lists("upgrade", "websocket") && lists("connection", "upgrade") &&
    headers.has("sec-websocket-key");
}

/**
 * The 101 response that accepts an upgrade.
 * @param protocol The subprotocol, or "" for none.
 */
export function upgradeResponse({ headers }: Pick<Request, "headers">, protocol: string): string {
  return "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: Upgrade\r\n" +
    `sec-websocket-accept: ${acceptFor(headers.get("sec-websocket-key") ?? "")}\r\n` +
    (protocol === "" ? "\r\n" : `sec-websocket-protocol: ${protocol}\r\n\r\n`);
}

function acceptFor(key: string): string {
  return createHash("sha1").update(key + GUID).digest("base64");
}

/**
 * Performs the client's side of the handshake.
 *
 * @throws {Error} with the server's status if it does not upgrade
 */
export async function clientHandshake(
  socket: Socket,
  reader: SocketReader,
  url: URL,
  protocol = "",
): Promise<void> {
  const key = randomBytes(16).toString("base64");
  const request = `GET ${url.pathname}${url.search} HTTP/1.1\r\nHost: ${url.host}\r\n` +
    `User-Agent: ${USER_AGENT}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n` +
    (protocol === "" ? "" : `Sec-WebSocket-Protocol: ${protocol}\r\n`) +
    `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${key}\r\n\r\n`;
  await writeAll(socket, new TextEncoder().encode(request));
  const status = await reader.takeLine(LINE_LENGTH_MAX);
  const [, refusal] = /^HTTP\/1\.1 403 (bad certificate.*)$/.exec(status) ?? [];
  if (refusal !== undefined) throw new Error(`remote error: tls: ${refusal}`);
  const accept = await readAccept(reader);
  if (!/^HTTP\/1\.1 101(?: |$)/.test(status)) {
    throw new Error(`WebSocket upgrade rejected: "${status}"`);
  }
  if (accept !== acceptFor(key)) throw new Error("invalid Sec-WebSocket-Accept header");
}

/** Reads the response headers, and returns `Sec-WebSocket-Accept`. */
async function readAccept(reader: SocketReader): Promise<string> {
  let accept = "";
  for (let i = 0; i < LINES_MAX; i++) {
    const line = await reader.takeLine(LINE_LENGTH_MAX);
    if (line === "") return accept;
    const [, value] = /^sec-websocket-accept:\s*(\S+)\s*$/i.exec(line) ?? [];
    accept = value ?? accept;
  }
  throw new Error(`the upgrade response has more than ${LINES_MAX} lines`);
}
