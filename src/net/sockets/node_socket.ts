import type { Socket as NetSocket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import type { Remote } from "../../base/remote.ts";
import { canonicalAddress } from "../x509/ip_address.ts";
import type { Socket } from "./socket.ts";

/** The socket is paused while this much is unread, which applies backpressure to the sender. */
const UNREAD_BYTES_MAX = 65_536;
const WRITE_BYTES_MAX = 262_144;
/** The idle time before the first TCP keep-alive probe. Ref: etcd keepalive_listener.go. */
export const KEEP_ALIVE_MS = 30_000;

/** A `node:net` or `node:tls` socket as a {@linkcode Socket}. */
export class NodeSocket implements Socket {
  readonly isSecure: boolean;
  readonly remote: Remote;
  readonly #socket: Duplex;
  readonly #unread: Uint8Array[] = [];
  #unreadBytes = 0;
  #isPaused = false;
  #failure: Error | null = null;
  #hasEnded = false;
  #wakeReader: (() => void) | null = null;

  /**
   * @param certificateName The common name of the peer's verified certificate, or "".
   * @param stream Carries the socket's bytes, if the runtime does not hand over the socket itself.
   */
  constructor(socket: NetSocket, certificateName = "", stream: Duplex = socket) {
    this.remote = { address: canonicalAddress(socket.remoteAddress ?? ""), certificateName };
    this.isSecure = (socket as TLSSocket).encrypted === true;
    this.#socket = stream;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    stream.on("data", (chunk: Uint8Array) => this.#onData(chunk));
    stream.on("end", () => this.#onEnd(null));
    stream.on("close", () => this.#onEnd(null));
    stream.on("error", (error: Error) => this.#onEnd(error));
    if (stream.destroyed || stream.readableEnded) this.#onEnd(null);
    stream.resume();
  }

  #onData(chunk: Uint8Array): void {
    this.#unread.push(chunk);
    this.#unreadBytes += chunk.length;
    if (this.#unreadBytes > UNREAD_BYTES_MAX) {
      this.#isPaused = true;
      this.#socket.pause();
    }
    this.#wake();
  }

  #onEnd(failure: Error | null): void {
    this.#hasEnded = true;
    this.#failure ??= failure;
    this.#wake();
  }

  #wake(): void {
    const wake = this.#wakeReader;
    this.#wakeReader = null;
    wake?.();
  }

  async read(buffer: Uint8Array): Promise<number | null> {
    while (this.#unreadBytes === 0) {
      if (this.#failure !== null) throw this.#failure;
      if (this.#hasEnded) return null;
      await new Promise<void>((resolve) => this.#wakeReader = resolve);
    }
    return this.#takeUnread(buffer);
  }

  #takeUnread(buffer: Uint8Array): number {
    const unread = this.#unread;
    let length = 0;
    while (unread.length > 0 && length < buffer.length) {
      const chunk = unread[0];
      const count = Math.min(chunk.length, buffer.length - length);
      buffer.set(count === chunk.length ? chunk : chunk.subarray(0, count), length);
      length += count;
      if (count === chunk.length) unread.shift();
      else unread[0] = chunk.subarray(count);
    }
    this.#unreadBytes -= length;
    if (this.#isPaused && this.#unreadBytes === 0) {
      this.#isPaused = false;
      this.#socket.resume();
    }
    return length;
  }

  /** Takes a limited part, so that the caller can tell a slow reader from a stalled one. */
  write(bytes: Uint8Array): Promise<number> {
    const part = bytes.length > WRITE_BYTES_MAX ? bytes.subarray(0, WRITE_BYTES_MAX) : bytes;
    return new Promise((resolve, reject) => {
      this.#socket.write(part, (error) => error ? reject(error) : resolve(part.length));
    });
  }

  closeWrite(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#socket.destroyed) return resolve();
      this.#socket.once("close", () => resolve());
      this.#socket.end(() => resolve());
    });
  }

  close(): void {
    this.#socket.destroy();
    this.#unread.length = this.#unreadBytes = 0;
    this.#onEnd(null);
  }
}
