import { Buffer } from "node:buffer";
import { concatBytes } from "../../../src/base/bytes.ts";
import { Http1Server } from "../../../src/net/http1/server.ts";
import type { Socket } from "../../../src/net/sockets/socket.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { turn } from "../../support/until.ts";

/** The server's end of an in-memory connection. */
class MemorySocket implements Socket {
  readonly #incoming: Uint8Array[] = [];
  #hasEnded = false;
  #wake = () => {};
  isClosed = false;
  hasClosedWrite = false;
  /** While set, writes block as if the client were not reading. */
  stalled: Promise<void> | null = null;
  /** The bytes of each write. */
  readonly written: Uint8Array[] = [];

  push(bytes: Uint8Array | null): void {
    if (bytes === null) this.#hasEnded = true;
    else this.#incoming.push(bytes);
    this.#wake();
  }

  async read(buffer: Uint8Array): Promise<number | null> {
    while (this.#incoming.length === 0 && !this.#hasEnded && !this.isClosed) {
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    if (this.isClosed) throw new Error("The socket is closed");
    const chunk = this.#incoming.shift();
    if (chunk === undefined) return null;
    const part = chunk.subarray(0, buffer.length);
    buffer.set(part);
    if (part.length < chunk.length) this.#incoming.unshift(chunk.subarray(part.length));
    return part.length;
  }

  async write(bytes: Uint8Array): Promise<number> {
    await this.stalled;
    if (this.isClosed) throw new Error("The socket is closed");
    this.written.push(bytes.slice());
    return bytes.length;
  }

  closeWrite(): Promise<void> {
    this.hasClosedWrite = true;
    return Promise.resolve();
  }

  close(): void {
    this.isClosed = true;
    this.#wake();
  }
}

/** Encodes a string as Latin-1. */
export function latin1(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}

/** A raw in-memory client of an Http1Server that runs on a manual clock. */
export class MemoryClient {
  readonly clock = new ManualClock();
  readonly socket = new MemorySocket();
  readonly server: Http1Server;
  readonly served: Promise<void>;
  constructor(handler: (request: Request) => Response | Promise<Response>, first = "") {
    this.server = new Http1Server(async (request) => await handler(request), this.clock);
    this.served = this.server.take(this.socket, latin1(first));
  }

  /** Sends data, or half-closes on null. */
  send(text: string | Uint8Array | null): void {
    this.socket.push(typeof text === "string" ? latin1(text) : text);
  }

  /** Everything received so far, without Date headers. */
  async received(): Promise<string> {
    await turn();
    const bytes = concatBytes(this.socket.written);
    return Buffer.from(bytes).toString("latin1").replaceAll(/date: [^\r]*\r\n/g, "");
  }

  /** Disconnects and checks that no timer is left. */
  async end(): Promise<void> {
    this.send(null);
    await turn();
    this.clock.advance(600);
    await this.served;
    if (this.clock.timers !== 0) throw new Error("A timer outlives its connection");
  }
}
