/**
 * One HTTP/1.1 request on a socket that the caller has chosen and verified.
 *
 * Why not `fetch`: it trusts the public roots in addition to any CA that it is given. Why not
 * `node:http`: not every runtime sends the request over the socket that it is given.
 */
import { concatBytes } from "../../base/bytes.ts";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.ts";
import { NodeSocket } from "../sockets/node_socket.ts";
import { closeQuietly, type Socket, writeAll } from "../sockets/socket.ts";
import { SocketEndedError, SocketReader } from "../sockets/socket_reader.ts";
import { connectTls, type TlsClientOptions } from "./connect_tls.ts";
import { USER_AGENT } from "../../version.ts";

/** The largest response body that is read. */
const RESPONSE_BYTES_MAX = 1_048_576;
const TOO_LONG = "the response is too long";
const HEADERS_MAX = 100;
const LINE_LENGTH_MAX = 8_192;

/** A response's status and body. */
export interface TextResponse {
  readonly status: number;
  readonly text: string;
}

/** Sends one request over verified TLS: a POST if there is a body, otherwise a GET. */
export async function httpsRequest(
  url: URL,
  tls: TlsClientOptions,
  signal: AbortSignal,
  body = "",
  headers: Readonly<Record<string, string>> = {},
): Promise<TextResponse> {
  const socket = new NodeSocket(await connectTls(url, tls, signal));
  return await requestOver(socket, url, signal, body, headers);
}

/** Sends one request over an open socket, and closes the socket. */
export async function requestOver(
  socket: Socket,
  url: URL,
  signal: AbortSignal,
  body: string,
  headers: Readonly<Record<string, string>>,
): Promise<TextResponse> {
  const close = () => closeQuietly(socket);
  signal.addEventListener("abort", close, { once: true });
  try {
    signal.throwIfAborted();
    await writeAll(socket, encodeRequest(url, encodeUtf8(body), headers));
    const response = await readResponse(new SocketReader(socket));
    // An abort looks like the end of a body that has no length.
    signal.throwIfAborted();
    return response;
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

function encodeRequest(
  { host, pathname }: URL,
  body: Uint8Array,
  given: Readonly<Record<string, string>>,
): Uint8Array {
  // `Headers` rejects line breaks in values.
  const headers = new Headers({ "user-agent": USER_AGENT, ...given, host, connection: "close" });
  if (body.length > 0) headers.set("content-length", String(body.length));
  const fields = [...headers].map(([name, value]) => `${name}: ${value}\r\n`).join("");
  const method = body.length === 0 ? "GET" : "POST";
  return concatBytes([encodeUtf8(`${method} ${pathname} HTTP/1.1\r\n${fields}\r\n`), body]);
}

/** Ref: RFC 9112 §6.3. */
async function readResponse(reader: SocketReader): Promise<TextResponse> {
  const statusLine = await reader.takeLine(LINE_LENGTH_MAX);
  const [, status, phrase = ""] = /^HTTP\/1\.[01] (\d{3})(?: (.*))?$/.exec(statusLine) ?? [];
  if (status === undefined) throw new Error("the response is not HTTP/1.1");
  const headers = await readHeaders(reader);
  const length = headers.get("content-length");
  const body = /chunked/i.test(headers.get("transfer-encoding") ?? "")
    ? await readChunks(reader)
    : length === undefined
    ? await readToEnd(reader)
    : await reader.take(checkedLength(/^\d+$/.test(length) ? Number(length) : NaN));
  // A peer port puts its reason for rejecting a certificate in the status line.
  if (phrase.startsWith("bad certificate")) throw new Error(`remote error: tls: ${phrase}`);
  return { status: Number(status), text: decodeUtf8(body) };
}

async function readHeaders(reader: SocketReader): Promise<Map<string, string>> {
  const headers = new Map<string, string>();
  for (let count = 0; count <= HEADERS_MAX; count++) {
    const line = await reader.takeLine(LINE_LENGTH_MAX);
    if (line === "") return headers;
    const colon = line.indexOf(":");
    headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
  }
  throw new Error(TOO_LONG);
}

async function readChunks(reader: SocketReader): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for (let total = 0;;) {
    const size = checkedLength(parseInt(await reader.takeLine(LINE_LENGTH_MAX), 16));
    if (size === 0) return concatBytes(chunks);
    total = checkedLength(total + size);
    chunks.push(await reader.take(size));
    await reader.takeLine(LINE_LENGTH_MAX);
  }
}

async function readToEnd(reader: SocketReader): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for (let total = 0;;) {
    try {
      await reader.need(1);
    } catch (error) {
      if (error instanceof SocketEndedError) return concatBytes(chunks);
      throw error;
    }
    total = checkedLength(total + reader.available);
    chunks.push(reader.takeNow(reader.available).slice());
  }
}

function checkedLength(length: number): number {
  if (!(length >= 0)) throw new Error("the response has an invalid length");
  if (length > RESPONSE_BYTES_MAX) throw new Error(TOO_LONG);
  return length;
}
