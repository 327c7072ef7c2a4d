import type { Host } from "../../backend/backend.ts";
import type { Stoppable } from "../../base/clock.ts";
import { type Delay, DELAY_CHECK_MS, NO_DELAY } from "../../base/delay.ts";

/** Receives a server's delay. */
interface Subscriber {
  sendDelay(delay: Delay): void;
}

/** Sends each change of a host's delay to the clients that have another endpoint. */
export class DelayReports {
  readonly #host: Pick<Host, "delay" | "clock">;
  readonly #subscribers = new Set<Subscriber>();
  #timer: Stoppable | null = null;
  #reported = NO_DELAY;

  constructor(host: Pick<Host, "delay" | "clock">) {
    this.#host = host;
  }

  /** @param known The delay that the subscriber has already received. */
  add(subscriber: Subscriber, known: Delay): void {
    if (this.#subscribers.has(subscriber)) return;
    this.#check();
    if (!isSame(known, this.#reported)) subscriber.sendDelay(this.#reported);
    this.#subscribers.add(subscriber);
    this.#timer ??= this.#host.clock.every(DELAY_CHECK_MS, () => this.#check());
  }

  delete(subscriber: Subscriber): void {
    this.#subscribers.delete(subscriber);
    if (this.#subscribers.size > 0) return;
    this.#timer?.stop();
    this.#timer = null;
  }

  #check(): void {
    const delay = this.#host.delay ?? NO_DELAY;
    if (isSame(delay, this.#reported)) return;
    this.#reported = delay;
    for (const subscriber of this.#subscribers) subscriber.sendDelay(delay);
  }
}

function isSame(a: Delay, b: Delay): boolean {
  return a.currentMs === b.currentMs && a.recentMs === b.recentMs;
}
