import { STATUS_CODES } from "node:http";
import type { PortHandler } from "./port_handler.ts";
import { setRemote } from "../../base/remote.ts";
import type { Clock } from "../../base/clock.ts";
import { closeQuietly, remoteOfSocket, type Socket } from "../sockets/socket.ts";
import { upgradeResponse } from "../websocket/handshake.ts";
import type { UpgradeOffer } from "../websocket/upgrade.ts";
import { Exchange } from "./exchange.ts";
import { Input } from "./input.ts";
import { Output } from "./output.ts";
import { disconnected } from "./request_body.ts";
import { BadRequestError, parseRequestHead, type RequestHead } from "./request_head.ts";
import type { UpgradedSocket } from "./upgraded_socket.ts";

/** The time from a request head's first byte to its last. */
export const HEAD_TIMEOUT_MS = 30_000;
/** The time allowed for a response after the client has closed its sending side. */
export const HALF_CLOSED_TIMEOUT_MS = 5_000;
/** How long a client may stop reading pending output. */
export const WRITE_STALL_MS = 60_000;
/** The time that a client gets to read the last response before the socket is closed. */
const LINGER_MS = 500;

/** Options of {@linkcode Http1Connection}. */
export interface Http1Options {
  readonly clock: Clock;
  readonly handler: PortHandler;
  /** Receives failures of the handler and of response bodies. A lost client is no failure. */
  readonly onError: (error: unknown) => void;
}

/** One client's connection. It serves requests sequentially. */
export class Http1Connection {
  readonly #socket: Socket;
  readonly #options: Http1Options;
  #reported: unknown = null;
  readonly #handler: PortHandler;
  readonly #input: Input;
  readonly #output: Output;
  #exchange: Exchange | null = null;
  #requestCount = 0;
  /** Whether the current response must be the last. */
  #isDraining = false;
  #isClosed = false;
  /** Whether the connection has become a WebSocket, which has its own timeouts. */
  #isUpgraded = false;
  readonly #closed = Promise.withResolvers<UpgradedSocket | null>();
  /** The result of `#currentWait` at the last check, and when it last changed. */
  #waitState = "";
  #waitStateSinceMs = 0;
  #isHalfClosed = false;

