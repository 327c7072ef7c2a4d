import { assert } from "../../base/assert.ts";
import { concatBytes } from "../../base/bytes.ts";
import type { ErrorCode } from "./error_code.ts";
import { ReceiveWindow, SendWindow } from "./flow_control.ts";
import type { HeaderField } from "./hpack/header_field.ts";
import { OPEN_REQUEST_BYTES } from "./open_requests.ts";
import { DEFAULT_WINDOW_BYTES } from "./settings.ts";

/** Serves the request of one stream. No data follows `onEnd`, and nothing follows `onAbort`. */
export interface StreamConsumer {
  /**
   * Receives request data, which it may keep. Call {@linkcode Stream.credit} once it is consumed.
   * `isLast` means that {@linkcode StreamConsumer.onEnd} follows.
   */
  onData(bytes: Uint8Array, isLast: boolean): void;
  /** The request is complete. */
  onEnd(): void;
  /** The stream was reset, or the connection closed; no response can be sent. */
  onAbort(code: ErrorCode, reason: string): void;
  /** Queued data has been written. */
  onDrained(): void;
  /** The connection is shutting down, so stop waiting for further requests from the client. */
  onGoAway?(): void;
}

/** What a stream needs from its connection. */
export interface StreamOwner {
  /** Writes a header block now. */
  writeHeaders(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void;
  /**
   * Writes a gRPC message now if the windows and the buffer allow it, and returns whether it did.
   */
  tryWriteMessage(stream: Stream, payload: Uint8Array): boolean;
  /** Writes the stream's queued data as soon as the windows and the buffer allow it. */
  schedule(stream: Stream): void;
  /** Adjusts the memory of open requests. */
  countOpen(bytes: number): void;
  /** Adjusts the queued response bytes. */
  countQueued(bytes: number): void;
  /** Adjusts the unread request bytes. */
  countUnread(bytes: number): void;
  /** Lets the peer send more on this stream. */
  widenReceive(stream: Stream, bytes: number): void;
  /** Lends window for a large message. Returns a function that repays it. */
  borrowWindow(stream: Stream, bytes: number): () => void;
  /** Sends RST_STREAM and closes the stream. */
  reset(stream: Stream, code: ErrorCode): void;
  /** Called when the handler has finished, even if the stream closed earlier. */
  releaseHandler(): void;
}

/** Queued parts are merged at this count, because small ones take several times their size. */
const PARTS_MAX = 256;

/** One request and its response. */
export class Stream {
  readonly id: number;
  readonly openedMs: number;
  readonly #owner: StreamOwner;
  readonly sendWindow: SendWindow;
  readonly receiveWindow: ReceiveWindow = new ReceiveWindow(DEFAULT_WINDOW_BYTES);
  /** Set once, when the request's headers have arrived. */
  consumer: StreamConsumer | null = null;
  /** Whether the peer has ended its side. */
  isRemoteEnded = false;
  /** Nothing more is sent or received. */
  isClosed = false;
  /** The bytes still expected under `content-length`, or -1 without one. */
  owedContentBytes = -1;
  /** Bytes received and not yet consumed. */
  unreadBytes = 0;
  /** The estimated memory of the open stream. */
  #openBytes = 0;
  /** Bytes waiting to be sent. */
  queuedBytes = 0;
  readonly #queue: Uint8Array[] = [];
  /** How much of the queue's first part was sent. */
  #sentOfFirst = 0;
  #trailers: readonly HeaderField[] | null = null;
  #isEnding = false;
  #returnLoan: (() => void) | null = null;
  #loanBytes = 0;

  constructor(id: number, owner: StreamOwner, sendWindowBytes: number, openedMs: number) {
    this.id = id;
    this.openedMs = openedMs;
    this.#owner = owner;
    this.sendWindow = new SendWindow(sendWindowBytes);
  }

  /** Charges the stream and its headers to the budget for open requests. */
  open(headBytes: number): void {
    this.#openBytes = OPEN_REQUEST_BYTES + headBytes;
    this.#owner.countOpen(this.#openBytes);
  }

