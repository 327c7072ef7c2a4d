/** Turns the arguments of an `upgrade` event back into the connection that the client has sent. */
import { Buffer } from "node:buffer";
import type { IncomingMessage } from "node:http";
import type { Socket as NetSocket } from "node:net";
import process from "node:process";
import { Duplex, PassThrough, Transform } from "node:stream";
import { NodeSocket } from "../../net/sockets/node_socket.ts";

const LAST_CHUNK = "0\r\n\r\n";

/** A connection, and the bytes that precede what it will deliver. */
export interface RestoredConnection {
  readonly socket: NodeSocket;
  readonly preread: Uint8Array;
}

/** The header fields of a request, in their order. */
export function headersOf({ rawHeaders }: IncomingMessage): [string, string][] {
  return rawHeaders.flatMap((name, i) => i % 2 === 0 ? [[name, rawHeaders[i + 1]]] : []);
}

/**
 * Restores a request that offers an upgrade, wherever the runtime has put its body.
 *
 * Node.js and Bun parse the body into the request, and may pass a stream in place of the socket if
 * more of it is to come. Deno parses only the part that has arrived with the header.
 */
export function restoreConnection(
  incoming: IncomingMessage,
  stream: Duplex,
  head: Uint8Array,
): RestoredConnection {
  const fields = headersOf(incoming).map(([name, value]) => `${name}: ${value}\r\n`).join("");
  const text = `${incoming.method} ${incoming.url} HTTP/${incoming.httpVersion}\r\n${fields}\r\n`;
  const header = Buffer.from(text, "latin1");
  const isChunked = incoming.headers["transfer-encoding"] !== undefined;
  const hasBody = isChunked || Number(incoming.headers["content-length"]) > 0;
  const isStillParsed = stream !== incoming.socket ||
    !incoming.complete && process.versions.deno === undefined;
  if (hasBody && isStillParsed) {
    const restored = Duplex.from({
      readable: input(incoming, stream, isChunked),
      writable: stream,
    });
    return { socket: new NodeSocket(incoming.socket, "", restored), preread: header };
  }
  const parsed = hasBody ? parsedPart(incoming, isChunked) : [];
  const preread = new Uint8Array(Buffer.concat([header, ...parsed, head]));
  return { socket: new NodeSocket(stream as NetSocket), preread };
}

/** The part of the body that is already in the request, with its framing. */
function parsedPart(incoming: IncomingMessage, isChunked: boolean): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let part = incoming.read(); part !== null; part = incoming.read()) parts.push(part);
  if (!isChunked) return parts;
  const end = incoming.complete ? [Buffer.from(LAST_CHUNK)] : [];
  return [...parts.map(toChunk), ...end];
}

/** The body as the runtime parses it, with its framing, and then the rest of the connection. */
function input(incoming: IncomingMessage, stream: Duplex, isChunked: boolean): PassThrough {
  const body = isChunked ? incoming.pipe(chunkEncoder()) : incoming;
  const all = new PassThrough();
  body.pipe(all, { end: false });
  body.once("end", () => stream.pipe(all));
  return all;
}

function chunkEncoder(): Transform {
  return new Transform({
    transform: (part, _encoding, done) => done(null, toChunk(part)),
    flush: (done) => done(null, LAST_CHUNK),
  });
}

/** Ref: RFC 9112 §7.1. */
function toChunk(part: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`${part.length.toString(16)}\r\n`), part, Buffer.from("\r\n")]);
}
