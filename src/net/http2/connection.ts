import { assert } from "../../base/assert.ts";
import type { ByteBudget } from "../../base/byte_budget.ts";
import type { Clock } from "../../base/clock.ts";
import { BandwidthProbes } from "./bandwidth_probes.ts";
import { ConnectionError, ErrorCode, type Http2Event, StreamError } from "./error_code.ts";
import { FloodGuard } from "./flood_guard.ts";
import { LargeMessageBudget, ReceiveWindow } from "./flow_control.ts";
import {
  Flag,
  FRAME_PAYLOAD_BYTES,
  FrameType,
  INT31_MAX,
  PREFACE,
  readUint31,
  readUint32,
  writeGoaway,
  writePing,
  writeReset,
  writeSettings,
  writeSettingsAck,
  writeWindowUpdate,
} from "./frame.ts";
import { FrameSplitter } from "./frame_splitter.ts";
import { HeaderField } from "./hpack/header_field.ts";
import { Keepalive } from "./keepalive.ts";
import type { Http2Limits } from "./limits.ts";
import type { OpenRequests } from "./open_requests.ts";
import { areTrailers, readRequestHead, type RequestHead } from "./request_head.ts";
import { Sender, TINY_BYTES } from "./sender.ts";
import { DEFAULT_WINDOW_BYTES, readSettings, SettingId } from "./settings.ts";
import { Stream, type StreamConsumer, type StreamOwner, StreamTable } from "./stream.ts";
import type { ResponseBudget } from "./response_budget.ts";
import { HeaderBlock } from "./header_block.ts";
import { type HeaderList, HpackDecoder } from "./hpack/decoder.ts";

/** What a connection needs from its driver in `serve.ts`. */
export interface ConnectionHost {
  readonly clock: Clock;
  readonly limits: Http2Limits;
  /** The memory for unread request data, across all connections. */
  readonly unread: ByteBudget;
  /** The memory for queued responses, across all connections. */
  readonly waiting: ResponseBudget;
  /** The open requests of all connections. */
  readonly open: OpenRequests;
  /** Creates the consumer of a request. */
  onRequest(stream: Stream, head: RequestHead): StreamConsumer;
  /** Called when there are bytes to send, or the connection has ended. */
  wantsFlush(): void;
  /** Reports an event for logs and metrics. */
  onEvent(event: Http2Event): void;
}

/** The payload of the ping during graceful shutdown, which identifies its acknowledgement. */
const DRAIN_PING = new Uint8Array([0x64, 0x72, 0x61, 0x69, 0x6e, 0x69, 0x6e, 0x67]);
const KEEPALIVE_PING = new Uint8Array(8);

const HEADERS_TOO_LARGE = [new HeaderField(":status", "431")];
/**
 * SETTINGS may update every stream's window, so it counts as one more frame per this many streams.
 */
const STREAMS_PER_SETTING = 1_000;

/**
 * The server's side of one connection, as a state machine that consumes bytes and writes to a
 * buffer. It never waits or throws; the host owns the socket and the timers.
 */
export class Http2Connection implements StreamOwner {
  readonly #host: ConnectionHost;
  readonly #limits: Http2Limits;
  readonly #guard: FloodGuard;
  readonly #keepalive: Keepalive;
  readonly #probes: BandwidthProbes;
  readonly sender: Sender;
  readonly streams: StreamTable = new StreamTable();
  readonly #window: ReceiveWindow;
  readonly #largeMessages: LargeMessageBudget;
  readonly #decoder: HpackDecoder;
  readonly #block: HeaderBlock;
  readonly #splitter: FrameSplitter;
  #prefaceSeen = 0;
  /** Whether the last request in the current chunk has declared more data than has arrived. */
  #isOwedData = false;
  /** Whether the client's first frame, which must be SETTINGS, has arrived. */
  hasClientSettings = false;
  #receivedMs = 0;
  /** The response bytes queued on all streams. */
  queuedBytes = 0;
  /** The estimated memory of the open requests. */
  openBytes = 0;
  /** Handlers that have not finished, those of closed streams included. */
  #handlers = 0;
  #lastStreamIdTaken: number = INT31_MAX;
  #isDraining = false;
  /** Whether the connection has ended. The buffer then holds its last bytes. */
  isOver = false;

