import type { Clock, Stoppable } from "../../base/clock.ts";
import { pause, waitAtMost } from "../../platform/wait.ts";
import { linkSignals } from "../calls/signals.ts";

/** The slowest upload rate assumed: 0.8 Mbit/s. */
const SLOW_BYTES_PER_SECOND = 100_000;
/** A server has failed if it responds to a probe this much later than another server. */
const PROBE_MARGIN_MS = 1_000;
/** The timeout of a large probe before a request's own. It takes bandwidth from that request. */
const EARLY_PROBE_MS = 1_000;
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
  readonly bases: () => readonly string[];
  /** The timeout of a small request on an idle link. */
  readonly attemptMs: number;
  readonly closing: AbortSignal;
  /** Returns whether a server serves a request that is padded to a size. It never rejects. */
  readonly probe: (base: string, byteLength: number, signal: AbortSignal) => Promise<boolean>;
}

/**
 * The requests that share the link of a `FetchTransport`. A late attempt gets time for the bytes of
 * all of them, because a retry would only add to those bytes.
 *
 * `fetch` reports no progress, so probes must tell a full link from a failure:
 *
 * - A request's connection has failed if a later probe of at least its size overtakes it.
 * - A server has failed if only other servers respond to a small probe.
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
  /** For each server, when the last large probe that it has served was sent. */
  readonly #overtakenMs = new Map<string, number>();
  /** When the last attempt to overtake began, before and after a request's timeout. */
  readonly #earlyOvertakingMs = new Map<string, number>();
  readonly #overtakingMs = new Map<string, number>();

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

  /** The time that the requests of all other calls may need, with the early probe beside them. */
  othersMs(call: object): number {
    const othersMs = uploadMs(this.#totalBytes - (this.#sizes.get(call) ?? 0));
    return othersMs > 0 ? othersMs + EARLY_PROBE_MS : 0;
  }

  /**
   * Calls `abort` after `timeoutMs` if the request is lost, and otherwise `extraMs()` later. The
   * probes start before the timeout, so that they delay no retry. The caller stops it.
   */
  limit(base: string, timeoutMs: number, extraMs: () => number, abort: () => void): Stoppable {
    const { clock, bases } = this.#options;
    const sentMs = clock.nowMs();
    let isExtended = false;
    const isLost = () =>
      (this.#overtakenMs.get(base) ?? -Infinity) > sentMs || this.#hasFailed(base);
    const timers = [clock.after(timeoutMs, () => {
      isExtended = extraMs() > 0 && !isLost();
      if (isExtended) timers.push(clock.after(extraMs(), abort));
      else abort();
    })];
    const poll = () => {
      if (isExtended && isLost()) return abort();
      if (!isExtended && extraMs() <= 0) return;
      if (bases().length > 1 && this.#takeTurn(this.#probedMs, base)) this.#compareWithOthers(base);
      // An early probe may be lost in the same outage, so it must not put off the next one.
      const overtakingMs = isExtended ? this.#overtakingMs : this.#earlyOvertakingMs;
      if (!this.#takeTurn(overtakingMs, base)) return;
      this.#tryToOvertake(base, isExtended ? this.#probeMs : EARLY_PROBE_MS);
    };
    const startMs = Math.max(timeoutMs / 2, timeoutMs - 2 * PROBE_MARGIN_MS);
    timers.push(clock.after(startMs, () => timers.push(clock.every(POLL_MS, poll))));
    return { stop: () => timers.forEach((timer) => timer.stop()) };
  }

  /** In a browser, a probe may fail only because it waits behind requests that still progress. */
  #hasFailed(base: string): boolean {
    return this.#isRecent(this.#failedMs, base) && !this.#isRecent(this.#respondedMs, base);
  }

  /** Records the start of a probe, unless one of its kind has started recently. */
  #takeTurn(times: Map<string, number>, base: string): boolean {
    if (this.#isRecent(times, base)) return false;
    times.set(base, this.#options.clock.nowMs());
    return true;
  }

  #isRecent(times: ReadonlyMap<string, number>, base: string): boolean {
    return this.#options.clock.nowMs() - (times.get(base) ?? -Infinity) < this.#probeMs;
  }

  /** The timeout of a probe, and how long its result counts. */
  get #probeMs(): number {
    return Math.max(this.#options.attemptMs, PROBE_MARGIN_MS);
  }

  /** Sends a probe as large as any pending request, and records its success. Never rejects. */
  async #tryToOvertake(base: string, timeoutMs: number): Promise<void> {
    const { clock, closing, probe } = this.#options;
    const sentMs = clock.nowMs();
    const byteLength = [...this.#sizes.values()].reduce((a, b) => Math.max(a, b), 0);
    const { signal, abort, release } = linkSignals(closing);
    const isServed = await waitAtMost(clock, timeoutMs, probe(base, byteLength, signal));
    if (isServed) {
      // A slow probe has arrived just behind the other requests, which still need to commit.
      await pause(clock, clock.nowMs() - sentMs, signal);
      this.#overtakenMs.set(base, sentMs);
    }
    abort();
    release();
  }

  /** Probes all servers, and records if another responds but this one does not. Never rejects. */
  async #compareWithOthers(base: string): Promise<void> {
    const { clock, bases, closing, probe } = this.#options;
    const { signal, abort, release } = linkSignals(closing);
    const own = probe(base, 0, signal);
    const others = bases().filter((it) => it !== base).map((it) => probe(it, 0, signal));
    const isLinkFree = await waitAtMost(clock, this.#probeMs, isAnyTrue(others));
    if (isLinkFree && !await waitAtMost(clock, PROBE_MARGIN_MS, own)) {
      this.#failedMs.set(base, clock.nowMs());
    }
    abort();
    release();
  }
}

/** Resolves as soon as one result is true, or all are false. */
function isAnyTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  const afterAll = Promise.all(results).then((all) => all.includes(true));
  return Promise.race(results.map(async (result) => await result || afterAll));
}
