import { type Clock, KvorumClient } from "@kvorum/kvorum";

/** Pauses one client as a stopped process would, although its process runs other clients too. */
export class Freezer {
  /** While frozen, it gets no response, and none of its timers fires. */
  readonly client: KvorumClient;
  readonly clock: Clock;
  #held: { responses: (() => void)[]; timers: (() => void)[] } | null = null;

  constructor({ transport, clock, prng, deadlineMs }: KvorumClient) {
    const timerOf = (start: "after" | "every") => (ms, fn) => {
      let isStopped = false;
      const fire = () => isStopped || fn();
      const timer = clock[start](ms, () => this.#held ? this.#held.timers.push(fire) : fire());
      return { stop: () => (isStopped = true, timer.stop()) };
    };
    this.clock = {
      nowMs: () => clock.nowMs(),
      wallMs: () => clock.wallMs(),
      defer: (fn) => clock.defer(fn),
      after: timerOf("after"),
      every: timerOf("every"),
    };
    const whenThawed = () =>
      this.#held && new Promise<void>((resolve) => this.#held!.responses.push(resolve));
    this.client = new KvorumClient(
      {
        host: transport.host,
        status: transport.status,
        call: (...args) => transport.call(...args).finally(whenThawed),
        open(...args) {
          const stream = transport.open(...args);
          return {
            next: () => stream.next().finally(whenThawed),
            send: (request) => stream.send(request),
            cancel: () => stream.cancel(),
          };
        },
        close: () => transport.close(),
      },
      { clock: this.clock, prng, deadlineMs },
    );
  }

  get isFrozen(): boolean {
    return this.#held !== null;
  }

  freeze(): void {
    this.#held ??= { responses: [], timers: [] };
  }

  /** Delivers the old responses before the overdue timers, which is the more dangerous order. */
  thaw(): void {
    const { responses = [], timers = [] } = this.#held ?? {};
    this.#held = null;
    for (const deliver of responses) deliver();
    this.clock.after(0, () => timers.forEach((fire) => fire()));
  }
}