  constructor(host: ConnectionHost) {
    this.#host = host;
    const { connectionWindowBytes } = host.limits;
    assert(
      connectionWindowBytes > DEFAULT_WINDOW_BYTES,
      "The connection window must exceed the default size",
    );
    this.#limits = host.limits;
    this.sender = new Sender(host.limits.outputBytesMax, (stream) => this.#onLocalEnd(stream));
    this.#guard = new FloodGuard(host.clock, host.limits, this.sender);
    this.#window = new ReceiveWindow(connectionWindowBytes);
    this.#largeMessages = new LargeMessageBudget(host.limits.largeMessageBytesMax);
    this.#decoder = new HpackDecoder(host.limits.headerListBytesMax);
    this.#block = new HeaderBlock(host.limits);
    this.#splitter = new FrameSplitter(
      FRAME_PAYLOAD_BYTES,
      (type, flags, id, bytes, start, end) => this.#onFrame(type, flags, id, bytes, start, end),
    );
    this.#keepalive = new Keepalive(host.clock, host.limits, {
      ping: () => this.#ping(KEEPALIVE_PING),
      giveUp: () => this.fail(ErrorCode.NO_ERROR, "keepalive ping timed out"),
    });
    this.#probes = new BandwidthProbes(host.clock, (payload) => {
      writePing(this.sender.out, payload, true);
      host.wantsFlush();
    });
    this.#sendSettings();
  }

  #sendSettings(): void {
    const { out } = this.sender;
    const { streamsMax, headerListBytesMax, connectionWindowBytes } = this.#limits;
    writeSettings(out, [
      [SettingId.MAX_CONCURRENT_STREAMS, Math.min(streamsMax, 0xffff_ffff)],
      [SettingId.MAX_HEADER_LIST_SIZE, headerListBytesMax],
    ]);
    writeWindowUpdate(out, 0, connectionWindowBytes - DEFAULT_WINDOW_BYTES);
    this.#host.wantsFlush();
  }

  get #isFull(): boolean {
    const { streamsMax, queueBytesMax } = this.#limits;
    return this.streams.size >= streamsMax || this.#handlers >= streamsMax ||
      this.queuedBytes > queueBytesMax;
  }

  /** Processes received bytes, which must not change afterwards. */
  receive(chunk: Uint8Array): void {
    if (this.isOver) return;
    this.#receivedMs = this.#host.clock.nowMs();
    this.#keepalive.onActivity();
    try {
      const start = this.#prefaceSeen < PREFACE.length ? this.#preface(chunk) : 0;
      this.#isOwedData = false;
      const isCut = this.#splitter.receive(chunk, start);
      // Responses are waiting for the client's window, which only an acknowledged probe can grow.
      if (this.queuedBytes > 0) this.#probes.release();
      if ((isCut || this.#isOwedData) && this.sender.out.length === 0) this.#forceTcpAck();
    } catch (error) {
      this.#failWith(error);
    }
    // Flush even with an empty buffer: a window may have opened for queued data.
    this.#host.wantsFlush();
  }

  /**
   * Sends a frame after half of a frame or body has arrived. Deno's client writes a frame's header
   * and payload separately, with Nagle's algorithm on. The payload then waits for a TCP
   * acknowledgement, which is delayed by 40 ms unless it can ride on data.
   */
  #forceTcpAck(): void {
    writeWindowUpdate(this.sender.out, 0, this.#window.advance());
  }

  #preface(chunk: Uint8Array): number {
    let at = 0;
    for (; at < chunk.length && this.#prefaceSeen < PREFACE.length; at++) {
      if (chunk[at] !== PREFACE.charCodeAt(this.#prefaceSeen++)) {
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, "this is not HTTP/2");
      }
    }
    return at;
  }

  #onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    try {
      this.#handle(type, flags, streamId, bytes, start, end);
    } catch (error) {
      if (!(error instanceof StreamError)) throw error;
      this.#failStream(error);
    }
    return !this.isOver;
  }

  #failStream({ streamId, code, message }: StreamError): void {
    this.#host.onEvent({ kind: "stream_error", code, message });
    // A stream that was rejected for lack of capacity is not the client's fault.
    const isRefused = code === ErrorCode.REFUSED_STREAM || code === ErrorCode.ENHANCE_YOUR_CALM;
    if (!isRefused) this.#guard.count("malformed requests");
    const stream = this.streams.get(streamId);
    if (stream === undefined) {
      // The stream was refused, or is already closed.
      this.streams.noteReset(streamId);
      writeReset(this.sender.out, streamId, code);
    } else {
      this.reset(stream, code);
      stream.consumer?.onAbort(code, message);
    }
  }

  #failWith(error: unknown): void {
    if (error instanceof ConnectionError) {
      this.fail(error.code, error.message);
    } else {
      this.#host.onEvent({ kind: "handler_error", path: "", error });
      this.fail(ErrorCode.INTERNAL_ERROR, "internal error");
    }
  }

  /** Closes the connection at once with GOAWAY, and reports the error. */
  fail(code: ErrorCode, message: string): void {
    if (this.isOver) return;
    this.#host.onEvent({ kind: "connection_error", code, message });
    this.#close(code, message);
  }

  /** Closes the connection without an error, and aborts its handlers. */
  disconnect(): void {
    if (!this.isOver) this.#close(ErrorCode.NO_ERROR, "");
  }

  #close(code: ErrorCode, message: string): void {
    this.isOver = true;
    this.#keepalive.stop();
    this.#probes.stop();
    writeGoaway(this.sender.out, this.streams.lastId, code, message);
    for (const stream of [...this.streams.all()]) {
      this.#forget(stream);
      stream.consumer?.onAbort(ErrorCode.CANCEL, "transport is closing");
    }
    this.#host.wantsFlush();
  }

  /** Starts a graceful shutdown: requests already in flight are accepted, later ones are not. */
  drain(): void {
    if (this.isOver || this.#isDraining) return;
    this.#isDraining = true;
    // GOAWAY carries the highest ID first, and the real last ID after a round trip. Ref: RFC 9113
    // §6.8.
    writeGoaway(this.sender.out, INT31_MAX, ErrorCode.NO_ERROR, "");
    this.#ping(DRAIN_PING);
    for (const stream of [...this.streams.all()]) stream.consumer?.onGoAway?.();
  }

  #onPingAck(bytes: Uint8Array, start: number): void {
    if (!this.#isDraining || this.#lastStreamIdTaken !== INT31_MAX) return;
    if (DRAIN_PING.some((byte, i) => bytes[start + i] !== byte)) return;
    this.#lastStreamIdTaken = this.streams.lastId;
    writeGoaway(this.sender.out, this.#lastStreamIdTaken, ErrorCode.NO_ERROR, "");
    this.#endIfDrained();
  }

  #endIfDrained(): void {
    if (this.#lastStreamIdTaken === INT31_MAX || this.streams.size > 0 || this.isOver) return;
    this.isOver = true;
    this.#keepalive.stop();
    this.#probes.stop();
    this.#host.wantsFlush();
  }

  #ping(opaque: Uint8Array): void {
    writePing(this.sender.out, opaque, false);
    this.#host.wantsFlush();
  }

  #endRemote(stream: Stream): void {
    stream.isRemoteEnded = true;
    stream.consumer?.onEnd();
  }

  #onLocalEnd(stream: Stream): void {
    if (stream.isClosed) return;
    // After a complete response, the client may stop sending. Ref: RFC 9113 §8.1.
    if (stream.isRemoteEnded) this.#forget(stream);
    else this.reset(stream, ErrorCode.NO_ERROR);
  }

  #forget(stream: Stream): void {
    this.sender.forget(stream);
    stream.close();
    this.streams.delete(stream.id);
    this.#endIfDrained();
  }

  writeHeaders(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void {
    this.sender.headers(stream, fields, endStream);
    this.#host.wantsFlush();
  }

  tryWriteMessage(stream: Stream, payload: Uint8Array): boolean {
    if (!this.sender.tryMessage(stream, payload)) return false;
    this.#host.wantsFlush();
    return true;
  }

  schedule(stream: Stream): void {
    this.sender.schedule(stream);
    this.#host.wantsFlush();
  }

  countOpen(bytes: number): void {
    this.openBytes += bytes;
    this.#host.open.count(this, bytes);
  }

  countQueued(bytes: number): void {
    this.queuedBytes += bytes;
    this.#host.waiting.count(this, bytes);
  }

  countUnread(bytes: number): void {
    this.#host.unread.take(bytes);
  }

  widenReceive(stream: Stream, bytes: number): void {
    writeWindowUpdate(this.sender.out, stream.id, bytes);
    this.#host.wantsFlush();
  }

  borrowWindow(stream: Stream, bytes: number): () => void {
    return this.#largeMessages.borrow(bytes, () => {
      stream.receiveWindow.widen(bytes);
      this.widenReceive(stream, bytes);
    });
  }

  reset(stream: Stream, code: ErrorCode): void {
    this.streams.noteReset(stream.id);
    writeReset(this.sender.out, stream.id, code);
    this.#forget(stream);
    this.#host.wantsFlush();
  }

  releaseHandler(): void {
    this.#handlers--;
  }

  /**
   * Handles one frame. Ref: RFC 9113 §6.
   * @throws {ConnectionError | StreamError} If it is invalid.
   */
  #handle(
    type: number,
    flags: number,
    id: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    this.#block.check(type, id);
    if (!this.hasClientSettings && type !== FrameType.SETTINGS) {
      throw protocolError("the first frame is not SETTINGS");
    }
    switch (type) {
      case FrameType.DATA:
        return this.#onData(flags, id, bytes, start, end);
      case FrameType.HEADERS:
        return this.#onHeaders(flags, id, bytes, start, end);
      case FrameType.PRIORITY:
        return this.#onPriority(id, bytes, start, end);
      case FrameType.RST_STREAM:
        return this.#onReset(id, bytes, start, end);
      case FrameType.SETTINGS:
        return this.#onSettings(flags, id, bytes, start, end);
      case FrameType.PUSH_PROMISE:
        throw protocolError("a client cannot push");
      case FrameType.PING:
        return this.#onPing(flags, id, bytes, start, end);
      case FrameType.GOAWAY:
        if (id !== 0) throw protocolError("GOAWAY on a stream");
        if (end - start < 8) throw sizeError("GOAWAY");
        return;
      case FrameType.WINDOW_UPDATE:
        return this.#onWindowUpdate(id, bytes, start, end);
      case FrameType.CONTINUATION:
        return this.#onContinuation(flags, bytes, start, end);
      default:
        this.#guard.count("unknown frames");
    }
  }

  #onData(flags: number, id: number, bytes: Uint8Array, start: number, end: number): void {
    if (id === 0) throw protocolError("DATA on no stream");
    const endStream = (flags & Flag.END_STREAM) !== 0;
    const frameBytes = end - start;
    // The connection window is not checked for overruns: the stream windows bound memory.
    const increment = this.#window.credit(frameBytes);
    if (increment > 0) writeWindowUpdate(this.sender.out, 0, increment);
    if ((flags & Flag.PADDED) !== 0) {
      if (frameBytes === 0) throw sizeError("DATA");
      const padBytes = bytes[start++];
      end -= padBytes;
      if (end < start) throw protocolError("DATA padding exceeds the frame length");
    }
    if (start === end && !endStream) this.#guard.count("empty DATA");
    const stream = this.streams.get(id);
    if (stream === undefined) return this.#onDataOfNoStream(id);
    if (stream.isRemoteEnded) {
      throw new StreamError(id, ErrorCode.STREAM_CLOSED, "DATA after the end of a request");
    }
    if (!stream.receive(frameBytes)) {
      throw new StreamError(id, ErrorCode.FLOW_CONTROL_ERROR, "more data than the window allows");
    }
    const padding = frameBytes - (end - start);
    if (padding > 0) stream.creditPadding(padding);
    this.#checkContent(stream, end - start, endStream);
    this.#isOwedData = stream.owedContentBytes > 0;
    if (end > start) stream.consumer?.onData(bytes.subarray(start, end), endStream);
    // A complete request is always served, however much memory other requests hold.
    if (!endStream && stream.unreadBytes > 0 && this.#host.unread.isOverdrawn) {
      throw new StreamError(
        id,
        ErrorCode.ENHANCE_YOUR_CALM,
        `partially received requests exceed the server's limit of ${this.#host.unread.totalBytes} bytes`,
      );
    }
    if (endStream && !stream.isClosed) this.#endRemote(stream);
  }

  #onDataOfNoStream(id: number): void {
    if (this.streams.isIdle(id)) throw protocolError("DATA on a stream that was never opened");
    this.#guard.count("frames on closed streams");
    if (this.streams.wasReset(id)) return;
    throw new StreamError(id, ErrorCode.STREAM_CLOSED, "DATA on a closed stream");
  }

  #checkContent(stream: Stream, byteCount: number, endStream: boolean): void {
    if (stream.owedContentBytes < 0) return;
    stream.owedContentBytes -= byteCount;
    if (stream.owedContentBytes < 0 || (endStream && stream.owedContentBytes > 0)) {
      stream.owedContentBytes = -1;
      throw malformed(stream.id, "the body length does not match content-length");
    }
  }

  #onHeaders(flags: number, id: number, bytes: Uint8Array, start: number, end: number): void {
    if (id === 0) throw protocolError("HEADERS on no stream");
    if ((flags & Flag.PADDED) !== 0) {
      if (start === end) throw sizeError("HEADERS");
      end -= bytes[start++];
    }
    let dependency = 0;
    if ((flags & Flag.PRIORITY) !== 0) {
      dependency = readUint31(bytes, start);
      start += 5;
    }
    if (end < start) throw protocolError("HEADERS is too short for its flags");
    const endStream = (flags & Flag.END_STREAM) !== 0;
    if ((flags & Flag.END_HEADERS) === 0) {
      this.#block.begin(id, endStream, bytes.slice(start, end));
    } else {
      this.#onBlock(id, endStream, bytes, start, end);
    }
    if (dependency === id) throw malformed(id, "a stream depends on itself");
  }

  #onContinuation(flags: number, bytes: Uint8Array, start: number, end: number): void {
    const { streamId, endStream } = this.#block;
    const block = this.#block.add(flags, bytes.slice(start, end));
    if (block !== null) this.#onBlock(streamId, endStream, block, 0, block.length);
  }

  #onBlock(id: number, endStream: boolean, bytes: Uint8Array, start: number, end: number): void {
    // Decode even if the stream is rejected: later blocks refer to this one's table entries.
    const list = this.#decoder.decode(bytes, start, end);
    const stream = this.streams.get(id);
    if (stream !== undefined) this.#onTrailers(stream, list, endStream);
    else if (id > this.streams.lastId) this.#onRequest(id, list, endStream);
    else if ((id & 1) === 0 || this.streams.wasSkipped(id)) {
      throw protocolError("a new stream has a lower number than one before it");
    } else if (this.streams.wasReset(id)) this.#guard.count("frames on closed streams");
    else throw new ConnectionError(ErrorCode.STREAM_CLOSED, "HEADERS on a closed stream");
  }

  #onTrailers(stream: Stream, list: HeaderList, endStream: boolean): void {
    const { id } = stream;
    if (stream.isRemoteEnded) {
      throw new StreamError(id, ErrorCode.STREAM_CLOSED, "HEADERS after the end of a request");
    }
    if (!endStream) throw malformed(id, "trailers do not end the request");
    if (!areTrailers(list.fields)) throw malformed(id, "the trailers are malformed");
    this.#checkContent(stream, 0, true);
    this.#endRemote(stream);
  }

  #onRequest(id: number, list: HeaderList, endStream: boolean): void {
    if ((id & 1) === 0) throw protocolError("client stream IDs must be odd");
    this.streams.use(id);
    if (id > this.#lastStreamIdTaken || this.#isFull) {
      const reason = `too many concurrent streams: the limit is ${this.#limits.streamsMax}`;
      throw new StreamError(id, ErrorCode.REFUSED_STREAM, reason);
    }
    const { initialWindowBytes } = this.sender.peer;
    const stream = new Stream(id, this, initialWindowBytes, this.#receivedMs);
    stream.isRemoteEnded = endStream;
    if (list.isTooLarge) {
      this.#guard.count("malformed requests");
      this.streams.add(stream);
      stream.sendHeaders(HEADERS_TOO_LARGE, true);
      return;
    }
    const head = readRequestHead(list.fields);
    if (head === null) throw malformed(id, "the request's header fields are malformed");
    if (endStream && head.contentBytes > 0) {
      throw malformed(id, "the body length does not match content-length");
    }
    stream.owedContentBytes = head.contentBytes;
    this.#isOwedData = head.contentBytes > 0;
    this.streams.add(stream);
    stream.open(list.byteLength);
    this.#handlers++;
    stream.consumer = this.#host.onRequest(stream, head);
    if (this.#isDraining) stream.consumer.onGoAway?.();
    if (endStream && !stream.isClosed) stream.consumer?.onEnd();
  }

  #onPriority(id: number, bytes: Uint8Array, start: number, end: number): void {
    if (id === 0) throw protocolError("PRIORITY on no stream");
    this.#guard.count("PRIORITY");
    if (end - start !== 5) {
      throw new StreamError(id, ErrorCode.FRAME_SIZE_ERROR, "PRIORITY has a wrong size");
    }
    if (readUint31(bytes, start) === id) throw malformed(id, "a stream depends on itself");
  }

  #onReset(id: number, bytes: Uint8Array, start: number, end: number): void {
    if (end - start !== 4) throw sizeError("RST_STREAM");
    if (id === 0 || this.streams.isIdle(id)) {
      throw protocolError("RST_STREAM on a stream that was never opened");
    }
    const stream = this.streams.get(id);
    const isUnderWay = stream !== undefined &&
      this.#receivedMs - stream.openedMs >= this.#limits.floodResetMs;
    if (!isUnderWay) this.#guard.count("RST_STREAM");
    if (stream === undefined) return;
    this.#forget(stream);
    stream.consumer?.onAbort(readUint32(bytes, start), "the client has cancelled the request");
  }

  #onSettings(flags: number, id: number, bytes: Uint8Array, start: number, end: number): void {
    if (id !== 0) throw protocolError("SETTINGS on a stream");
    const isAck = (flags & Flag.ACK) !== 0;
    if (!this.hasClientSettings && isAck) throw protocolError("the first frame is not SETTINGS");
    this.hasClientSettings = true;
    this.#guard.count("SETTINGS", 1 + Math.floor(this.streams.size / STREAMS_PER_SETTING));
    if (isAck) {
      if (end > start) throw sizeError("SETTINGS");
      return this.#probes.onSettingsAck();
    }
    const before = this.sender.peer.initialWindowBytes;
    readSettings(this.sender.peer, bytes, start, end);
    this.sender.encoder.setTableBytesMax(this.sender.peer.headerTableBytes);
    const change = this.sender.peer.initialWindowBytes - before;
    for (const stream of change === 0 ? [] : this.streams.all()) {
      if (!stream.sendWindow.widen(change)) {
        throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "a stream's window is too large");
      }
      this.sender.schedule(stream);
    }
    writeSettingsAck(this.sender.out);
  }

  #onPing(flags: number, id: number, bytes: Uint8Array, start: number, end: number): void {
    if (id !== 0) throw protocolError("PING on a stream");
    if (end - start !== 8) throw sizeError("PING");
    this.#guard.count("PING");
    if ((flags & Flag.ACK) !== 0) {
      this.#onPingAck(bytes, start);
      return;
    }
    const payload = bytes.subarray(start, end);
    if (!this.#probes.hold(payload)) writePing(this.sender.out, payload, true);
    this.#keepalive.onPing(this.sender.framesSent, this.streams.size > 0);
  }

  #onWindowUpdate(id: number, bytes: Uint8Array, start: number, end: number): void {
    if (end - start !== 4) throw sizeError("WINDOW_UPDATE");
    const increment = readUint31(bytes, start);
    if (increment < TINY_BYTES) this.#guard.count("tiny WINDOW_UPDATE");
    if (id === 0) {
      if (increment === 0) throw protocolError("WINDOW_UPDATE with a zero increment");
      if (this.sender.window.widen(increment)) return;
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "the window is too large");
    }
    const stream = this.streams.get(id);
    if (stream === undefined) {
      if (this.streams.isIdle(id)) throw protocolError("WINDOW_UPDATE on a stream never opened");
      return;
    }
    if (increment === 0) throw malformed(id, "WINDOW_UPDATE with a zero increment");
    if (!stream.sendWindow.widen(increment)) {
      throw new StreamError(id, ErrorCode.FLOW_CONTROL_ERROR, "a stream's window is too large");
    }
    this.sender.schedule(stream);
  }
}

function protocolError(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.PROTOCOL_ERROR, message);
}

function sizeError(frame: string): ConnectionError {
  return new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, `${frame} has a wrong size`);
}

function malformed(streamId: number, message: string): StreamError {
  return new StreamError(streamId, ErrorCode.PROTOCOL_ERROR, message);
}