  /** @param preread Bytes that were already read from the socket. */
  constructor(socket: Socket, preread: Uint8Array, options: Http1Options) {
    this.#socket = socket;
    this.#options = options;
    const remote = remoteOfSocket(socket);
    this.#handler = (request, isSecure) => {
      setRemote(request, remote);
      return options.handler(request, isSecure);
    };
    this.#input = new Input(socket, preread);
    this.#output = new Output(socket, () => this.close());
  }

  /**
   * Resolves with null when the connection is closed, even if its last handler is still running, or
   * with the socket that it has handed to a WebSocket.
   */
  get closed(): Promise<UpgradedSocket | null> {
    return this.#closed.promise;
  }

  /** Serves requests until either side closes the connection. Never rejects. */
  async serve(): Promise<void> {
    try {
      for (;;) {
        const text = await this.#input.takeHead();
        // Pipelined requests are dropped once the connection is closed.
        if (text === null || this.#isClosed) break;
        const head = parseRequestHead(text);
        if (!await this.#serveRequest(head)) break;
      }
      if (this.#isUpgraded) return;
      await this.#lingerAndClose();
    } catch (error) {
      if (error instanceof BadRequestError && this.#exchange === null) await this.#refuse(error);
      else if (this.#exchange !== null && !this.#isClosed) this.#report(error);
    }
    this.close();
  }

  async #serveRequest(head: RequestHead): Promise<boolean> {
    const { clock } = this.#options;
    const exchange = new Exchange(
      head,
      this.#input,
      this.#output,
      clock,
      () => this.#watchForDisconnect(),
    );
    this.#exchange = exchange;
    this.#requestCount++;
    const isSecure = this.#socket.isSecure === true;
    const isReusable = await exchange.serve(this.#handler, isSecure, () => !this.#isDraining);
    this.#exchange = null;
    if (exchange.upgrade !== null) await this.#upgrade(exchange.upgrade, head);
    return isReusable;
  }

  /** Hands the connection to a WebSocket. */
  async #upgrade(offer: UpgradeOffer, head: RequestHead): Promise<void> {
    this.#isUpgraded = true;
    this.#output.text(upgradeResponse(head, offer.protocol ?? ""));
    await this.#output.drained();
    const socket = this.#input.handOver();
    offer.give(socket);
    this.#closed.resolve(socket);
  }

  /** Keeps reading during a request, to detect a client that disconnects. */
  async #watchForDisconnect(): Promise<void> {
    // A request without a body triggers this before `#exchange` is set.
    await null;
    const exchange = this.#exchange;
    try {
      // Pipelined requests stay in the input buffer.
      while (!this.#isHalfClosed && !this.#input.isFull && this.#exchange === exchange) {
        this.#isHalfClosed = !await this.#input.fill();
      }
    } catch {
      this.close();
    }
    if (this.#isHalfClosed) this.#exchange?.abort(disconnected());
  }

  async #refuse({ status, message }: BadRequestError): Promise<void> {
    const reason = `${status} ${STATUS_CODES[status]}`;
    this.#output.text(
      `HTTP/1.1 ${reason}\r\ncontent-type: text/plain; charset=utf-8\r\nconnection: close\r\n\r\n` +
        `${reason}: ${message}\n`,
    );
    await this.#lingerAndClose();
  }

  /**
   * Closes gracefully. Closing with unread input could reset the connection and lose the last
   * response.
   */
  async #lingerAndClose(): Promise<void> {
    await this.#output.drained();
    if (this.#isClosed || this.#output.hasFailed) return;
    const timer = this.#options.clock.after(LINGER_MS, () => this.close());
    try {
      await this.#socket.closeWrite();
      while (await this.#input.fill()) this.#input.take(Infinity);
    } catch {
      // The client has disconnected, or the timer has closed the socket.
    }
    timer.stop();
  }

  /** Closes the connection if the client has stalled. Called periodically. */
  check(nowMs: number): void {
    const [state, timeoutMs] = this.#currentWait();
    if (state !== this.#waitState) {
      this.#waitState = state;
      this.#waitStateSinceMs = nowMs;
    } else if (nowMs - this.#waitStateSinceMs >= timeoutMs) this.close();
  }

  /**
   * What the connection is waiting for, and its timeout. The text changes whenever the client makes
   * progress.
   */
  #currentWait(): [state: string, timeoutMs: number] {
    // This also covers the upgrade response, which is written before the WebSocket takes over.
    if (this.#output.isBusy) return [`take write ${this.#output.writes}`, WRITE_STALL_MS];
    if (this.#isUpgraded) return ["nothing", Infinity];
    if (this.#isHalfClosed) return ["be gone", HALF_CLOSED_TIMEOUT_MS];
    // With a full input buffer, a disconnect cannot be detected.
    if (this.#exchange !== null && this.#input.isFull) {
      return [`say no more after ${this.#input.takenBytes}`, HEAD_TIMEOUT_MS];
    }
    if (this.#exchange === null && this.#input.available > 0) {
      return ["finish a head", HEAD_TIMEOUT_MS];
    }
    return [`nothing since request ${this.#requestCount}`, Infinity];
  }

  /** Whether no request is in progress. */
  get isIdle(): boolean {
    return this.#exchange === null && this.#input.available === 0 && !this.#isUpgraded;
  }

  /** When the connection last made progress, to within a second. */
  get quietSinceMs(): number {
    return this.#waitStateSinceMs;
  }

  /** Sends `connection: close` with the next response. */
  leave(): void {
    this.#isDraining = true;
  }

  /** Closes the connection at once. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    closeQuietly(this.#socket);
    this.#closed.resolve(null);
    this.#exchange?.cancel(disconnected()).catch((error) => this.#report(error));
  }

  #report(error: unknown): void {
    // A body that has failed rejects its cancellation with the same error.
    if (error === this.#reported || isClientFault(error)) return;
    this.#reported = error;
    this.#options.onError(error);
  }
}

/** Whether the client or its connection caused an error. Socket errors have a string `code`. */
function isClientFault(error: unknown): boolean {
  return error instanceof BadRequestError ||
    error instanceof Error && ["BadResource", "Interrupted"].includes(error.name) ||
    error instanceof DOMException && error.name === "AbortError" ||
    typeof Object(error).code === "string";
}
