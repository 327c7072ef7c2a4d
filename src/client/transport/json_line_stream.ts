import type { Clock } from "../../base/clock.ts";
import type { Delay } from "../../base/delay.ts";
import { fromJson } from "../../proto/json.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { errorFromStatus, isLoginExpired, KvorumError } from "../errors.ts";
import type { ClientStream } from "./transport.ts";

/**
 * A watch without heartbeats receives a progress notification at least every ten minutes. After
 * missing two, the stream is considered dead.
 */
const SILENCE_MS = 1_500_000;
/** A gRPC status code. */
const UNAUTHENTICATED = 16;

/** How long (ms) a stream may be silent before it is considered dead. */
export interface SilenceLimits {
  /** Until the response's headers. */
  readonly openMs: number;
  /** Once the server has shown, by an empty line, that it sends heartbeats. */
  readonly heartbeatMs: number;
  /** Once it has reported its delay, which it does more often. */
  readonly reportMs?: number;
}

interface JsonLine {
  readonly delay?: Delay;
  readonly result?: { readonly cancel_reason?: string };
  readonly error?: { readonly code?: number; readonly message?: string };
}

/**
 * A stream of newline-delimited JSON in a response body. It reads on demand, which gives
 * backpressure.
 */
export class JsonLineStream<A extends object, Q = never> implements ClientStream<A, Q> {
  /** Receives the server's reports, if it sends any. It may throw to fail the stream. */
  onDelay: (delay: Delay) => void = () => {};
  /** Receives each message before the reader does. It may throw to fail the stream. */
  onResult: (result: object) => void = () => {};
  /** Called when the stream times out. */
  onSilence: () => void = () => {};
  readonly #schema: MessageSchema<A>;
  readonly #clock: Clock;
  readonly #dropToken: (() => void) | null;
  readonly #cancelling = new AbortController();
  readonly #request: (signal: AbortSignal, further: readonly Q[]) => Promise<Response>;
  /** The messages that follow the first in the request's body. Null once that has been sent. */
  #further: Q[] | null = [];
  /**
   * Kept while its body is read. Why: Deno cannot abort a body whose response was
   * garbage-collected, and the read would never end.
   */
  #response: Response | null = null;
  #reader: ReadableStreamDefaultReader<string> | null = null;
  #lines: string[] = [];
  #rest = "";
  readonly #limits: SilenceLimits;
  #silenceMs = SILENCE_MS;

  /** @param dropToken Discards the request's token, or null if the client cannot log in. */
  constructor(
    schema: MessageSchema<A>,
    clock: Clock,
    dropToken: (() => void) | null,
    request: (signal: AbortSignal, further: readonly Q[]) => Promise<Response>,
    limits: SilenceLimits = { openMs: SILENCE_MS, heartbeatMs: SILENCE_MS },
  ) {
    this.#limits = limits;
    this.#schema = schema;
    this.#clock = clock;
    this.#dropToken = dropToken;
    this.#request = request;
  }

  async next(): Promise<A | null> {
    try {
      this.#reader ??= await this.#within(this.#limits.openMs, this.#start());
      for (;;) {
        const text = this.#lines.shift() ?? await this.#readLine(this.#reader);
        if (text === null) return null;
        const line: JsonLine = JSON.parse(text);
        if (line.delay === undefined) return this.#message(line);
        this.#silenceMs = this.#limits.reportMs ?? this.#silenceMs;
        this.onDelay(line.delay);
      }
    } catch (error) {
      const { aborted, reason } = this.#cancelling.signal;
      if (reason instanceof KvorumError) throw reason;
      if (aborted) return null;
      if (error instanceof KvorumError && isLoginExpired(error)) this.#dropToken?.();
      if (error instanceof KvorumError) throw error;
      throw new KvorumError("UNAVAILABLE", String(error), { retryable: true, cause: error });
    }
  }

  async #readLine(reader: ReadableStreamDefaultReader<string>): Promise<string | null> {
    while (this.#lines.length === 0) {
      const { value, done } = await this.#within(this.#silenceMs, reader.read());
      if (done) return null;
      const lines = (this.#rest + value).split("\n");
      this.#rest = lines.pop() as string;
      if (lines.includes("")) this.#silenceMs = this.#limits.heartbeatMs;
      this.#lines = lines.filter((line) => line !== "");
    }
    return this.#lines.shift() as string;
  }

  send(request: Q): void {
    if (this.#further === null) {
      throw new KvorumError("UNIMPLEMENTED", "a stream over fetch cannot send once it has begun");
    }
    this.#further.push(request);
  }

  cancel(): void {
    this.#cancelling.abort();
  }

  /** A reader never notices a connection that a proxy holds, or that broke during a suspension. */
  #within<T>(timeoutMs: number, pending: Promise<T>): Promise<T> {
    const timer = this.#clock.after(Math.min(timeoutMs, SILENCE_MS), () => {
      this.onSilence();
      this.#cancelling.abort(
        new KvorumError("UNAVAILABLE", "the stream timed out without a message", {
          retryable: true,
          cause: new Error(`no response for ${timeoutMs} ms`),
        }),
      );
    });
    return pending.finally(() => timer.stop());
  }

  async #start(): Promise<ReadableStreamDefaultReader<string>> {
    const further = this.#further ?? [];
    this.#further = null;
    const response = this.#response = await this.#request(this.#cancelling.signal, further);
    if (response.body === null) throw new Error("the response has no body");
    // The signal ends the read even if the `fetch` function does not pass the abort on to the body.
    const { signal } = this.#cancelling;
    return response.body.pipeThrough(new TextDecoderStream(), { signal }).getReader();
  }

  #message({ result, error }: JsonLine): A {
    const mayLogIn = this.#dropToken !== null;
    if (result) this.onResult(result);
    if (result?.cancel_reason) {
      // etcd reports an expired token by cancelling the watch.
      const reason = errorFromStatus(UNAUTHENTICATED, result.cancel_reason, mayLogIn);
      if (isLoginExpired(reason)) throw reason;
    }
    if (error === undefined) return fromJson(this.#schema, result);
    const { code, message = "refused" } = error;
    throw code === undefined ? new Error(message) : errorFromStatus(code, message, mayLogIn);
  }
}
