import type { Clock, Stoppable } from "../../base/clock.ts";
import { waitAtMost } from "../../platform/wait.ts";
import { linkSignals } from "../calls/signals.ts";

/** The slowest upload rate assumed: 0.8 Mbit/s. */
const SLOW_BYTES_PER_SECOND = 100_000;
/** A server has failed if it responds to a probe this much later than another server. */
const PROBE_MARGIN_MS = 1_000;
/** Attempts poll for the result of the probes, because a Worker's promise ends with its request. */
const POLL_MS = 100;

/** The extra time that an attempt gets to upload this much, in whole seconds. */
export function uploadMs(byteLength: number): number {
  return 1_000 * Math.floor(byteLength / SLOW_BYTES_PER_SECOND);
}

/** What {@linkcode Uploads} needs from its transport. */
interface UploadOptions {
  readonly clock: Clock;
  /** The URLs of the servers. */
  readonly bases: readonly string[];
  /** The timeout of a small request on an idle link. */
  readonly attemptMs: number;
  readonly closing: AbortSignal;
  /** Returns whether a server serves a small request. It never rejects. */
  readonly probe: (base: string, signal: AbortSignal) => Promise<boolean>;
}

/**
 * The requests that share the link of a `FetchTransport`. A late attempt gets time for the bytes of
 * all of them, because a retry would only add to those bytes.
 *
 * `fetch` reports no progress, so a full link looks like a failed server. To tell them apart, the
 * client probes two servers: a full link delays both.
 */
export class Uploads {
  readonly #options: UploadOptions;
  /** The size of each pending call that has been sent. */
  readonly #sizes = new Map<object, number>();
  #totalBytes = 0;
  /** For each server, when it last responded, was probed, and failed a probe. */
  readonly #respondedMs = new Map<string, number>();
  readonly #probedMs = new Map<string, number>();
  readonly #failedMs = new Map<string, number>();

  constructor(options: UploadOptions) {
    this.#options = options;
  }

  /** Counts a call's request, once for all its attempts. */
  add(call: object, byteLength: number): void {
    if (!this.#sizes.has(call)) this.#totalBytes += byteLength;
    this.#sizes.set(call, byteLength);
  }

  /** Stops counting a call that has ended. */
  delete(call: object): void {
    this.#totalBytes -= this.#sizes.get(call) ?? 0;
    this.#sizes.delete(call);
  }

  /** Records a server's response to any request. */
  noteResponse(base: string): void {
    this.#respondedMs.set(base, this.#options.clock.nowMs());
  }

  /** The time that the requests of all other calls may need. */
  othersMs(call: object): number {
    return uploadMs(this.#totalBytes - (this.#sizes.get(call) ?? 0));
  }

  /** Calls `abort` after `extraMs`, or earlier if the server has failed. The caller stops it. */
  extend(base: string, extraMs: number, abort: () => void): Stoppable {
    const { clock, bases } = this.#options;
    const timeout = clock.after(extraMs, abort);
    if (bases.length === 1) return timeout;
    const poll = clock.every(POLL_MS, () => {
      // In a browser, a probe would wait for a connection behind the requests that still progress.
      if (this.#isRecent(this.#respondedMs, base)) return;
      if (this.#isRecent(this.#failedMs, base)) abort();
      else if (!this.#isRecent(this.#probedMs, base)) this.#compareWithNext(base);
    });
    return {
      stop() {
        timeout.stop();
        poll.stop();
      },
    };
  }

  #isRecent(times: ReadonlyMap<string, number>, base: string): boolean {
    return this.#options.clock.nowMs() - (times.get(base) ?? -Infinity) < this.#probeMs;
  }

  /** The timeout of a probe, and how long its result counts. */
  get #probeMs(): number {
    return Math.max(this.#options.attemptMs, PROBE_MARGIN_MS);
  }

  /** Probes a server and the next one, and records if only that one responds. Never rejects. */
  async #compareWithNext(base: string): Promise<void> {
    const { clock, bases, closing, probe } = this.#options;
    this.#probedMs.set(base, clock.nowMs());
    const { signal, abort, release } = linkSignals(closing);
    const own = probe(base, signal);
    const next = probe(bases[(bases.indexOf(base) + 1) % bases.length], signal);
    const isLinkFree = await waitAtMost(clock, this.#probeMs, next);
    if (isLinkFree && !await waitAtMost(clock, PROBE_MARGIN_MS, own)) {
      this.#failedMs.set(base, clock.nowMs());
    }
    abort();
    release();
  }
}
