/**
 * The server side of gRPC over HTTP/2. `openCall` starts a call on a stream, `MessageAssembler`
 * splits its data into messages, and `handler.ts` defines the handlers that serve them.
 */
import { GrpcCode, RpcError } from "../../../base/rpc_error.ts";
import { HeaderField } from "../hpack/header_field.ts";
import type { RequestHead } from "../request_head.ts";
import type { Stream, StreamConsumer } from "../stream.ts";
import { type CallHost, CallState, RESPONSE_HEAD, statusFields } from "./call_state.ts";
import type { GrpcHandler, GrpcStreamCall, LargeMessage } from "./handler.ts";
import type { ErrorCode } from "../error_code.ts";
import { MessageAssembler, PREFIX_BYTES } from "./message_assembler.ts";
import { parseTimeoutMs } from "./timeout.ts";
import { UnreadMessages } from "./unread_messages.ts";

const GRPC = "application/grpc";
const ACCEPTS = new HeaderField("grpc-accept-encoding", "identity");

/** The consumer of a stream that was already rejected. */
const DONE: StreamConsumer = { onData() {}, onEnd() {}, onAbort() {}, onDrained() {} };

/** Whether a request is meant for gRPC, well-formed or not. */
export function isGrpc(head: RequestHead): boolean {
  return head.contentType.startsWith(GRPC);
}

/** Starts a gRPC call, or rejects it if it is malformed or its method is unknown. */
export function openCall(
  stream: Stream,
  head: RequestHead,
  handlerOf: (path: string, head: RequestHead) => GrpcHandler | null,
  context: CallHost,
): StreamConsumer {
  const refused = refusalOf(head);
  const handler = refused === null ? handlerOf(head.path, head) : null;
  if (refused !== null || handler === null) {
    const [status, code, message] = refused ?? [200, GrpcCode.UNIMPLEMENTED, unknown(head.path)];
    refuse(stream, status, code, message);
    return DONE;
  }
  const timeoutMs = head.grpcTimeout === "" ? Infinity : parseTimeoutMs(head.grpcTimeout)!;
  if (handler.kind === "unary") return new UnaryExchange(stream, head, context, timeoutMs, handler);
  const exchange = new StreamExchange(stream, head, context, timeoutMs);
  exchange.run(handler);
  return exchange;
}

/** The HTTP status, gRPC code and grpc-go's message for a malformed call, or null. */
function refusalOf(head: RequestHead): [number, number, string] | null {
  const { method, contentType, grpcEncoding, grpcTimeout } = head;
  if (method !== "POST") {
    const message = `Received a HEADERS frame with :method "${method}" which should be POST`;
    return [405, GrpcCode.INTERNAL, message];
  }
  if (contentType.length > GRPC.length && !"+;".includes(contentType[GRPC.length])) {
    const message = `invalid gRPC request content-type "${contentType}"`;
    return [415, GrpcCode.INVALID_ARGUMENT, message];
  }
  if (grpcTimeout !== "" && parseTimeoutMs(grpcTimeout) === null) {
    return [400, GrpcCode.INTERNAL, `malformed grpc-timeout: "${grpcTimeout}"`];
  }
  if (grpcEncoding !== "" && grpcEncoding !== "identity") {
    const message = `grpc: Decompressor is not installed for grpc-encoding "${grpcEncoding}"`;
    return [200, GrpcCode.UNIMPLEMENTED, message];
  }
  return null;
}

/** grpc-go's message for an unknown method. */
function unknown(path: string): string {
  const slash = path.lastIndexOf("/");
  if (slash <= 0) return `malformed method name: "${path}"`;
  return `unknown method ${path.slice(slash + 1)} for service ${path.slice(1, slash)}`;
}

function refuse(stream: Stream, status: number, code: number, message: string): void {
  const head = status === 200 ? RESPONSE_HEAD : [statusField(status), ...RESPONSE_HEAD.slice(1)];
  const extra = code === GrpcCode.UNIMPLEMENTED ? [ACCEPTS] : [];
  stream.sendHeaders([...head, ...extra, ...statusFields(code, message)], true);
  stream.releaseHandler();
}

function statusField(status: number): HeaderField {
  return new HeaderField(":status", String(status));
}

/** A unary call. */
class UnaryExchange extends CallState implements StreamConsumer {
  readonly #handler: GrpcHandler & { kind: "unary" };
  #assembler: MessageAssembler | null = null;
  #request: Uint8Array | null = null;
  #isHandling = false;

  constructor(
    stream: Stream,
    head: RequestHead,
    context: CallHost,
    timeoutMs: number,
    handler: GrpcHandler & { kind: "unary" },
  ) {
    super(stream, head, context, timeoutMs);
    this.#handler = handler;
  }

  onData(bytes: Uint8Array, isLast: boolean): void {
    if (this.isOver) return;
    if (!isLast) this.startReceiveTimeout();
    try {
      this.#assembler ??= new MessageAssembler(
        this.context.messageBytesMax,
        (message) => this.#onRequest(message),
        (byteCount) => this.stream.expect(byteCount),
      );
      this.#assembler.push(bytes);
      // Safety: copy the message, so that a slow client cannot pin the whole chunk that it arrived
      // in.
      if (!isLast && this.#request !== null) this.#request = this.#request.slice();
    } catch (error) {
      this.failWith(error);
      this.release();
    }
  }

