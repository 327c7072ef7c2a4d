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
  /** Whether it leads to the client's own URL again, instead of another endpoint. */
  readonly isRedial: boolean;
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
  /** Whether a call waits, other than a renewal or a wait for an event. */
  isWaiting(): boolean;
}

/**
 * Looks for a better server while the client's own is delayed. The client keeps its connection
 * until another has proved better, and has accepted its login.
 *
 * If the user gave only one URL, that may be a load balancer's, so the search dials it again. These
 * redials run beside the attempts at learned endpoints, so that neither can delay the other.
 */
export class ServerSearch {
  readonly #endpoints: Endpoints;
  readonly #options: ConnectionOptions;
  readonly #leases: HeldLeases;
  readonly #pace: SearchPace;
  readonly #redialPace: SearchPace;
  readonly #client: SearchingClient;
  /** The candidate at another endpoint whose turn it is. */
  #candidate: Candidate | null = null;
  /** An earlier candidate whose handshake has outlasted its turn, as many do in a crowd. */
  #overdue: Candidate | null = null;
  /** The candidate at the client's own URL. */
  #redial: Candidate | null = null;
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
    this.#redialPace = new SearchPace(endpoints.prng);
  }

  /** Whether a further connection is open. */
  get isActive(): boolean {
    return this.#candidate !== null || this.#overdue !== null || this.#redial !== null;
  }

  /** Whether a client with this connection can have an alternative. */
  appliesTo(own: Connection): boolean {
    return this.#endpoints.count > 1 || this.#mayBeBalanced(own);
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
    const hasRedial = this.#redial !== null;
    // A move repeats the uploads in flight, so the proof must also last as long as those took.
    const proofMs = tolerance.proofMs + own.uploadMs;
    for (const candidate of [this.#redial, this.#overdue, this.#candidate]) {
      if (candidate === null || !this.#isProven(candidate, own, ownMs, proofMs)) continue;
      if (isSilent) this.#leftSilentMs = nowMs;
      this.#forget(candidate);
      this.#closeCandidates();
      this.#pace.succeeded();
      this.#redialPace.succeeded();
      return candidate;
    }
    if (!hasRedial && this.#mayBeBalanced(own)) this.#dialOwnUrl(nowMs);
    if (!hasTurn && this.#endpoints.count > 1) this.#dialNextEndpoint(nowMs);
    return null;
  }

  /** Ends the search, because the client's connection or its checks have ended. */
  stop(): void {
    this.#failingUntilMs = -Infinity;
    this.#closeCandidates();
  }

  /**
   * Whether the client uses the only URL that it was given, and another server may be behind that.
   * A server that reports no delay, such as a Durable Object, has no alternative.
   */
  #mayBeBalanced({ hello }: Connection): boolean {
    const { configured, server } = this.#endpoints.choice;
    return configured.length === 1 && server === configured[0] && server.isUrl &&
      hello?.delay !== undefined;
  }

  /** Most redials reach the delayed server itself, so an idle client makes none. */
  #dialOwnUrl(nowMs: number): void {
    if (!this.#client.isInUse() && this.#leases.shortestSeconds === Infinity) return;
    const isDue = this.#redialPace.next(1, nowMs) !== null ||
      this.#redialPace.allowsExtra(nowMs) && this.#client.isWaiting();
    if (isDue) this.#dial(this.#endpoints.choice.server, true, nowMs);
  }

  #dialNextEndpoint(nowMs: number): void {
    assert(this.#candidate === null, "One candidate has the turn");
    if (this.#overdue !== null && this.#overdue.betterSinceMs < Infinity) return;
    const offset = this.#pace.next(this.#endpoints.count, nowMs);
    if (offset !== null) this.#dial(this.#endpoints.choice.after(offset), false, nowMs);
  }

  #closeCandidates(): void {
    this.#redial?.connection.close("it is not needed");
    this.#candidate?.connection.close("it is not needed");
    this.#overdue?.connection.close("it is not needed");
    assert(!this.isActive, "A closed connection is no candidate");
  }

  /** Removes a candidate. If it had the turn, that ends. */
  #forget(candidate: Candidate): void {
    if (candidate === this.#overdue) this.#overdue = null;
    if (candidate === this.#redial || candidate === this.#candidate) {
      this.#endTurn(candidate.isRedial);
    }
  }

  #endTurn(isRedial: boolean): void {
    const nowMs = this.#options.clock.nowMs();
    if (isRedial) {
      this.#redial = null;
      this.#redialPace.ended(1, nowMs);
    } else {
      this.#candidate = null;
      this.#pace.ended(this.#endpoints.count, nowMs);
    }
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
    const seemsOwn = candidate.isRedial && hello.memberId === own.hello?.memberId;
    if (candidate.isRedial && !seemsOwn) this.#redialPace.reachedOther();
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
    const givesWay = candidate === this.#candidate && this.#pace.hasUntried(this.#endpoints.count);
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

  #dial(server: Server, isRedial: boolean, dialledMs: number): void {
    let candidate: Candidate | null = null;
    let isLost = false;
    const onLost = () => {
      isLost = true;
      if (candidate !== null) this.#forget(candidate);
      else this.#endTurn(isRedial);
    };
    const listener = { onReady() {}, onItem() {}, onPart() {}, onFrameEnd() {}, onLost };
    try {
      const connection = new Connection(server.dial(), this.#options, this.#leases, listener);
      candidate = {
        server,
        connection,
        isRedial,
        dialledMs,
        betterSinceMs: Infinity,
        login: "none",
      };
      if (isLost) return;
      if (isRedial) this.#redial = candidate;
      else this.#candidate = candidate;
    } catch (error) {
      this.#endpoints.rejected(String(error), server);
      onLost();
    }
  }
}
