import type { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";

const LATENCY_MS = 2;
const [CONNECTING, OPEN, CLOSED] = [0, 1, 3];

/** One end of a WebSocket in virtual time. It closes when its process is killed. */
export class SimSocket {
  static readonly CONNECTING = CONNECTING;
  static readonly OPEN = OPEN;
  readonly bufferedAmount = 0;
  readyState = CONNECTING;
  onopen;
  onmessage;
  onclose;
  readonly #clock: SimClock;
  readonly #isLost: (bytes: Uint8Array) => boolean;
  #other: SimSocket | null = null;

  constructor(clock: SimClock, isLost: (bytes: Uint8Array) => boolean) {
    this.#clock = clock;
    this.#isLost = isLost;
    clock.onKilled.add(() => this.close(1006, ""));
  }

  /** Connects this end to a process, and returns that process's end. */
  connectTo(clock: SimClock): SimSocket {
    const other = this.#other = new SimSocket(clock, this.#isLost);
    other.#other = this;
    other.readyState = OPEN;
    this.#arrive(() => {
      this.readyState = OPEN;
      this.onopen?.();
    });
    return other;
  }

  send(bytes: Uint8Array): void {
    if (this.#isLost(bytes) || this.#other === null) return;
    const [other, data] = [this.#other!, bytes.slice().buffer];
    if (!this.#clock.isDead) other.#arrive(() => other.onmessage?.({ data }));
  }

  close(code: number, reason: string): void {
    for (const end of [this, this.#other]) {
      end?.#arrive(() => {
        end.readyState = CLOSED;
        end.onclose?.({ code, reason });
      });
    }
  }

  #arrive(deliver: () => void): void {
    this.#clock.after(LATENCY_MS, () => this.readyState === CLOSED || deliver());
  }
}
