/**
 * The bytes of stream messages that may be on their way to a client. At 0.8 Mbit/s they take 2.6 s,
 * which a lease's renewal can afford to wait.
 */
export const WINDOW_BYTES = 262_144;
/** A frame requests an echo if this many bytes of stream messages have had no such request. */
export const ECHO_BYTES: number = WINDOW_BYTES / 4;
/**
 * The bytes of tiny messages that may pass a full window. An echo can wait long behind the client's
 * own upload, which must not stop its quiet watches.
 */
const RESERVE_BYTES = 16_384;

/** A message that waits for the window. */
export interface WaitingMessage {
  /** Sends it. */
  send(): void;
  /** Called instead of `send` if its stream is cancelled. */
  drop(): void;
}

/**
 * Bounds the bytes that all streams of a connection have in flight, so that the response to a call
 * never waits long behind them on a slow link. A stream's own credit cannot do that, because the
 * credits of many streams add up.
 *
 * The client responds to each echo request at once, whether or not its program reads the streams.
 * An unread stream therefore takes nothing from the others.
 */
export class StreamWindow {
  #sentBytes = 0;
  /** The value of `#sentBytes` at the last echo request for the window. */
  #markedBytes = 0;
  #receivedBytes = 0;
  /** The bytes that were sent since the window became full. */
  #passedBytes = 0;
  /** For each echo that is on its way, the bytes that it confirms. */
  readonly #echoes: number[] = [];
  /** The waiting messages by stream ID, oldest first. Urgent ones, such as progress, go first. */
  readonly #urgent = new Map<number, WaitingMessage>();
  readonly #others = new Map<number, WaitingMessage>();

  /** Whether a message may be sent now. If so, none is waiting. */
  get isOpen(): boolean {
    return this.#sentBytes - this.#receivedBytes < WINDOW_BYTES;
  }

  /** Whether a tiny message may be sent although the window is full. */
  get hasReserve(): boolean {
    return this.#passedBytes < RESERVE_BYTES;
  }

  /** Counts a message of the current frame. */
  noteSent(byteLength: number): void {
    this.#passedBytes = this.isOpen ? 0 : this.#passedBytes + byteLength;
    this.#sentBytes += byteLength;
  }

  /** Returns whether the end of the current frame must request an echo, and counts that request. */
  mark(): boolean {
    if (this.#sentBytes - this.#markedBytes < ECHO_BYTES) return false;
    this.#markedBytes = this.#sentBytes;
    this.#echoes.push(this.#sentBytes);
    return true;
  }

  /** Counts an echo request that confirms nothing, because the client responds to all in order. */
  noteOtherEcho(): void {
    this.#echoes.push(0);
  }

  /** Handles an echo, and sends the messages that then fit. */
  noteEcho(): void {
    this.#receivedBytes = Math.max(this.#receivedBytes, this.#echoes.shift() ?? 0);
    for (const line of [this.#urgent, this.#others]) {
      for (const [id, message] of line) {
        if (!this.isOpen) return;
        line.delete(id);
        message.send();
      }
    }
  }

  /** Holds a stream's next message until the window opens. */
  hold(id: number, isUrgent: boolean, message: WaitingMessage): void {
    (isUrgent ? this.#urgent : this.#others).set(id, message);
  }

  /** Drops a stream's waiting message, if it has one. */
  cancel(id: number): void {
    for (const line of [this.#urgent, this.#others]) {
      line.get(id)?.drop();
      line.delete(id);
    }
  }

  /** Drops all waiting messages. */
  close(): void {
    for (const id of [...this.#urgent.keys(), ...this.#others.keys()]) this.cancel(id);
  }
}
