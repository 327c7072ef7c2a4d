import { OUTAGE_DELAY_MS } from "../../base/delay.ts";
import type { HeldLeases } from "../../proto/multiplex/held_leases.ts";
import { RESPONSE_TIMEOUT_MS, SHORT_LEASE_SECONDS_MAX, SHORT_LEASE_SILENCE_MS } from "../limits.ts";
import {
  isBetter,
  SHORT_LEASE_TOLERANCE,
  SILENT_DELAY_MS,
  USUAL_TOLERANCE,
} from "./better_server.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import type { Endpoints, Server } from "./endpoints.ts";
import { SearchPace } from "./search_pace.ts";

/** With more bytes in flight, the client's own link may be the cause of a short silence. */
const IDLE_LINK_BYTES_MAX = 16_384;

/** A second connection, which carries no calls until the client moves to it. */
export interface Candidate {
  readonly server: Server;
  readonly connection: Connection;
  readonly dialledMs: number;
  /** Since when it has been better without interruption, or `Infinity` if it is not. */
  betterSinceMs: number;
}

/**
 * Looks for a better server while the client's own is delayed. The client keeps its connection
 * until another has proved better.
 */
export class ServerSearch {
  readonly #endpoints: Endpoints;
  readonly #options: ConnectionOptions;
  readonly #leases: HeldLeases;
  readonly #pace: SearchPace;
  #candidate: Candidate | null = null;
  #failingUntilMs = -Infinity;

  constructor(endpoints: Endpoints, options: ConnectionOptions, leases: HeldLeases) {
    this.#endpoints = endpoints;
    this.#options = options;
    this.#leases = leases;
    this.#pace = new SearchPace(endpoints.prng);
  }

  /** Whether a second connection is open. */
  get isActive(): boolean {
    return this.#candidate !== null;
  }

  /** Records that the server was unable to serve a call whose caller had stopped waiting. */
  onLateError(): void {
    this.#failingUntilMs = this.#options.clock.nowMs() + RESPONSE_TIMEOUT_MS;
  }

  /**
   * Advances the search. Called periodically.
   * @param mayMove Whether the client could resume all its calls and streams elsewhere.
   * @returns the candidate to move to, which the caller then owns, or null
   */
  check(own: Connection, inFlightBytes: number, mayMove: () => boolean): Candidate | null {
    const nowMs = this.#options.clock.nowMs();
    const hasShortLease = this.#leases.shortestSeconds <= SHORT_LEASE_SECONDS_MAX;
    const tolerance = hasShortLease ? SHORT_LEASE_TOLERANCE : USUAL_TOLERANCE;
    const isSilent = hasShortLease && own.pingWaitMs >= SHORT_LEASE_SILENCE_MS &&
      inFlightBytes <= IDLE_LINK_BYTES_MAX;
    const ownMs = Math.max(
      own.followDelay()?.currentMs ?? 0,
      nowMs < this.#failingUntilMs ? OUTAGE_DELAY_MS : 0,
      isSilent ? SILENT_DELAY_MS : 0,
    );
    const candidate = this.#candidate;
    if (ownMs < tolerance.delayMs || !mayMove()) candidate?.connection.close("it is not needed");
    else if (candidate === null) this.#dial(nowMs);
    else if (this.#betterForMs(candidate, own, ownMs, nowMs) >= tolerance.proofMs) {
      this.#candidate = null;
      this.#pace.succeeded();
      return candidate;
    }
    return null;
  }

  /** Ends the search, because the client's connection or its checks have ended. */
  stop(): void {
    this.#failingUntilMs = -Infinity;
    this.#candidate?.connection.close("it is not needed");
  }

  /** How long a candidate has been better. It is closed if it is not, and has had its time. */
  #betterForMs(candidate: Candidate, own: Connection, ownMs: number, nowMs: number): number {
    const { connection, dialledMs } = candidate;
    // Safety: a write that another cluster takes would be lost for this one.
    const isSameCluster = connection.hello?.clusterId === own.hello?.clusterId;
    if (isSameCluster && isBetter(connection.followDelay(), ownMs)) {
      candidate.betterSinceMs = Math.min(candidate.betterSinceMs, nowMs);
      return nowMs - candidate.betterSinceMs;
    }
    candidate.betterSinceMs = Infinity;
    if (nowMs - dialledMs > this.#options.connectTimeoutMs / 2) connection.close("it is no better");
    return 0;
  }

  #dial(nowMs: number): void {
    const offset = this.#pace.next(this.#endpoints.count, nowMs);
    if (offset === null) return;
    const server = this.#endpoints.after(offset);
    let isLost = false;
    const onLost = () => {
      isLost = true;
      this.#candidate = null;
      this.#pace.ended(this.#endpoints.count, this.#options.clock.nowMs());
    };
    const listener = { onReady() {}, onItem() {}, onPart() {}, onFrameEnd() {}, onLost };
    try {
      const connection = new Connection(server.dial(), this.#options, this.#leases, listener);
      if (!isLost) {
        this.#candidate = { server, connection, dialledMs: nowMs, betterSinceMs: Infinity };
      }
    } catch (error) {
      this.#endpoints.rejected(String(error), server);
      onLost();
    }
  }
}
