import { ByteWriter } from "../../base/byte_writer.ts";
import { ErrorCode } from "./error_code.ts";
import { HeaderField } from "./hpack/header_field.ts";
import type { CallHost } from "./grpc/call_state.ts";
import type { Expiring } from "./grpc/deadlines.ts";
import type { RequestHead } from "./request_head.ts";
import { DEFAULT_WINDOW_BYTES } from "./settings.ts";
import type { Stream, StreamConsumer } from "./stream.ts";

/** Serves a request, as on HTTP/1.1. */
export type FetchHandler = (request: Request) => Response | Promise<Response>;

/** Connection-specific headers, which HTTP/2 forbids. Ref: RFC 9113 §8.2.2. */
const CONNECTION_FIELDS = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** Serves a non-gRPC request through a fetch handler. */
export class FetchExchange implements StreamConsumer, Expiring {
  readonly #stream: Stream;
  readonly #head: RequestHead;
  readonly #body: RequestBody;
  readonly #handler: FetchHandler;
  readonly #context: CallHost;
  /** When a small body must be complete. */
  readonly expiresAtMs: number;
  readonly #abort = new AbortController();
  #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
  #isRunning = false;
  #onWritable: (() => void) | null = null;

  constructor(stream: Stream, head: RequestHead, handler: FetchHandler, context: CallHost) {
    this.#handler = handler;
    this.#stream = stream;
    this.#head = head;
    this.#context = context;
    this.expiresAtMs = context.clock.nowMs() + context.unfinishedMs;
    this.#body = new RequestBody((byteCount) => stream.credit(byteCount));
  }

  /**
   * Runs the handler once a small request is complete, or at once if the body may be large. Why
   * wait: handlers let the runtime buffer small bodies, outside any memory budget.
   */
  begin(): void {
    if (this.#stream.isRemoteEnded) return;
    const { contentBytes } = this.#head;
    const isSmall = contentBytes >= 0 && contentBytes <= DEFAULT_WINDOW_BYTES;
    if (this.#mayHaveBody && !isSmall) return void this.#run();
    this.#stream.expect(contentBytes);
    this.#context.deadlines.add(this);
  }

  onDeadline(): void {
    this.#refuse(408);
    this.#stream.releaseHandler();
  }

  get #mayHaveBody(): boolean {
    const { method } = this.#head;
    return method !== "GET" && method !== "HEAD";
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    this.#context.deadlines.delete(this);
    try {
      const request = this.#request();
      if (request === null) this.#refuse(this.#head.method === "CONNECT" ? 501 : 400);
      else await this.#respond(await this.#handler(request));
    } catch (error) {
      if (!this.#abort.signal.aborted) {
        this.#report(error);
        if (this.#reader === null) this.#refuse(500);
        else this.#stream.reset(ErrorCode.INTERNAL_ERROR);
      }
    }
    this.#body.abandon();
    this.#stream.releaseHandler();
  }

  #request(): Request | null {
    const { method, scheme, authority, path } = this.#head;
    if (scheme !== "http" && scheme !== "https") return null;
    const hasBody = this.#mayHaveBody && !(this.#stream.isRemoteEnded && this.#body.isEmpty);
    const init: RequestInit & { duplex: "half" } = {
      method,
      headers: this.#requestHeaders(),
      signal: this.#abort.signal,
      body: hasBody ? this.#body.readable : null,
      duplex: "half",
    };
    try {
      return new Request(`${scheme}://${authority || "localhost"}${path}`, init);
    } catch (error) {
      // `Request` rejects some methods, and invalid URLs.
      if (error instanceof TypeError) return null;
      throw error;
    }
  }

  #requestHeaders(): Headers {
    const headers = new Headers();
    const cookies: string[] = [];
    for (const { name, value } of this.#head.fields) {
      // A client may split its cookies across fields. Ref: RFC 9113 §8.2.3.
      if (name === "cookie") cookies.push(value);
      else headers.append(name, value);
    }
    if (cookies.length > 0) headers.set("cookie", cookies.join("; "));
    if (this.#head.authority !== "") headers.set("host", this.#head.authority);
    return headers;
  }

  async #respond(response: Response): Promise<void> {
    const fields = [new HeaderField(":status", String(response.status))];
    for (const [name, value] of response.headers) {
      if (!CONNECTION_FIELDS.has(name)) fields.push(new HeaderField(name, value));
    }
    const { body } = response;
    if (body === null || this.#head.method === "HEAD" || this.#abort.signal.aborted) {
      this.#stream.sendHeaders(fields, true);
      await body?.cancel();
      return;
    }
    this.#stream.sendHeaders(fields, false);
    this.#reader = body.getReader();
    await this.#sendBody(this.#reader);
  }

