import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type MemberId, NO_MEMBER } from "../../../base/ids.ts";
import type { Inflow } from "../../../net/peer/peer_transport.ts";
import { MemberError } from "../../errors.ts";
import type { CallOptions } from "../peer_calls.ts";
import type { MemberContext } from "../context.ts";
import type { Upload } from "../delay_meter.ts";
import type { OpenedParts } from "../open.ts";
import { TICKS_PER_HEARTBEAT } from "../options.ts";
import { paddingOf } from "./padding.ts";

/** Returns one byte, which is 1 if a member uses lease reads. Older releases refuse it. */
const MODE_CALL = "leader/mode";
/** The most round trips per election timeout. */
const TRIPS_PER_TIMEOUT = 4;
/** More than fits into one packet, even with jumbo frames. */
const PADDING_BYTES_MAX = 16_384;
const NO_INFLOW: Inflow = { byteCount: 0, hiddenBytesMax: 0, backlogSigns: 0 };

/** The bytes that a link may have carried, at most, in some time. */
export interface LinkReading {
  readonly byteCount: number;
  readonly durationMs: number;
}

interface Trip {
  readonly sentMs: number;
  /** The bytes received from the leader before the ping, and those forwarded ahead of it. */
  readonly receivedBytes: number;
  readonly forwardedBytes: number;
  readonly cancelling: AbortController;
  /** The part of its wait in which both members were running. */
  blockedMs: number;
  /** Whether `takeStuckBytes` has returned its forwarded bytes. */
  isShared: boolean;
}

/**
 * Measures a follower's round trips to its leader while data is outstanding. Heartbeats overtake a
 * backlog, whereas these pings wait behind it in both directions.
 */
export class LeaderTrips {
  /** How many round trips have ended. Each begins after the previous one has ended. */
  endedCount = 0;
  /** False once the leader of this term has reported that it serves no lease reads. */
  mayHaveLease = true;
  readonly #context: MemberContext & OpenedParts;
  readonly #timeoutMs: number;
  #followed = { leader: NO_MEMBER, term: 0 };
  #trip: Trip | null = null;
  /** The previous round trip, if it was late and data has been outstanding since. */
  #lateTrip: LinkReading | null = null;
  /** The state at the start of the latest round trip. */
  #latest = { sentMs: -Infinity, lastIndex: 0, backlogSigns: 0 };
  /** Whether padding has left since the start of the latest round trip. */
  #hasPadded = false;
  #hasHeard = false;
  #heardMs: number;

  constructor(context: MemberContext & OpenedParts) {
    this.#context = context;
    this.#timeoutMs = context.timing.electionTimeoutMs;
    this.#heardMs = context.nowMs();
    const mode = Uint8Array.of(context.options.readMode === "lease" ? 1 : 0);
    context.calls.handleAnywhere(MODE_CALL, () => mode);
  }

