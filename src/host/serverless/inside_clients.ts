import { KvorumError } from "../../client/errors.ts";
import type { ClientTransport } from "../../client/transport/transport.ts";

/**
 * The clients inside an instance. They have no other instance to fail over to, so they end with
 * this one instead of retrying until their deadlines.
 */
export class InsideClients {
  readonly #transports = new Set<ClientTransport>();
  #isClosed = false;
  #failure: KvorumError | null = null;

  /** The error of every call, if the instance has failed. */
  get failure(): KvorumError | null {
    return this.#failure;
  }

  /** Tracks a client's transport until it closes. */
  add(transport: ClientTransport): void {
    this.#transports.add(transport);
    transport.status?.ended.addEventListener("abort", () => this.#transports.delete(transport));
    if (this.#isClosed) this.close();
  }

  /** Makes all current and future clients fail with the instance's failure. */
  fail(cause: Error): void {
    const message = `the store has stopped: ${cause.message}`;
    this.#failure = new KvorumError("FAILED_PRECONDITION", message, { cause });
    this.close();
  }

  /** Closes all current and future clients. */
  close(): void {
    this.#isClosed = true;
    for (const transport of this.#transports) {
      if (this.#failure !== null) transport.status?.failed(this.#failure);
      transport.close();
    }
  }
}
