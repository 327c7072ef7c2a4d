/**
 * Splits frames into channel messages and reassembles them. A message is one byte of flags followed
 * by a part of a frame.
 *
 * Why parts: some WebSocket clients cannot disable Nagle's algorithm, and write a message of more
 * than about 1,000 bytes in two segments. The second then waits for the receiver's delayed
 * acknowledgement, 40 ms on Linux. A small message is one segment, and the echo that it requests
 * carries the acknowledgement at once.
 */
import { MalformedBytesError } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import {
  DELAYED_BYTES_MAX,
  ECHO,
  MESSAGE_BYTES_MAX,
  MORE,
  SMALL_MESSAGE_BYTES_MAX,
} from "./numbers.ts";

/** An empty message that requests an echo. */
export const PING: Uint8Array = Uint8Array.of(ECHO);
/** An empty message. */
export const PONG: Uint8Array = Uint8Array.of(0);

/** Whether a message, which has completed `frame`, is a {@linkcode PONG}. */
export function isPong(message: Uint8Array, frame: Uint8Array): boolean {
  return frame.length === 0 && message[0] === 0;
}

/** Begins a frame in a writer: its first byte becomes the flags. */
export function beginFrame(writer: ByteWriter): void {
  writer.reset();
  writer.byte(0);
}

/** Whether anything has been written since {@linkcode beginFrame}. */
export function hasItems(writer: ByteWriter): boolean {
  return writer.length > 1;
}

/**
 * Sends the frame in `writer` as messages, which `send` must not keep.
 * @param isDelayed Whether the socket delays large messages. They are then kept small, and each
 * requests an echo.
 */
export function sendFrame(
  writer: ByteWriter,
  isDelayed: boolean,
  send: (message: Uint8Array) => void,
  bytesMax: number = MESSAGE_BYTES_MAX,
): void {
  const whole = writer.view();
  const messageBytesMax = isDelayed && whole.length < DELAYED_BYTES_MAX
    ? SMALL_MESSAGE_BYTES_MAX
    : bytesMax;
  let start = 0;
  // Each part writes its flags over the preceding byte, which has already been sent.
  for (; whole.length - start > messageBytesMax; start += messageBytesMax - 1) {
    // Each echo shows the sender that a slow link is still alive.
    whole[start] = MORE | ECHO;
    send(whole.subarray(start, start + messageBytesMax));
  }
  whole[start] = isDelayed ? ECHO : 0;
  send(whole.subarray(start));
}

/**
 * Reassembles frames. Safety: in one buffer, because a list of tiny parts would take a hundred
 * times their size in memory.
 */
export class FrameAssembler {
  readonly #frameBytesMax: number;
  #parts: ByteWriter | null = null;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** Whether a message requests an echo. */
  static requestsEcho(message: Uint8Array): boolean {
    return (message[0] & ECHO) !== 0;
  }

  /**
   * Consumes a message.
   * @returns the frame that it completes, or null if more parts follow
   * @throws {MalformedBytesError} if it is malformed, or the frame becomes too large
   */
  take(message: Uint8Array): Uint8Array | null {
    const flags = message[0];
    // Negated, so that an empty message is rejected too.
    if (!(flags <= (MORE | ECHO))) {
      throw new MalformedBytesError(`Cannot read a message with unknown flags ${flags}`);
    }
    const part = message.subarray(1);
    const byteLength = (this.#parts?.length ?? 0) + part.length;
    if (byteLength > this.#frameBytesMax) {
      throw new MalformedBytesError(
        `Cannot read a frame of ${byteLength} bytes: the limit is ${this.#frameBytesMax}`,
      );
    }
    const isLast = (flags & MORE) === 0;
    if (isLast && this.#parts === null) return part;
    this.#parts ??= new ByteWriter(4 * part.length + 1);
    this.#parts.raw(part);
    if (!isLast) return null;
    const frame = this.#parts.copy();
    this.#parts = null;
    return frame;
  }
}
