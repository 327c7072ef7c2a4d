import type { RequestBody } from "./request_body.ts";
import type { RequestHead } from "./request_head.ts";

/**
 * A lightweight `Request`. Rarely used members delegate to a real one, which is created on first
 * use.
 *
 * Why: constructing a `Request` takes longer than serving a small request, especially with a
 * signal.
 */
class IncomingRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  readonly #source: RequestBody;
  readonly #hasBody: boolean;
  #body: ReadableStream<Uint8Array<ArrayBuffer>> | null = null;
  readonly #gone: () => AbortSignal;
  #platform: Request | null = null;

  constructor({ method, url, headers }: RequestHead, body: RequestBody, gone: () => AbortSignal) {
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.#source = body;
    this.#hasBody = !body.isOver;
    this.#gone = gone;
  }

  get signal(): AbortSignal {
    return this.#gone();
  }

  get body(): ReadableStream<Uint8Array<ArrayBuffer>> | null {
    if (this.#hasBody) this.#body ??= streamOf(this.#source);
    return this.#body;
  }

  async bytes(): Promise<Uint8Array<ArrayBuffer>> {
    const whole = this.#body === null ? this.#source.takeWhole() : null;
    return whole ?? await this.platform.bytes();
  }

  get platform(): Request {
    const { method, url, headers, body, signal } = this;
    // Node.js requires `duplex` for a stream body.
    const init = { method, headers, body, signal, duplex: "half" };
    return this.#platform ??= new Request(url, init);
  }
}

for (const name of Object.getOwnPropertyNames(Request.prototype) as (keyof Request)[]) {
  if (name in IncomingRequest.prototype) continue;
  Object.defineProperty(IncomingRequest.prototype, name, {
    get(this: IncomingRequest) {
      const value = this.platform[name];
      return typeof value === "function" ? value.bind(this.platform) : value;
    },
  });
}

function streamOf(source: RequestBody): ReadableStream<Uint8Array<ArrayBuffer>> {
  return new ReadableStream<Uint8Array<ArrayBuffer>>(
    {
      async pull(controller) {
        const part = await source.next();
        if (part === null) controller.close();
        else controller.enqueue(part);
      },
    },
    { highWaterMark: 0 },
  );
}

/** Creates a request. `gone` returns the signal that aborts when the client disconnects. */
export function incomingRequest(
  head: RequestHead,
  body: RequestBody,
  gone: () => AbortSignal,
): Request {
  return new IncomingRequest(head, body, gone) as unknown as Request;
}