  /** Whether more may be sent on this stream. */
  get isWritable(): boolean {
    return !this.#isEnding && !this.isClosed;
  }

  /** Whether the stream has both queued data and window. */
  get isSendable(): boolean {
    return this.queuedBytes > 0 && this.sendWindow.availableBytes > 0 && !this.isClosed;
  }

  /** Whether the frame that empties the queue is the stream's last. */
  get endsWithData(): boolean {
    return this.#isEnding && this.#trailers === null;
  }

  /** Sends the response headers. With `endStream` they are the whole response. */
  sendHeaders(fields: readonly HeaderField[], endStream: boolean): void {
    if (!this.isWritable) return;
    assert(this.queuedBytes === 0, "Response headers must precede the data");
    this.#isEnding = endStream;
    this.#owner.writeHeaders(this, fields, endStream);
  }

  /** Sends a gRPC message with its prefix. The bytes are written or copied before this returns. */
  sendMessage(payload: Uint8Array): void {
    if (!this.isWritable) return;
    if (this.queuedBytes === 0 && this.#owner.tryWriteMessage(this, payload)) return;
    const framed = new Uint8Array(5 + payload.length);
    new DataView(framed.buffer).setUint32(1, payload.length);
    framed.set(payload, 5);
    this.#enqueue(framed);
  }

  /** Sends the prefix of a gRPC message whose parts follow as data. */
  sendMessageHead(byteLength: number): void {
    const head = new Uint8Array(5);
    new DataView(head.buffer).setUint32(1, byteLength);
    this.sendData(head);
  }

  /** Sends data, which must not change afterwards. */
  sendData(bytes: Uint8Array): void {
    if (this.isWritable && bytes.length > 0) this.#enqueue(bytes);
  }

  /** Ends the response after the queued data, with optional trailers. */
  end(trailers: readonly HeaderField[] | null): void {
    if (!this.isWritable) return;
    this.#isEnding = true;
    this.#trailers = trailers;
    if (this.queuedBytes > 0) return;
    if (trailers !== null) this.#owner.writeHeaders(this, trailers, true);
    else this.#owner.schedule(this);
  }

  /** Resets the stream. */
  reset(code: ErrorCode): void {
    if (!this.isClosed) this.#owner.reset(this, code);
  }

  #enqueue(bytes: Uint8Array): void {
    if (this.#queue.length === PARTS_MAX) {
      this.#queue.splice(0, PARTS_MAX, concatBytes(this.#queue));
    }
    this.#queue.push(bytes);
    this.queuedBytes += bytes.length;
    this.#owner.countQueued(bytes.length);
    this.#owner.schedule(this);
  }

