import type { Clock, Stoppable } from "../../base/clock.ts";

/** The payload of the pings with which grpc-go sizes its receive window. */
const PROBE = new Uint8Array([2, 4, 16, 16, 9, 14, 7, 7]);
/**
 * How long the acknowledgement of a probe is held. It must span many requests to save much, and a
 * client that spreads its load over all members makes few on each connection.
 */
const HOLD_MS = 1_000;
/**
 * The same on a slow link. The client doubles the bytes that arrive before the acknowledgement to
 * get its window, so a short hold makes that grow sooner. A long one would delay it by a few round
 * trips.
 */
const SLOW_LINK_HOLD_MS = 100;
/**
 * How many first probes are not held on a fast link. grpc-go takes their mean as the round-trip
 * time, so a held one would keep its window from growing for several round trips. From then on it
 * goes by the latest probe.
 */
const AVERAGED_PROBES = 10;
/** A link is fast once its round trip is known to be shorter than this. */
const ROUND_TRIP_MS_MAX = 100;

/**
 * Paces the bandwidth probes of Go clients.
 *
 * Why: grpc-go sends a probe with every response that it receives while none is outstanding.
 * Immediate acknowledgements double the packets and wake-ups of small requests, on both ends. The
 * client only uses a probe to grow its window, so no request waits for one; keepalive pings have
 * another payload.
 */
export class BandwidthProbes {
  readonly #clock: Clock;
  readonly #acknowledge: (payload: Uint8Array) => void;
  #timer: Stoppable | null = null;
  #probeCount = 0;
  readonly #openedAtMs: number;
  /** When a held probe was last acknowledged. */
  #releasedAtMs = -Infinity;
  #isFastLink = false;

  constructor(clock: Clock, acknowledge: (payload: Uint8Array) => void) {
    this.#clock = clock;
    this.#acknowledge = acknowledge;
    this.#openedAtMs = clock.nowMs();
  }

  /** Call when the client acknowledges the server's first settings, which takes one round trip. */
  onSettingsAck(): void {
    this.#isFastLink ||= this.#clock.nowMs() - this.#openedAtMs < ROUND_TRIP_MS_MAX;
  }

  /** Holds a ping if it is a probe that may wait. Otherwise the caller must acknowledge it. */
  hold(payload: Uint8Array): boolean {
    if (this.#timer !== null || !PROBE.every((byte, i) => payload[i] === byte)) return false;
    // The client sends a probe only after the last was acknowledged, so at least a round trip
    // later.
    this.#isFastLink ||= this.#clock.nowMs() - this.#releasedAtMs < ROUND_TRIP_MS_MAX;
    if (++this.#probeCount <= AVERAGED_PROBES && this.#isFastLink) return false;
    this.#timer = this.#clock.after(
      this.#isFastLink ? HOLD_MS : SLOW_LINK_HOLD_MS,
      () => this.release(),
    );
    return true;
  }

  /** Acknowledges the held probe now, if there is one. */
  release(): void {
    if (this.#timer === null) return;
    this.stop();
    this.#releasedAtMs = this.#clock.nowMs();
    this.#acknowledge(PROBE);
  }

  /** Drops the held probe. */
  stop(): void {
    this.#timer?.stop();
    this.#timer = null;
  }
}
