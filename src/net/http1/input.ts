import { Buffer } from "node:buffer";
import { readSome, type Socket } from "../sockets/socket.ts";
import { BadRequestError } from "./request_head.ts";
import { type ReadAhead, UpgradedSocket } from "./upgraded_socket.ts";

/** The initial buffer size; idle connections must stay cheap. */
const CAPACITY_BYTES = 4_096;
/** The limit on a request head, and on reading ahead. */
export const INPUT_BYTES_MAX = 65_536;
const CR = 13;
const LF = 10;
/**
 * The first byte of a TLS handshake, from a client that expects TLS on this port. Ref: RFC 8446
 * §5.1.
 */
const HANDSHAKE_RECORD = 22;

/** The buffered input of a connection. */
export class Input implements ReadAhead {
  readonly #socket: Socket;
  #buffer: Buffer = Buffer.alloc(CAPACITY_BYTES);
  /** The start of the unconsumed bytes. */
  #start = 0;
  /** Their end. */
  #end = 0;
  #reading: Promise<boolean> | null = null;
  /** The total of the bytes consumed through `take`. */
  takenBytes = 0;

  /** @param first Bytes that were already read from the socket. */
  constructor(socket: Socket, first: Uint8Array) {
    this.#socket = socket;
    this.#reserve(first.length);
    this.#buffer.set(first);
    this.#end = first.length;
  }

  /** The bytes that can be taken without waiting. */
  get available(): number {
    return this.#end - this.#start;
  }

  /** Whether the read-ahead limit is reached. */
  get isFull(): boolean {
    return this.available >= INPUT_BYTES_MAX;
  }

  /** Ensures space for `byteCount` bytes after the buffered ones. */
  #reserve(byteCount: number): void {
    if (this.#buffer.length - this.#end >= byteCount) return;
    const needed = this.available + byteCount;
    const grown = needed <= this.#buffer.length
      ? this.#buffer
      : Buffer.alloc(Math.max(needed, Math.min(2 * this.#buffer.length, INPUT_BYTES_MAX)));
    this.#buffer.copy(grown, 0, this.#start, this.#end);
    this.#end -= this.#start;
    this.#start = 0;
    this.#buffer = grown;
  }

  /** Reads more bytes; false at the end of the stream. Concurrent calls share one read. */
  fill(): Promise<boolean> {
    return this.#reading ??= this.#read().finally(() => this.#reading = null);
  }

  async #read(): Promise<boolean> {
    if (this.available === 0) this.#start = this.#end = 0;
    this.#reserve(1);
    const length = await readSome(this.#socket, this.#buffer.subarray(this.#end));
    if (length === null) return false;
    this.#end += length;
    return true;
  }

  /**
   * Consumes a request head and the empty line after it. Returns null at the end of the stream.
   * @throws {BadRequestError} if it is too long
   */
  async takeHead(): Promise<string | null> {
    let searched = 0;
    for (;;) {
      // Some clients send an extra line break after a body.
      while (searched === 0 && this.#startsWithLineEnd()) this.#start += 2;
      if (this.available > 0 && this.#buffer[this.#start] === HANDSHAKE_RECORD) {
        throw new BadRequestError(400, "this port does not use TLS; use http://");
      }
      const end = this.#findEmptyLine(this.#start + searched);
      if (end !== -1) {
        const text = this.#buffer.toString("latin1", this.#start, end);
        this.#start = end + 4;
        return text;
      }
      if (this.isFull) {
        throw new BadRequestError(
          431,
          `the request header exceeds the limit of ${INPUT_BYTES_MAX} bytes`,
        );
      }
      searched = Math.max(0, this.available - 3);
      if (!await this.fill()) return null;
    }
  }

  #startsWithLineEnd(): boolean {
    return this.available >= 2 && this.#buffer[this.#start] === CR &&
      this.#buffer[this.#start + 1] === LF;
  }

  #findEmptyLine(from: number): number {
    const buffer = this.#buffer;
    for (let at = buffer.indexOf(CR, from); at !== -1; at = buffer.indexOf(CR, at + 1)) {
      if (at + 4 > this.#end) return -1;
      if (buffer[at + 1] === LF && buffer[at + 2] === CR && buffer[at + 3] === LF) return at;
    }
    return -1;
  }

  /**
   * Consumes a line and returns it without its CRLF, or null at the end of the stream.
   * @throws {BadRequestError} if it is longer than `bytesMax`
   */
  async takeLine(bytesMax: number): Promise<string | null> {
    for (;;) {
      const at = this.#buffer.indexOf(LF, this.#start);
      if (at !== -1 && at < this.#end) {
        const line = this.#buffer.toString("latin1", this.#start, at);
        this.#start = at + 1;
        if (line.endsWith("\r")) return line.slice(0, -1);
        throw new BadRequestError(400, "malformed chunk");
      }
      if (this.available > bytesMax) throw new BadRequestError(400, "malformed chunk");
      if (!await this.fill()) return null;
    }
  }

  /** Returns a socket for another protocol, which first replays the buffered bytes. */
  handOver(): UpgradedSocket {
    return new UpgradedSocket(this.#socket, this);
  }

  async readAhead(buffer: Uint8Array): Promise<number | null> {
    if (this.available === 0 && this.#reading !== null && !await this.#reading) return null;
    const part = this.take(buffer.length);
    buffer.set(part);
    return part.length;
  }

  /** Consumes up to `byteCount` buffered bytes, and returns a copy. */
  take(byteCount: number): Uint8Array<ArrayBuffer> {
    const end = Math.min(this.#end, this.#start + byteCount);
    const taken = new Uint8Array(end - this.#start);
    taken.set(this.#buffer.subarray(this.#start, end));
    this.#start = end;
    this.takenBytes += taken.length;
    return taken;
  }
}
