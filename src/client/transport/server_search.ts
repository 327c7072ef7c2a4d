import { assert } from "../../base/assert.ts";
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

/** What the search needs to know about the client's work. */
export interface SearchingClient {
  /** Logs in on a candidate's connection. See `logInAhead`. */
  logIn(connection: Connection): Promise<string>;
  /** Whether it could resume all its calls and streams elsewhere. */
  mayMove(): boolean;
  /** Whether it has a call or a stream, or has had one just now. */
  isInUse(): boolean;
}

/**
 * Looks for a better server while the client's own is delayed. The client keeps its connection
 * until another has proved better, and has accepted its login.
 *
 * A sole URL may be a load balancer's, so the search dials that URL again.
 */
export class ServerSearch {
  readonly #endpoints: Endpoints;
  readonly #options: ConnectionOptions;
  readonly #leases: HeldLeases;
  readonly #pace: SearchPace;
  readonly #client: SearchingClient;
  /** The candidate whose turn it is. */
  #candidate: Candidate | null = null;
  /** An earlier candidate whose handshake has outlasted its turn, as many do in a crowd. */
  #overdue: Candidate | null = null;
  #failingUntilMs = -Infinity;
  /** When the client last left a server for its silence. */
  #leftSilentMs = -Infinity;

  constructor(
    endpoints: Endpoints,
    options: ConnectionOptions,
    leases: HeldLeases,
    client: SearchingClient,
  ) {
    this.#client = client;
    this.#endpoints = endpoints;
    this.#options = options;
    this.#leases = leases;
    this.#pace = new SearchPace(endpoints.prng);
  }

  /** Whether a further connection is open. */
  get isActive(): boolean {
    return this.#candidate !== null || this.#overdue !== null;
  }

  /**
   * Whether a client with this connection can have an alternative. A sole server that reports no
   * delay, such as a Durable Object, has none.
   */
  appliesTo({ hello }: Connection): boolean {
    return !this.#isSole || this.#endpoints.choice.server.isUrl && hello?.delay !== undefined;
  }

  /** Records that the server was unable to serve a call whose caller had stopped waiting. */
  onLateError(): void {
    this.#failingUntilMs = this.#options.clock.nowMs() + RESPONSE_TIMEOUT_MS;
  }

