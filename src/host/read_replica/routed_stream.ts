import { BaseStream } from "../../api/base_stream.ts";
import type { BidiStream } from "../../api/contract.ts";
import type { RpcError } from "../../base/rpc_error.ts";

/** A bidirectional stream that picks its implementation from its first request. */
export class RoutedStream<Q, A> extends BaseStream implements BidiStream<Q, A> {
  readonly #choose: (first: Q) => BidiStream<Q, A>;
  #chosen: BidiStream<Q, A> | null = null;

  constructor(choose: (first: Q) => BidiStream<Q, A>) {
    super();
    this.#choose = choose;
  }

  override get ended(): boolean {
    return super.ended || this.#chosen?.ended === true;
  }

  override get failure(): RpcError | null {
    return super.failure ?? this.#chosen?.failure ?? null;
  }

  get full(): boolean {
    return this.#chosen?.full === true;
  }

  /** @throws {RpcError} if `choose` rejects the first request */
  send(request: Q): void {
    if (this.ended) return;
    this.#chosen ??= this.#choose(request);
    this.#chosen.send(request);
    this.wakeUp();
  }

  take(): A | null {
    return this.#chosen?.take() ?? null;
  }

  async readable(): Promise<void> {
    if (this.ended) return;
    if (this.#chosen === null) await new Promise<void>((resolve) => this.wake = resolve);
    else await this.#chosen.readable();
  }

  override async drained(): Promise<void> {
    await this.#chosen?.drained();
  }

  release(failure: RpcError | null): void {
    this.#chosen?.end(failure);
  }
}
