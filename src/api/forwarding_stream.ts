import type { Clock, Stoppable } from "../base/clock.ts";
import type { RpcError } from "../base/rpc_error.ts";
import type { BidiStream } from "./contract.ts";
import { rpcError } from "./errors.ts";

/**
 * A stream that delegates to another; the base class of stream wrappers. Every protocol calls
 * `end`, however the stream ended.
 */
export class ForwardingStream<Q, A> implements BidiStream<Q, A> {
  readonly #inner: BidiStream<Q, A>;

  constructor(inner: BidiStream<Q, A>) {
    this.#inner = inner;
  }

  get ended(): boolean {
    return this.#inner.ended;
  }

  get failure(): RpcError | null {
    return this.#inner.failure;
  }

  get full(): boolean {
    return this.#inner.full;
  }

  send(request: Q): void {
    this.#inner.send(request);
  }

  take(): A | null {
    return this.#inner.take();
  }

  readable(): Promise<void> {
    return this.#inner.readable();
  }

  drained(): Promise<void> {
    return this.#inner.drained();
  }

  notifyProgress(): void {
    this.#inner.notifyProgress?.();
  }

  end(failure?: RpcError | null): void {
    this.#inner.end(failure);
  }
}

/** A stream that ends when its caller's token expires, which makes the client log in again. */
export class ExpiringStream<Q, A> extends ForwardingStream<Q, A> {
  readonly #expiry: () => number;
  readonly #clock: Clock;
  #expiresAtMs = Infinity;
  #timer: Stoppable | null = null;

  /** @param expiry Returns the Unix time, or infinity while none is known. */
  constructor(inner: BidiStream<Q, A>, expiry: () => number, clock: Clock) {
    super(inner);
    this.#expiry = expiry;
    this.#clock = clock;
  }

  override take(): A | null {
    if (this.ended) return null;
    if (this.#timer === null && (this.#expiresAtMs = this.#expiry()) < Infinity) {
      const leftMs = Math.max(0, this.#expiresAtMs - this.#clock.wallMs());
      this.#timer = this.#clock.after(leftMs, () => this.#expire());
    }
    // Safety: the timer is late after the process was suspended.
    if (this.#timer === null || this.#clock.wallMs() < this.#expiresAtMs) return super.take();
    this.#expire();
    return null;
  }

  override end(failure?: RpcError | null): void {
    this.#timer?.stop();
    super.end(failure);
  }

  #expire(): void {
    this.end(rpcError("invalid auth token"));
  }
}