  /**
   * Advances the search. Called periodically.
   * @returns the candidate to move to, which the caller then owns, or null
   */
  check(own: Connection, inFlightBytes: number): Candidate | null {
    const nowMs = this.#options.clock.nowMs();
    const hasShortLease = this.#leases.shortestSeconds <= SHORT_LEASE_SECONDS_MAX;
    const tolerance = hasShortLease ? SHORT_LEASE_TOLERANCE : USUAL_TOLERANCE;
    const isSilent = hasShortLease && this.#isSilent(own, inFlightBytes, nowMs);
    const ownMs = Math.max(
      own.followDelay()?.currentMs ?? 0,
      nowMs < this.#failingUntilMs ? OUTAGE_DELAY_MS : 0,
      isSilent ? SILENT_DELAY_MS : 0,
    );
    if (ownMs < tolerance.delayMs || !this.#client.mayMove()) {
      this.#closeCandidates();
      return null;
    }
    const hasTurn = this.#candidate !== null;
    // A move repeats the uploads in flight, so the proof must also last as long as those took.
    const proofMs = tolerance.proofMs + own.uploadMs;
    for (const candidate of [this.#overdue, this.#candidate]) {
      if (candidate === null || !this.#isProven(candidate, own, ownMs, proofMs)) continue;
      if (isSilent) this.#leftSilentMs = nowMs;
      this.#forget(candidate);
      this.#closeCandidates();
      this.#pace.succeeded();
      return candidate;
    }
    if (!hasTurn && this.#needsCandidate()) this.#dial(nowMs);
    return null;
  }

  /** Ends the search, because the client's connection or its checks have ended. */
  stop(): void {
    this.#failingUntilMs = -Infinity;
    this.#closeCandidates();
  }

  get #isSole(): boolean {
    return this.#endpoints.count === 1;
  }

  /** At a sole URL, most dials reach the delayed server itself, so an idle client makes none. */
  #needsCandidate(): boolean {
    if (this.#isSole) return this.#client.isInUse() || this.#leases.shortestSeconds < Infinity;
    return (this.#overdue?.betterSinceMs ?? Infinity) === Infinity;
  }

  #closeCandidates(): void {
    this.#candidate?.connection.close("it is not needed");
    this.#overdue?.connection.close("it is not needed");
    assert(!this.isActive, "A closed connection is no candidate");
  }

  /** Removes a candidate. If it had the turn, that ends. */
  #forget(candidate: Candidate): void {
    if (candidate === this.#overdue) this.#overdue = null;
    if (candidate !== this.#candidate) return;
    this.#candidate = null;
    this.#pace.ended(this.#endpoints.count, this.#options.clock.nowMs());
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

  /** Whether a candidate has logged in and been better for `proofMs`. Ends it at its timeout. */
  #isProven(candidate: Candidate, own: Connection, ownMs: number, proofMs: number): boolean {
    const { connection, connection: { hello } } = candidate;
    const { clock, connectTimeoutMs } = this.#options;
    const nowMs = clock.nowMs();
    const ageMs = nowMs - candidate.dialledMs;
    if (hello === null) {
      this.#awaitHandshake(candidate, ageMs);
      return false;
    }
    // Read replicas and instances share member IDs, so the same ID still counts if its report is
    // better. It shows nothing against silence, which the client's own link may cause.
    const seemsOwn = this.#isSole && hello.memberId === own.hello?.memberId;
    if (!seemsOwn) this.#pace.reachedOther();
    const rivalMs = seemsOwn ? own.followDelay()?.currentMs ?? 0 : ownMs;
    // Safety: a write that another cluster takes would be lost for this one.
    const isSameCluster = hello.clusterId === own.hello?.clusterId;
    const isBetterNow = isSameCluster && rivalMs > 0 && isBetter(connection.followDelay(), rivalMs);
    candidate.betterSinceMs = isBetterNow ? Math.min(candidate.betterSinceMs, nowMs) : Infinity;
    if (isBetterNow && candidate.login === "none") this.#startLogin(candidate);
    if (typeof candidate.login === "object" && nowMs - candidate.betterSinceMs >= proofMs) {
      return true;
    }
    const timeoutMs = isBetterNow ? LOGIN_TIMEOUT_MS : seemsOwn ? 0 : connectTimeoutMs / 2;
    if (ageMs > timeoutMs) connection.close("it is no better");
    return false;
  }

  /** A slow link or a crowd delays every handshake, and another dial would only start it again. */
  #awaitHandshake(candidate: Candidate, ageMs: number): void {
    const { connectTimeoutMs } = this.#options;
    const isOverdue = candidate === this.#overdue;
    const givesWay = !isOverdue && this.#pace.hasUntried(this.#endpoints.count);
    const timeoutMs = connectTimeoutMs * (isOverdue ? 2 : givesWay ? 0.5 : 1);
    if (ageMs <= timeoutMs) return;
    if (givesWay && this.#overdue === null) {
      this.#forget(candidate);
      this.#overdue = candidate;
    } else candidate.connection.close("no hello");
  }

  async #startLogin(candidate: Candidate): Promise<void> {
    candidate.login = "pending";
    try {
      candidate.login = { token: await this.#client.logIn(candidate.connection) };
    } catch (error) {
      this.#endpoints.rejected(messageOf(error), candidate.server);
      candidate.connection.close("the login has failed");
    }
  }

  #dial(nowMs: number): void {
    assert(this.#candidate === null, "One candidate has the turn");
    const offset = this.#pace.next(this.#endpoints.count, nowMs);
    if (offset === null) return;
    const server = this.#endpoints.choice.after(offset);
    let candidate: Candidate | null = null;
    let isLost = false;
    const onLost = () => {
      isLost = true;
      if (candidate !== null) this.#forget(candidate);
      else this.#pace.ended(this.#endpoints.count, nowMs);
    };
    const listener = { onReady() {}, onItem() {}, onPart() {}, onFrameEnd() {}, onLost };
    try {
      const connection = new Connection(server.dial(), this.#options, this.#leases, listener);
      candidate = { server, connection, dialledMs: nowMs, betterSinceMs: Infinity, login: "none" };
      if (!isLost) this.#candidate = candidate;
    } catch (error) {
      this.#endpoints.rejected(String(error), server);
      onLost();
    }
  }
}