  /** The round trip in progress. */
  get current(): Upload | undefined {
    if (this.#trip === null) return undefined;
    const { sentMs, forwardedBytes } = this.#trip;
    return { waitedMs: this.#context.nowMs() - sentMs, byteCount: forwardedBytes };
  }

  /** The time since this member last led, or received a message from a leader. */
  get silentMs(): number {
    return this.#context.nowMs() - this.#heardMs;
  }

  /** Whether a running leader has not responded for an election timeout. */
  get isOverdue(): boolean {
    return this.#trip !== null && this.#trip.blockedMs >= this.#timeoutMs;
  }

  /** The reading of the current round trip if that is late, or else of a late previous one. */
  get lateReading(): LinkReading | null {
    return this.#trip && this.#readingIfLate(this.#trip) || this.#lateTrip;
  }

  /** The bytes that were forwarded ahead of the current round trip. Returns them only once. */
  takeStuckBytes(): number {
    if (this.#trip === null || this.#trip.isShared) return 0;
    this.#trip.isShared = true;
    return this.#trip.forwardedBytes;
  }

  /**
   * Sends the leader as many bytes as are stuck on another follower's link, because a link that
   * drops large packets seems prompt until it carries one. They may block this link too, so they
   * are never resent, and are no more than that follower's clients would bring here.
   */
  imitate(stuckBytes: number): void {
    if (stuckBytes === 0) return;
    const { raft: { leader: to }, nowMs, fail } = this.#context;
    const options = { to, deadlineAtMs: nowMs() + this.#timeoutMs, isIdempotent: false };
    this.#askMode(paddingOf(Math.min(stuckBytes, PADDING_BYTES_MAX)), options).catch(fail);
    this.#hasPadded = true;
  }

  /** Call when messages arrive from any peer. */
  onMessages(from: MemberId): void {
    this.#hasHeard ||= from === this.#context.raft.leader;
  }

  tick(): void {
    const { raft: { leader, term, isLeader }, timing, nowMs, fail } = this.#context;
    if (this.#hasHeard || isLeader) this.#heardMs = nowMs();
    this.#hasHeard = false;
    if (leader !== this.#followed.leader || term !== this.#followed.term) {
      this.#followed = { leader, term };
      this.#trip?.cancelling.abort(new MemberError("not leader", "The leader has changed"));
      this.#trip = this.#lateTrip = null;
      this.mayHaveLease = true;
    }
    if (isLeader || leader === NO_MEMBER) return;
    if (this.#trip !== null) {
      // A pause of either member does not count, so that only Raft's timeout judges pauses.
      if (this.silentMs >= this.#timeoutMs / 2) return;
      this.#trip.blockedMs += timing.heartbeatIntervalMs / TICKS_PER_HEARTBEAT;
    } else if (nowMs() - this.#latest.sentMs >= this.#timeoutMs / TRIPS_PER_TIMEOUT) {
      if (this.#isDataOutstanding) this.#ping(leader).catch(fail);
      else this.#lateTrip = null;
    }
  }

  get #inflow(): Inflow {
    return this.#context.transport.inflowOf?.(this.#followed.leader) ?? NO_INFLOW;
  }

  get #isDataOutstanding(): boolean {
    const { raft, proposals, barriers } = this.#context;
    return this.#hasPadded || proposals.inflightCount > 0 || barriers.waitingCount > 0 ||
      raft.lastIndex !== this.#latest.lastIndex ||
      this.#inflow.backlogSigns !== this.#latest.backlogSigns;
  }

  async #ping(to: MemberId): Promise<void> {
    const { raft: { lastIndex }, proposals, nowMs } = this.#context;
    const { byteCount, backlogSigns } = this.#inflow;
    const trip: Trip = this.#trip = {
      sentMs: nowMs(),
      receivedBytes: byteCount,
      forwardedBytes: proposals.inflightBytes,
      cancelling: new AbortController(),
      blockedMs: 0,
      isShared: false,
    };
    this.#hasPadded = false;
    this.#latest = { sentMs: trip.sentMs, lastIndex, backlogSigns };
    const { signal } = trip.cancelling;
    const options = { to, signal, deadlineAtMs: Infinity, isIdempotent: true };
    const mode = await this.#askMode(EMPTY_BYTES, options);
    if (signal.aborted) return;
    this.mayHaveLease = mode[0] !== 0;
    this.#lateTrip = this.#readingIfLate(trip);
    this.#trip = null;
    this.endedCount++;
  }

  /** @returns No bytes after a refusal, which ends a round trip too. */
  async #askMode(padding: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    try {
      return await this.#context.calls.call(MODE_CALL, padding, { ...options, mayBeUnknown: true });
    } catch (error) {
      if (error instanceof MemberError) return EMPTY_BYTES;
      throw error;
    }
  }

  #readingIfLate({ sentMs, receivedBytes, forwardedBytes }: Trip): LinkReading | null {
    const durationMs = this.#context.nowMs() - sentMs;
    if (durationMs < this.#timeoutMs / 2) return null;
    const { byteCount, hiddenBytesMax } = this.#inflow;
    const arrivedBytes = Math.max(0, byteCount - receivedBytes) + hiddenBytesMax;
    return { byteCount: arrivedBytes + forwardedBytes, durationMs };
  }
}