  #onRequest(message: Uint8Array): void {
    if (this.#request !== null) {
      throw new RpcError(GrpcCode.INTERNAL, "cardinality violation: a second request message");
    }
    this.#request = message;
  }

  onEnd(): void {
    if (this.isOver) return;
    this.stopReceiveTimeout();
    if (this.#request === null || !this.#assembler?.isEmpty) {
      this.fail(GrpcCode.INTERNAL, "cardinality violation: not one whole request message");
      this.release();
      return;
    }
    // Credit only now: until the request ends, its message is held and counts as unread.
    this.stream.credit(PREFIX_BYTES + this.#request.length);
    this.#isHandling = true;
    try {
      const response = this.#handler.handle(this.#request, this);
      if (!(response instanceof Uint8Array)) {
        response.then((bytes) => this.#onResponse(bytes), (error) => this.#onFailure(error));
      } else this.#onResponse(response);
    } catch (error) {
      this.#onFailure(error);
    }
  }

  #onResponse(response: Uint8Array | LargeMessage): void {
    this.release();
    if (this.isOver) return;
    if (response instanceof Uint8Array) {
      this.send(response);
      this.succeed();
    } else {
      this.sendLarge(response).then(() => this.succeed(), (error) => this.abandon(error));
    }
  }

  #onFailure(error: unknown): void {
    this.release();
    if (!this.isOver) this.failWith(error);
  }

  override onAbort(code: ErrorCode, reason: string): void {
    super.onAbort(code, reason);
    if (!this.#isHandling) this.release();
  }
}

/** A pending promise. */
interface Waiter<T> {
  resolve(value: T): void;
  reject(reason: RpcError): void;
}

/** A streaming call, with flow control in both directions. */
class StreamExchange extends CallState implements StreamConsumer, GrpcStreamCall {
  readonly #assembler: MessageAssembler;
  readonly #unread = new UnreadMessages();
  #hasEnded = false;
  #receiving: Waiter<Uint8Array | null> | null = null;
  #isDraining = false;

  constructor(stream: Stream, head: RequestHead, context: CallHost, timeoutMs: number) {
    super(stream, head, context, timeoutMs);
    this.#assembler = new MessageAssembler(
      context.messageBytesMax,
      (message) => this.#onMessage(message),
      (byteCount) => stream.expect(byteCount),
    );
    this.onCancel((reason) => this.#onCancel(reason));
  }

  /** Runs the handler, and ends the call when it returns. */
  async run(handler: GrpcHandler & { kind: "stream" }): Promise<void> {
    try {
      await handler.handle(this);
      this.succeed();
    } catch (error) {
      if (!this.isOver) this.failWith(error);
    }
    this.release();
  }

  get hasNext(): boolean {
    return !this.#unread.isEmpty;
  }

  receive(): Promise<Uint8Array | null> {
    const message = this.#unread.take();
    if (message !== null) {
      this.stream.credit(PREFIX_BYTES + message.length);
      this.stopReceiveTimeout();
      this.#awaitNext();
      return Promise.resolve(message);
    }
    if (this.#isDraining && !this.#hasEnded) this.#leave();
    const { cancelled } = this;
    if (cancelled !== null) return Promise.reject(cancelled);
    if (this.#hasEnded) return Promise.resolve(null);
    if (this.#receiving !== null) throw new TypeError("receive() waits already: one at a time");
    return new Promise((resolve, reject) => this.#receiving = { resolve, reject });
  }

  override send(message: Uint8Array): boolean {
    if (this.isOver) return false;
    if (!this.isWritable) {
      throw new RangeError("Cannot send: the queue is full; wait for drained()");
    }
    super.send(message);
    return this.isWritable;
  }

  override async sendLarge(message: LargeMessage): Promise<void> {
    try {
      await super.sendLarge(message);
      await this.drained();
    } catch (error) {
      this.abandon(error);
      throw error;
    }
  }

  onData(bytes: Uint8Array): void {
    if (this.isOver) return;
    try {
      this.#assembler.push(bytes);
      this.#awaitNext();
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      this.abort(error);
    }
  }

  /**
   * Received data must be completed and read within the timeout, because it holds shared memory.
   */
  #awaitNext(): void {
    if (!this.#unread.isEmpty || !this.#assembler.isEmpty) this.startReceiveTimeout();
  }

  #onMessage(message: Uint8Array): void {
    const waiter = this.#receiving;
    if (waiter === null) {
      this.#unread.add(message);
      return;
    }
    this.stopReceiveTimeout();
    this.#receiving = null;
    this.stream.credit(PREFIX_BYTES + message.length);
    waiter.resolve(message);
  }

  onEnd(): void {
    this.#hasEnded = true;
    if (!this.#assembler.isEmpty) {
      this.abort(new RpcError(GrpcCode.INTERNAL, "unexpected EOF"));
    }
    this.#receiving?.resolve(null);
    this.#receiving = null;
  }

  /** A stream may never end on its own, so end it as soon as it waits for the client. */
  onGoAway(): void {
    this.#isDraining = true;
    if (this.#receiving !== null) this.#leave();
  }

  #leave(): void {
    this.abort(
      new RpcError(GrpcCode.UNAVAILABLE, "the server is shutting down; retry on another member"),
    );
  }

  #onCancel(reason: RpcError): void {
    this.#unread.clear();
    this.#receiving?.reject(reason);
    this.#receiving = null;
  }
}
