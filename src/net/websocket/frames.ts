/** WebSocket framing. Ref: RFC 6455 §5. */

import type { SocketReader } from "../sockets/socket_reader.ts";
import { takeBuffer } from "./frame_buffers.ts";

/** The frame types. */
export const Opcode = {
  Continuation: 0,
  Text: 1,
  Binary: 2,
  Close: 8,
  Ping: 9,
  Pong: 10,
} as const;

/** The FIN bit: the message ends with this frame. */
const FINAL = 0x80;
/** The MASK bit, which clients must set and servers must not. */
const MASKED = 0x80;
/** Lengths up to this fit in the second byte; the next two values select a 2- or 8-byte length. */
const SHORT_LENGTH_MAX = 125;
const LENGTH_IN_2_BYTES = 126;
const LENGTH_IN_8_BYTES = 127;

/** A frame that was read. */
export interface WebSocketFrame {
  readonly opcode: number;
  readonly isFinal: boolean;
  readonly payload: Uint8Array<ArrayBuffer>;
}

/** A protocol violation, with its close code. */
export class WebSocketProtocolError extends Error {
  override readonly name = "WebSocketProtocolError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Masking keys, generated in bulk: one call per frame would cost more than masking a small one. */
const masks = new Int32Array(1_024);
let masksLeft = 0;

function nextMask(): number {
  if (masksLeft === 0) masksLeft = crypto.getRandomValues(masks).length;
  return masks[--masksLeft];
}

/**
 * A whole message or control frame, masked as a client sends it or plain as a server does. Its
 * buffer may be recycled once it is written.
 */
export function encodeFrame(
  opcode: number,
  payload: Uint8Array,
  isMasked: boolean,
): Uint8Array<ArrayBuffer> {
  const { length } = payload;
  const lengthBytes = length <= SHORT_LENGTH_MAX ? 0 : length <= 0xffff ? 2 : 8;
  const headerBytes = 2 + lengthBytes + (isMasked ? 4 : 0);
  // The payload begins at a multiple of four, so that it can be masked by words.
  const start = (4 - headerBytes % 4) % 4;
  const wordCount = Math.ceil(length / 4);
  const buffer = takeBuffer(start + headerBytes + wordCount * 4);
  const frame = new Uint8Array(buffer, start, headerBytes + length);
  frame[0] = FINAL | opcode;
  frame[1] = (isMasked ? MASKED : 0) |
    (lengthBytes === 0 ? length : lengthBytes === 2 ? LENGTH_IN_2_BYTES : LENGTH_IN_8_BYTES);
  for (let at = 1 + lengthBytes, rest = length; at > 1; at--, rest >>>= 8) frame[at] = rest;
  frame.set(payload, headerBytes);
  if (isMasked) {
    // The key, then the payload.
    const words = new Int32Array(buffer, start + headerBytes - 4, 1 + wordCount);
    const mask = words[0] = nextMask();
    for (let i = 1; i <= wordCount; i++) words[i] ^= mask;
  }
  return frame;
}

/**
 * Reads the next frame.
 *
 * @param isMasked Whether the other end is a client, whose frames are masked.
 * @param onPart Called with the bytes received of an incomplete payload. It may throw to abort.
 * @throws {WebSocketProtocolError} if the frame is malformed or exceeds `bytesMax`
 */
export async function readFrame(
  reader: SocketReader,
  bytesMax: number,
  isMasked: boolean,
  onPart?: (byteCount: number) => void,
): Promise<WebSocketFrame> {
  if (reader.available < 2) await reader.need(2);
  const first = reader.takeByte();
  const second = reader.takeByte();
  const opcode = first & 0x0f;
  const isFinal = (first & FINAL) !== 0;
  if ((first & 0x70) !== 0 || (second & MASKED) !== (isMasked ? MASKED : 0)) {
    throw new WebSocketProtocolError(1002, "frame has reserved bits set or the wrong masking");
  }
  let length = second & 0x7f;
  if (opcode >= Opcode.Close && (length > SHORT_LENGTH_MAX || !isFinal)) {
    throw new WebSocketProtocolError(1002, "control frame is too long or fragmented");
  }
  const lengthBytes = length <= SHORT_LENGTH_MAX ? 0 : length === LENGTH_IN_2_BYTES ? 2 : 8;
  const restBytes = lengthBytes + (isMasked ? 4 : 0);
  if (reader.available < restBytes) await reader.need(restBytes);
  if (lengthBytes > 0) length = 0;
  for (let i = 0; i < lengthBytes; i++) length = length * 256 + reader.takeByte();
  if (length > bytesMax) {
    throw new WebSocketProtocolError(
      1009,
      `frame of ${length} bytes exceeds the limit of ${bytesMax}`,
    );
  }
  // Assumes a little-endian platform, as all supported ones are.
  let mask = 0;
  for (let shift = 0; isMasked && shift < 32; shift += 8) mask |= reader.takeByte() << shift;
  return { opcode, isFinal, payload: await reader.take(length, mask, onPart) };
}
