import { OUTAGE_DELAY_MS } from "../../base/delay.ts";
import { messageOf } from "../../base/error_message.ts";
import type { HeldLeases } from "../../proto/multiplex/held_leases.ts";
import { LOGIN_TIMEOUT_MS, RESPONSE_TIMEOUT_MS, SHORT_LEASE_SECONDS_MAX } from "../limits.ts";
import {
  bearableSilenceMs,
  isBetter,
  SEARCH_MEMORY_MS,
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
  /** The login starts once the server is better. An accepted one has its token, if it used any. */
  login: "none" | "pending" | { readonly token: string };
}

/** Logs in on a candidate's connection. See `logInAhead`. */
type LogIn = (connection: Connection) => Promise<string>;

/**
 * Looks for a better server while the client's own is delayed. The client keeps its connection
 * until another has proved better, and has accepted its login.
 */
export class ServerSearch {
  readonly #endpoints: Endpoints;
  readonly #options: ConnectionOptions;
  readonly #leases: HeldLeases;
  readonly #pace: SearchPace;
  readonly #logIn: LogIn;
  #candidate: Candidate | null = null;
  #failingUntilMs = -Infinity;
  /** When the client last left a server for its silence. */
  #leftSilentMs = -Infinity;

  constructor(endpoints: Endpoints, options: ConnectionOptions, leases: HeldLeases, logIn: LogIn) {
    this.#logIn = logIn;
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
    const isSilent = hasShortLease && this.#isSilent(own, inFlightBytes, nowMs);
    const ownMs = Math.max(
      own.followDelay()?.currentMs ?? 0,
      nowMs < this.#failingUntilMs ? OUTAGE_DELAY_MS : 0,
      isSilent ? SILENT_DELAY_MS : 0,
    );
    const candidate = this.#candidate;
    if (ownMs < tolerance.delayMs || !mayMove()) candidate?.connection.close("it is not needed");
    else if (candidate === null) this.#dial(nowMs);
    // A move repeats the uploads in flight, so the proof must also last as long as those took.
    else if (this.#isProven(candidate, own, ownMs, tolerance.proofMs + own.uploadMs)) {
      if (isSilent) this.#leftSilentMs = nowMs;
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

  /**
   * Whether a server's silence endangers a short lease. The client's own link is the likelier cause
   * during an upload, after a slow response, or if its previous server was silent too.
   */
  #isSilent(own: Connection, inFlightBytes: number, nowMs: number): boolean {
    if (inFlightBytes > IDLE_LINK_BYTES_MAX || nowMs - this.#leftSilentMs < SEARCH_MEMORY_MS) {
      return false;
    }
    const bearableMs = bearableSilenceMs(this.#leases.shortestSeconds);
    return own.pingWaitMs >= Math.max(bearableMs, 2 * own.responseMs);
  }

  /** Whether a candidate has logged in and been better for `proofMs`. Closes it at its timeout. */
  #isProven(candidate: Candidate, own: Connection, ownMs: number, proofMs: number): boolean {
    const { connection, dialledMs } = candidate;
    const { clock, connectTimeoutMs } = this.#options;
    const nowMs = clock.nowMs();
    // Safety: a write that another cluster takes would be lost for this one.
    const isSameCluster = connection.hello?.clusterId === own.hello?.clusterId;
    const isBetterNow = isSameCluster && isBetter(connection.followDelay(), ownMs);
    candidate.betterSinceMs = isBetterNow ? Math.min(candidate.betterSinceMs, nowMs) : Infinity;
    if (isBetterNow && candidate.login === "none") this.#startLogin(candidate);
    if (typeof candidate.login === "object" && nowMs - candidate.betterSinceMs >= proofMs) {
      return true;
    }
    // A slow link or a crowd delays every handshake, and another dial would only start it again.
    const isPatient = connection.hello === null && !this.#pace.hasUntried(this.#endpoints.count);
    const timeoutMs = isBetterNow ? LOGIN_TIMEOUT_MS : connectTimeoutMs / (isPatient ? 1 : 2);
    if (nowMs - dialledMs > timeoutMs) connection.close("it is no better");
    return false;
  }

  async #startLogin(candidate: Candidate): Promise<void> {
    candidate.login = "pending";
    try {
      candidate.login = { token: await this.#logIn(candidate.connection) };
    } catch (error) {
      this.#endpoints.rejected(messageOf(error), candidate.server);
      candidate.connection.close("the login has failed");
    }
  }

  #dial(nowMs: number): void {
    const offset = this.#pace.next(this.#endpoints.count, nowMs);
    if (offset === null) return;
    const server = this.#endpoints.choice.after(offset);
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
        this.#candidate = {
          server,
          connection,
          dialledMs: nowMs,
          betterSinceMs: Infinity,
          login: "none",
        };
      }
    } catch (error) {
      this.#endpoints.rejected(String(error), server);
      onLost();
    }
  }
}
