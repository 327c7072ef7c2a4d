import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Channel, ChannelHandler } from "./channel.ts";

/** Posted by the accepting end of a broadcast channel once it is listening. */
const LISTENING = "listening";

/** Posted when one end closes, because ports have no close event. */
interface CloseInfo {
  readonly code: number;
  readonly reason: string;
}

/**
 * A channel between pages and workers. Each message is posted as a `Uint8Array`. The receiver
 * acknowledges it by posting its length, because ports do not report their backlog.
 *
 * A broadcast channel needs a name that only the two ends know. It drops messages posted before the
 * other end listens, so the accepting end announces itself.
 */
export class PortChannel implements Channel {
  readonly #port: MessagePort | BroadcastChannel;
  readonly #isAccepted: boolean;
  #handler: ChannelHandler | null = null;
  #isOpen = false;
  #isClosed = false;
  /** Bytes that were sent and not yet acknowledged. */
  bufferedBytes = 0;

  /** @param isAccepted Whether this is the server's end. */
  constructor(port: MessagePort | BroadcastChannel, isAccepted: boolean) {
    this.#port = port;
    this.#isAccepted = isAccepted;
  }

  /** Starts delivering events to `handler`. */
  start(handler: ChannelHandler): void {
    this.#handler = handler;
    this.#port.onmessage = ({ data }) => this.#onPost(data);
    this.#port.onmessageerror = () => handler.onMessage(EMPTY_BYTES);
    if (this.#port instanceof MessagePort) return this.#open();
    if (!this.#isAccepted) return;
    this.#post(LISTENING);
    this.#open();
  }

  #open(): void {
    if (this.#isOpen || this.#isClosed) return;
    this.#isOpen = true;
    this.#handler?.onOpen();
  }

  #onPost(data: unknown): void {
    const { code, reason } = Object(data) as Partial<CloseInfo>;
    if (data instanceof Uint8Array) {
      this.#handler?.onMessage(data);
      if (!this.#isClosed) this.#post(data.length);
    } else if (typeof data === "number") {
      this.bufferedBytes = Math.max(0, this.bufferedBytes - data) || 0;
    } else if (typeof code === "number" && typeof reason === "string") {
      this.#end({ code, reason });
    } else if (data === LISTENING) {
      this.#open();
    } else {
      // Anything else is delivered as an empty message, which the protocol rejects as malformed.
      this.#handler?.onMessage(EMPTY_BYTES);
    }
  }

  /** Sends a message, or drops it when the channel is not open. */
  send(bytes: Uint8Array): void {
    if (!this.#isOpen) return;
    this.bufferedBytes += bytes.length;
    // Cloning a view would copy its whole buffer, so transfer an exact copy.
    const own = bytes.slice();
    this.#post(own, [own.buffer]);
  }

  #post(data: number | string | Uint8Array | CloseInfo, transfer: ArrayBuffer[] = []): void {
    if (this.#port instanceof MessagePort) this.#port.postMessage(data, transfer);
    else this.#port.postMessage(data);
  }

  /** Closes the channel and sends the reason to the other end. */
  close(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.#post({ code, reason });
    this.#end({ code, reason });
  }

  #end({ code, reason }: CloseInfo): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#isOpen = false;
    this.#port.close();
    const handler = this.#handler;
    this.#handler = null;
    // Like every channel, report the close asynchronously.
    Promise.resolve().then(() => handler?.onClose(code, reason));
  }
}

/**
 * Creates a channel to a member in a worker or another page. Pass the other port to
 * `InProcessMember.accept` there. A port does not report that its worker has ended; close the
 * channel in that case, and the client reconnects.
 *
 * @example Connect through a message port
 * ```ts
 * import { connect, portChannel } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const member = cluster.member(0)!;
 *
 * await using client = connect(() => {
 *   const { port1, port2 } = new MessageChannel();
 *   member.accept(port2); // For a member in a worker: worker.postMessage(port2, [port2])
 *   return portChannel(port1);
 * });
 * await client.put("greeting", "hello");
 * ```
 */
export function portChannel(port: MessagePort): Channel {
  return new PortChannel(port, false);
}