  /** Moves up to `byteCount` queued bytes to `target`. */
  dequeue(target: Uint8Array, at: number, byteCount: number): void {
    const end = at + byteCount;
    let used = 0;
    while (at < end) {
      const first = this.#queue[used];
      const part = first.subarray(this.#sentOfFirst, this.#sentOfFirst + end - at);
      target.set(part, at);
      at += part.length;
      this.#sentOfFirst += part.length;
      if (this.#sentOfFirst < first.length) break;
      this.#sentOfFirst = 0;
      used++;
    }
    this.#queue.splice(0, used);
    this.queuedBytes -= byteCount;
    this.#owner.countQueued(-byteCount);
  }

  /**
   * Called after a DATA frame: sends the trailers if the queue is empty, and notifies the consumer.
   */
  afterData(): void {
    if (this.queuedBytes === 0 && this.#trailers !== null) {
      this.#owner.writeHeaders(this, this.#trailers, true);
    }
    this.consumer?.onDrained();
  }

  /** Counts received data. Returns false if it exceeds the window. */
  receive(byteCount: number): boolean {
    this.unreadBytes += byteCount;
    this.#owner.countUnread(byteCount);
    return this.receiveWindow.receive(byteCount);
  }

  /** Returns window for consumed bytes. */
  credit(byteCount: number): void {
    this.#countRead(Math.min(byteCount, this.unreadBytes));
    if (this.isRemoteEnded || this.isClosed) {
      this.#endLoan();
      return;
    }
    // Bytes that were received on loan are not credited again.
    const onLoan = Math.min(byteCount, this.#loanBytes);
    this.#loanBytes -= onLoan;
    if (this.#loanBytes === 0) this.#endLoan();
    this.#giveBack(byteCount - onLoan);
  }

  /** Returns window for padding, which no loan covers. */
  creditPadding(byteCount: number): void {
    this.#countRead(byteCount);
    this.#giveBack(byteCount);
  }

  #giveBack(byteCount: number): void {
    const increment = this.receiveWindow.credit(byteCount);
    if (increment > 0) this.#owner.widenReceive(this, increment);
  }

  /**
   * Borrows enough window for a message of `byteCount` bytes, which is consumed only when complete.
   */
  expect(byteCount: number): void {
    const extraBytes = byteCount - DEFAULT_WINDOW_BYTES / 2;
    if (extraBytes <= 0 || this.#returnLoan !== null || this.isRemoteEnded) return;
    this.#loanBytes = Math.ceil(extraBytes);
    this.#returnLoan = this.#owner.borrowWindow(this, this.#loanBytes);
  }

  #countRead(byteCount: number): void {
    this.unreadBytes -= byteCount;
    this.#owner.countUnread(-byteCount);
  }

  #endLoan(): void {
    this.#returnLoan?.();
    this.#returnLoan = null;
  }

  /** Reports that the handler has finished. */
  releaseHandler(): void {
    this.#owner.releaseHandler();
  }

  /** Releases everything that the stream holds. Called by the owner. */
  close(): void {
    this.isClosed = true;
    this.#owner.countOpen(-this.#openBytes);
    this.#openBytes = 0;
    this.#countRead(this.unreadBytes);
    this.#owner.countQueued(-this.queuedBytes);
    this.queuedBytes = 0;
    this.#queue.length = 0;
    this.#trailers = null;
    this.#endLoan();
  }
}

/** How many of the last streams are remembered after they are closed. A power of two. */
const REMEMBERED = 1024;

/** The open streams, and the recent history of closed ones. */
export class StreamTable {
  readonly #open = new Map<number, Stream>();
  /** The highest identifier that the client has used. */
  lastId = 0;
  /** The identifier last opened in each slot, so that skipped ones can be told from closed ones. */
  readonly #opened = new Uint32Array(REMEMBERED);
  /**
   * The identifier that we last reset in each slot: frames already in flight for it are not an
   * error.
   */
  readonly #reset = new Uint32Array(REMEMBERED);

  /** How many streams are open. */
  get size(): number {
    return this.#open.size;
  }

  /** The open streams, oldest first. */
  all(): Iterable<Stream> {
    return this.#open.values();
  }

  /** The open stream with this identifier. */
  get(id: number): Stream | undefined {
    return this.#open.get(id);
  }

  /** Records that the client used an identifier, even if the stream is refused. */
  use(id: number): void {
    this.lastId = id;
    this.#opened[slotOf(id)] = id;
  }

  /** Adds an open stream. */
  add(stream: Stream): void {
    this.#open.set(stream.id, stream);
  }

  /** Removes a stream that is closed. */
  delete(id: number): void {
    this.#open.delete(id);
  }

  /** Records that we reset a stream. */
  noteReset(id: number): void {
    this.#reset[slotOf(id)] = id;
  }

  /** Whether we reset this stream recently. */
  wasReset(id: number): boolean {
    return this.#reset[slotOf(id)] === id;
  }

  /** Whether no stream had this identifier yet. */
  isIdle(id: number): boolean {
    return id > this.lastId || (id & 1) === 0;
  }

  /**
   * Whether the client skipped this identifier. It is false for identifiers too old to remember.
   */
  wasSkipped(id: number): boolean {
    return this.#opened[slotOf(id)] < id;
  }
}

function slotOf(id: number): number {
  return (id >>> 1) & (REMEMBERED - 1);
}
