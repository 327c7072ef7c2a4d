import { finishHeaders, Flag, FRAME_HEADER_BYTES, FrameType, writeFrameHeader } from "./frame.ts";
import { SendWindow } from "./flow_control.ts";
import { HpackEncoder } from "./hpack/encoder.ts";
import type { HeaderField } from "./hpack/header_field.ts";
import { OutputBuffer } from "./output_buffer.ts";
import { DEFAULT_WINDOW_BYTES, defaultPeerSettings, type PeerSettings } from "./settings.ts";
import type { Stream } from "./stream.ts";

/** The prefix of a gRPC message: the compression flag and the length. */
const MESSAGE_PREFIX_BYTES = 5;
/** A window increment below this is hardly larger than the frame that carries it. */
export const TINY_BYTES = 64;

/** Writes header blocks and data, within the flow-control windows and the output buffer's limit. */
export class Sender {
  readonly out: OutputBuffer = new OutputBuffer();
  readonly window: SendWindow = new SendWindow(DEFAULT_WINDOW_BYTES);
  readonly encoder: HpackEncoder = new HpackEncoder();
  readonly peer: PeerSettings = defaultPeerSettings();
  /** The HEADERS and DATA frames sent, excluding those cut short by a tiny window. */
  framesSent = 0;
  /** Streams with both data and window, in round-robin order. */
  readonly #ready = new Set<Stream>();
  /** The last DATA frame that `tryMessage` wrote, and its position in the output buffer. */
  #lastFrame = { streamId: 0, takeCount: 0, start: 0, length: 0 };
  readonly #outputBytesMax: number;
  readonly #onEnd: (stream: Stream) => void;

  /**
   * @param outputBytesMax Data is written until this much is buffered.
   * @param onEnd Called when a stream's last frame is written.
   */
  constructor(outputBytesMax: number, onEnd: (stream: Stream) => void) {
    this.#outputBytesMax = outputBytesMax;
    this.#onEnd = onEnd;
  }

  /** Writes a header block at once: it needs no window. */
  headers(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void {
    const { out } = this;
    const start = out.length;
    out.reserve(FRAME_HEADER_BYTES);
    out.length += FRAME_HEADER_BYTES;
    this.encoder.encode(fields, out);
    finishHeaders(out, start, stream.id, endStream, this.peer.frameBytesMax);
    this.framesSent++;
    if (endStream) this.#onEnd(stream);
  }

  /**
   * The fast path: writes a gRPC message if it fits in one frame now. It overtakes other streams'
   * queued data, so that an event does not wait behind megabytes.
   */
  tryMessage(stream: Stream, payload: Uint8Array): boolean {
    const { out, window } = this;
    const length = payload.length + MESSAGE_PREFIX_BYTES;
    if (
      out.length >= this.#outputBytesMax ||
      length > this.peer.frameBytesMax || length > window.availableBytes ||
      length > stream.sendWindow.availableBytes
    ) return false;
    window.availableBytes -= length;
    stream.sendWindow.availableBytes -= length;
    out.reserve(FRAME_HEADER_BYTES + length);
    this.#beginOrExtendFrame(stream.id, length);
    out.byte(0);
    out.uint32(payload.length);
    out.raw(payload);
    this.framesSent++;
    return true;
  }

  /**
   * Makes room in a DATA frame for a message. Consecutive messages of a stream share a frame,
   * because Go's client allocates a buffer and wakes a goroutine for each frame.
   */
  #beginOrExtendFrame(streamId: number, byteCount: number): void {
    const { out } = this;
    const frame = this.#lastFrame;
    const end = out.length;
    const isAtEnd = frame.takeCount === out.takeCount &&
      frame.start + FRAME_HEADER_BYTES + frame.length === end;
    const fits = frame.length + byteCount <= this.peer.frameBytesMax;
    if (isAtEnd && fits && frame.streamId === streamId) {
      frame.length += byteCount;
      out.length = frame.start;
      writeFrameHeader(out, frame.length, FrameType.DATA, 0, streamId);
      out.length = end;
    } else {
      this.#lastFrame = { streamId, takeCount: out.takeCount, start: end, length: byteCount };
      writeFrameHeader(out, byteCount, FrameType.DATA, 0, streamId);
    }
  }

  /** Queues a stream, or ends it at once if it has nothing but its end to send. */
  schedule(stream: Stream): void {
    if (stream.isSendable) this.#ready.add(stream);
    else if (stream.queuedBytes === 0 && stream.endsWithData) this.#data(stream, 0);
  }

  /** Takes a closed stream out of the queue. */
  forget(stream: Stream): void {
    this.#ready.delete(stream);
  }

  /**
   * Writes queued data, one frame per stream in turn, until a window or the buffer is full. It
   * always writes one frame, or small messages could keep the buffer full and starve the queue.
   */
  pump(): void {
    let hasWritten = false;
    // Iterating a set visits re-added members again, which gives the round-robin.
    for (const stream of this.#ready) {
      const windowBytes = this.window.availableBytes;
      if (windowBytes <= 0 || hasWritten && this.out.length >= this.#outputBytesMax) return;
      this.#ready.delete(stream);
      if (!stream.isSendable) continue;
      const byteCount = Math.min(
        stream.queuedBytes,
        stream.sendWindow.availableBytes,
        windowBytes,
        this.peer.frameBytesMax,
      );
      this.#data(stream, byteCount);
      hasWritten = true;
      if (stream.isSendable) this.#ready.add(stream);
    }
  }

  #data(stream: Stream, byteCount: number): void {
    const { out } = this;
    const isLast = stream.endsWithData && byteCount === stream.queuedBytes;
    writeFrameHeader(out, byteCount, FrameType.DATA, isLast ? Flag.END_STREAM : 0, stream.id);
    out.reserve(byteCount);
    stream.dequeue(out.bytes, out.length, byteCount);
    out.length += byteCount;
    this.window.availableBytes -= byteCount;
    stream.sendWindow.availableBytes -= byteCount;
    // Safety: a peer that grants one byte at a time must not earn flood allowance from it.
    if (byteCount >= TINY_BYTES || stream.queuedBytes === 0) this.framesSent++;
    if (isLast) this.#onEnd(stream);
    else stream.afterData();
  }
}
