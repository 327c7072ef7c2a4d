import type { Clock, Stoppable } from "../../base/clock.ts";

/** The most confirmation requests in flight. Further reads wait for a response. */
const IN_FLIGHT_MAX = 16;
/** Without a response in this time, the waiting reads are forwarded to the cluster. */
export const RESPONSE_TIMEOUT_MS = 2_000;

/** One confirmation request, shared by all reads that start in the same event-loop turn. */
interface ConfirmRequest {
  readonly id: number;
  /** The timeout of the response. */
  timer: Stoppable | null;
  readonly isConfirmed: Promise<boolean>;
  readonly resolve: (isConfirmed: boolean) => void;
}

/**
 * Makes reads from the copy linearizable. On the feed, the response to a confirmation request
 * follows every write that was committed before the request, so the copy is then recent enough.
 *
 * Safety: a request that has been sent never serves a read that starts after it.
 */
export class Confirmations {
  readonly #clock: Clock;
  #lastId = 0;
  #confirmedId = 0;
  /** Sends a request on the feed; null while no feed is open. */
  #send: ((id: number) => void) | null = null;
  /** The requests in flight, oldest first. */
  #sent: ConfirmRequest[] = [];
  /** The request that new reads join. It has not been sent yet. */
  #next: ConfirmRequest | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The ID of the newest request. */
  get lastId(): number {
    return this.#lastId;
  }

  /** The ID of the newest request that the cluster has confirmed. */
  get confirmedId(): number {
    return this.#confirmedId;
  }

  /** Allocates a request ID, also for the confirmation that is part of opening a feed. */
  nextId(): number {
    return ++this.#lastId;
  }

  /** Starts sending requests on a newly opened feed. */
  open(send: (id: number) => void): void {
    this.#send = send;
  }

  /** Fails the pending requests, because the feed has ended. */
  close(): void {
    this.#send = null;
    this.#failAll();
  }

  /**
   * Resolves to true once the copy has every write committed before this call, or to false if the
   * cluster does not confirm that.
   */
  request(): Promise<boolean> {
    if (this.#send === null) return Promise.resolve(false);
    if (this.#next === null) {
      const { promise: isConfirmed, resolve } = Promise.withResolvers<boolean>();
      this.#next = { id: this.nextId(), timer: null, isConfirmed, resolve };
      this.#clock.defer(() => this.#sendNext());
    }
    return this.#next.isConfirmed;
  }

  /** Resolves all requests up to and including `id`. */
  confirmThrough(id: number): void {
    this.#confirmedId = Math.max(this.#confirmedId, id);
    while (this.#sent.length > 0 && this.#sent[0].id <= id) settle(this.#sent.shift()!, true);
    this.#sendNext();
  }

  #sendNext(): void {
    const request = this.#next;
    if (request === null || this.#send === null || this.#sent.length >= IN_FLIGHT_MAX) return;
    this.#next = null;
    this.#sent.push(request);
    request.timer = this.#clock.after(RESPONSE_TIMEOUT_MS, () => this.#failAll());
    this.#send(request.id);
  }

  #failAll(): void {
    const pending = this.#next === null ? this.#sent : [...this.#sent, this.#next];
    this.#sent = [];
    this.#next = null;
    for (const request of pending) settle(request, false);
  }
}

function settle({ timer, resolve }: ConfirmRequest, isConfirmed: boolean): void {
  timer?.stop();
  resolve(isConfirmed);
}
