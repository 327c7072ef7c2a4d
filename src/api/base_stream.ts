import type { RpcError } from "../base/rpc_error.ts";

/** The part that all implementations of `BidiStream` share: how one ends, and wakes its reader. */
export abstract class BaseStream {
  /** Resolves the pending `readable`, if there is one. */
  wake: (() => void) | null = null;
  #isEnded = false;
  #failure: RpcError | null = null;

  get ended(): boolean {
    return this.#isEnded;
  }

  get failure(): RpcError | null {
    return this.#failure;
  }

  /** Resolves at once, as for a stream that is never `full`. */
  drained(): Promise<void> {
    return Promise.resolve();
  }

  /** Ends the stream, with an error if the server is ending it. */
  end(failure: RpcError | null = null): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#failure = failure;
    this.release(failure);
    this.wakeUp();
  }

  /** Resolves a pending `readable`. */
  wakeUp(): void {
    this.wake?.();
    this.wake = null;
  }

  /** Frees what the stream holds. Only `end` calls it, and only once. */
  abstract release(failure: RpcError | null): void;
}