  async #sendBody(reader: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    for (;;) {
      const { done, value } = await reader.read();
      if (done || this.#abort.signal.aborted) break;
      this.#stream.sendData(value);
      if (this.#isFull) await new Promise<void>((resolve) => this.#onWritable = resolve);
    }
    this.#stream.end(null);
  }

  #report(error: unknown): void {
    this.#context.onEvent({ kind: "handler_error", path: this.#head.path, error });
  }

  get #isFull(): boolean {
    const { queuedBytes, isClosed } = this.#stream;
    return queuedBytes >= this.#context.streamQueueBytesMax && !isClosed;
  }

  #refuse(status: number): void {
    this.#stream.sendHeaders([new HeaderField(":status", String(status))], true);
  }

  onData(bytes: Uint8Array): void {
    this.#body.add(bytes);
  }

  onEnd(): void {
    this.#body.end();
    if (!this.#isRunning) this.#run();
  }

  onAbort(_code: ErrorCode, reason: string): void {
    if (!this.#isRunning) {
      this.#context.deadlines.delete(this);
      this.#stream.releaseHandler();
    }
    const error = new DOMException(reason, "AbortError");
    this.#body.fail(error);
    this.#abort.abort(error);
    this.#reader?.cancel(error).catch((failure) => {
      // A response that streams the request's body fails with the same error.
      if (failure !== error) this.#report(failure);
    });
    this.#onWritable?.();
  }

  onDrained(): void {
    if (this.#onWritable === null || this.#isFull) return;
    this.#onWritable();
    this.#onWritable = null;
  }
}

/** A request body as a `ReadableStream`, with backpressure through the stream's window. */
class RequestBody {
  readonly readable: ReadableStream<Uint8Array>;
  readonly #onRead: (bytes: number) => void;
  /**
   * Unread data, in one buffer: a list of tiny parts would take far more memory than their bytes.
   */
  readonly #waiting = new ByteWriter(1);
  #controller: ReadableStreamDefaultController<Uint8Array> | null = null;
  #isEnded = false;
  #isAbandoned = false;
  /** Resumes a pending read. */
  #onMore: (() => void) | null = null;

  /** @param onRead Called with the bytes that were read or discarded, to replenish the window. */
  constructor(onRead: (bytes: number) => void) {
    this.#onRead = onRead;
    this.readable = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#pull(),
        cancel: () => this.abandon(),
      },
      { highWaterMark: 0 },
    );
  }

  /** Whether no data is buffered. */
  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  #pull(): Promise<void> | void {
    if (this.#waiting.length > 0 || this.#isEnded) return this.#next();
    return new Promise((resolve) =>
      this.#onMore = () => {
        this.#onMore = null;
        this.#next();
        resolve();
      }
    );
  }

  #next(): void {
    if (this.#waiting.length > 0) {
      const part = this.#waiting.copy();
      this.#waiting.reset();
      this.#controller?.enqueue(part);
      this.#onRead(part.length);
    } else {
      this.#controller?.close();
      this.#controller = null;
    }
  }

  /** Appends received data. */
  add(bytes: Uint8Array): void {
    if (this.#isAbandoned) {
      this.#onRead(bytes.length);
      return;
    }
    this.#waiting.raw(bytes);
    this.#onMore?.();
  }

  /** Marks the end of the body. */
  end(): void {
    this.#isEnded = true;
    this.#onMore?.();
  }

  /** Fails the body, because the rest will never arrive. */
  fail(reason: Error): void {
    this.#isEnded = true;
    this.#waiting.reset();
    this.#controller?.error(reason);
    this.#controller = null;
    this.#onMore?.();
  }

  /** Discards the buffered data and all that follows. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#controller = null;
    this.#onMore?.();
    const byteCount = this.#waiting.length;
    this.#waiting.reset();
    if (byteCount > 0) this.#onRead(byteCount);
  }
}
