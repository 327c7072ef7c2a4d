import type { RpcError } from "../../base/rpc_error.ts";
import { toRpcError } from "../errors.ts";
import type { OpenedStream } from "./served_methods.ts";

/** The destination of a stream's messages. */
interface StreamOutput {
  /** Sends a message, and returns its length once it is sent. Rejects if it was cut off. */
  message(response: object): number | Promise<number>;
  /** Called when the stream ends, with its error if it failed. */
  ended(failure: RpcError | null): void;
}

/**
 * One stream on a connection, with credit-based flow control. It pulls responses only while the
 * client has given credit; the rest stay in the service's bounded queue or in history.
 */
export class ServedStream {
  readonly #stream: OpenedStream;
  /** Bytes that may still be sent; the last message may take it below zero. */
  #creditBytes: number;
  #wake: (() => void) | null = null;
  #isCancelled = false;

  constructor(stream: OpenedStream, creditBytes: number) {
    this.#stream = stream;
    this.#creditBytes = creditBytes;
  }

  /** Serves the stream to its end. The promise never rejects. */
  async run(output: StreamOutput): Promise<void> {
    let failure: RpcError | null = null;
    try {
      await this.#credited();
      await this.#stream.sendAll((response) => {
        const sent = output.message(response);
        if (typeof sent !== "number") return this.#spendLater(sent);
        this.#creditBytes -= sent;
        return this.#creditBytes > 0 ? null : this.#credited();
      });
    } catch (thrown) {
      failure = toRpcError(thrown);
    }
    this.#stream.cancel();
    if (!this.#isCancelled) output.ended(failure);
  }

  /**
   * Handles a further request from the client.
   * @throws {RpcError}
   */
  receive(body: Uint8Array): void {
    this.#stream.receive(body);
  }

  /** See `BidiStream`. */
  notifyProgress(): void {
    this.#stream.notifyProgress?.();
  }

  /** Adds credit. */
  grant(bytes: number): void {
    this.#creditBytes = Math.min(this.#creditBytes + bytes, Number.MAX_SAFE_INTEGER);
    if (this.#creditBytes > 0) this.#wakeUp();
  }

  /** Stops the stream because the client cancelled it or disconnected. */
  cancel(): void {
    this.#isCancelled = true;
    this.#stream.cancel();
    this.#wakeUp();
  }

  async #spendLater(sending: Promise<number>): Promise<void> {
    const bytes = await sending;
    this.#creditBytes -= bytes;
    await this.#credited();
  }

  async #credited(): Promise<void> {
    while (this.#creditBytes <= 0 && !this.#isCancelled) {
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  #wakeUp(): void {
    this.#wake?.();
    this.#wake = null;
  }
}
