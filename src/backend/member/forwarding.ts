import { ByteReader } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { ENTRY_BYTES_MAX } from "../../base/limits.ts";
import { type Command, decodeBatchHead, encodeBatch, stampBatch } from "../../proto/command.ts";
import type { RaftNode } from "../../core/raft/node.ts";
import type { PeerTransport } from "../../net/peer/peer_transport.ts";
import type { AppendScreen, ArrivedCommand, RetryScreen } from "../retry_screen.ts";
import type { LeaderTrips } from "./links/leader_trips.ts";
import { DEFAULT_TIMING, requestTimeoutMs } from "./options.ts";
import { ProposalWindow } from "./proposal_window.ts";
import type { InflightBatch, Proposals } from "./proposals.ts";

/**
 * A batch that is not applied after this long is resent, because the leader may have dropped it.
 * For a large batch, the timeout doubles with each resend.
 */
const RESEND_MS = 1_000;
/**
 * A large batch is resent only after this many round trips, by when it cannot be in transit any
 * more. One trip was already in progress; the others wait behind the batch, its entry and the
 * acknowledgement.
 */
const RESEND_TRIPS = 4;
/**
 * A batch that was sent during a redial also waits this long before it is resent. It took the
 * peer's other connection, so round trips on the new one can overtake it.
 */
const DETOUR_RESEND_MS = 5_000;
/** After the first two round trips, the batch has reached the leader. */
const ARRIVAL_TRIPS = 2;
/** A batch up to this size is not large: its duplicates are negligible even on a slow link. */
const SMALL_BYTES = 1_024;
/** A larger batch occupies a link of 1 Mbit/s for over half a second. */
const BULK_BYTES = 65_536;
/** A follower sends this many batches at once. Further commands accumulate into larger batches. */
const FORWARDED_BATCHES_MAX = 4;
/**
 * A distant leader would leave those commands waiting for most of a round trip, so a follower sends
 * a further batch at this interval, within the two limits below.
 */
const PACE_MS = 10;
const PACED_BATCHES_MAX = 64;
const PACED_BYTES_MAX = (FORWARDED_BATCHES_MAX - 1) * ENTRY_BYTES_MAX;
/** While other commands are held back, lease renewals overtake them at this interval. */
const RENEWAL_PACE_MS = 200;
/**
 * A command that has waited for the window gets the default timeout anew when it is sent. Otherwise
 * a lasting overload would send each command just before it times out: none would succeed, and the
 * log would fill with batches that the window no longer counts.
 */
const WAITED_TIMEOUT_MS = requestTimeoutMs(DEFAULT_TIMING, 0);

/** What keeps retries from being applied twice. */
export interface RetryChecks {
  readonly arrived: RetryScreen;
  readonly appended: AppendScreen;
  /** The last entry that the state machine reflects. */
  applied(): { readonly index: number; readonly term: number };
}

/**
 * Delivers this member's proposals to the leader, local or remote, and resends them until they are
 * applied.
 */
export class Forwarding {
  /** How often a batch was forwarded again. */
  resendCount = 0;
  readonly #raft: RaftNode;
  readonly #proposals: Proposals;
  readonly #transport: PeerTransport;
  readonly #stampMs: () => number;
  readonly #retries: RetryChecks;
  readonly #hasLeases: () => boolean;
  readonly #trips: Pick<LeaderTrips, "endedCount">;
  readonly #window = new ProposalWindow();
  /** Whether the window has been full since the queue was last empty. */
  #hasWaitedForWindow = false;
  /** When the last batch was sent. */
  #sentMs = 0;
  /** When a connection to a peer was last replaced. */
  #reroutedMs = -Infinity;
  /** When the queue was last empty, or was searched for renewals. */
  #renewalsSentMs = 0;
  /** The term of the batches that `#retries.appended` holds. A later leader may replace them. */
  #appendedTerm = 0;
  /** The leader's term, and since when this member has known that leader. */
  #term = { term: 0, sinceMs: 0 };

  /**
   * @param stampMs Reads the lease clock, with which a leader stamps each entry.
   * @param hasLeases Whether any lease exists. Only then must the log's backlog stay short.
   */
  constructor(
    raft: RaftNode,
    proposals: Proposals,
    transport: PeerTransport,
    stampMs: () => number,
    retries: RetryChecks,
    hasLeases: () => boolean,
    trips: Pick<LeaderTrips, "endedCount">,
  ) {
    this.#trips = trips;
    this.#hasLeases = hasLeases;
    this.#retries = retries;
    this.#raft = raft;
    this.#proposals = proposals;
    this.#transport = transport;
    this.#stampMs = stampMs;
  }

  /**
   * Resends batches that may be lost or went to an earlier leader, then sends the queued commands.
   * @param isWriting Whether a storage write is in progress. A leader lets commands accumulate
   * meanwhile.
   * @param isThrottled Whether queued commands must wait for a snapshot to catch up.
   */
  run(nowMs: number, isWriting: boolean, isThrottled = false): void {
    const raft = this.#raft;
    const proposals = this.#proposals;
    if (raft.leader === NO_MEMBER) return;
    if (raft.term !== this.#term.term) this.#term = { term: raft.term, sinceMs: nowMs };
    for (const batch of proposals.inflight()) {
      const isNewLeader = batch.sentLeader !== raft.leader || batch.sentTerm !== raft.term;
      const isLate = !raft.isLeader && this.#mayBeDropped(batch, nowMs);
      if (isNewLeader && this.#wasLeaderOf(batch)) {
        // The acknowledgement of the new leader's first entry must not wait behind these batches.
        if (this.#retries.applied().term !== raft.term) return;
        proposals.postpone(
          batch,
          nowMs + requestTimeoutMs(DEFAULT_TIMING, proposals.inflightBytes),
        );
      }
      if ((isNewLeader || isLate) && !this.#send(batch, nowMs)) return;
    }
    if (!proposals.hasQueued) this.#hasWaitedForWindow = false;
    const windowBytes = this.#window.sizeAt(nowMs, proposals.appliedBytes);
    while (proposals.hasQueued && !isThrottled) {
      const isFull = proposals.inflightBytes >= windowBytes && this.#hasLeases();
      this.#hasWaitedForWindow ||= isFull;
      if (isFull || (raft.isLeader ? isWriting : !this.#mayForward(nowMs))) break;
      const batch = proposals.nextBatch(this.#hasWaitedForWindow ? nowMs + WAITED_TIMEOUT_MS : 0);
      if (batch === null || !this.#send(batch, nowMs)) return;
    }
    this.#sendHeldRenewals(nowMs);
  }

  /** Whether this follower has sent a bulky batch as the leader, and must now start all over. */
  #wasLeaderOf({ bytes, sentLeader }: InflightBatch): boolean {
    return bytes.length > BULK_BYTES && sentLeader === this.#raft.id && !this.#raft.isLeader;
  }

  #mayForward(nowMs: number): boolean {
    const { inflightCount, inflightBytes } = this.#proposals;
    if (inflightCount < FORWARDED_BATCHES_MAX) return true;
    return inflightCount < PACED_BATCHES_MAX && inflightBytes <= PACED_BYTES_MAX &&
      nowMs - this.#sentMs >= PACE_MS;
  }

  #sendHeldRenewals(nowMs: number): void {
    if (!this.#proposals.hasQueued) this.#renewalsSentMs = nowMs;
    if (nowMs - this.#renewalsSentMs < RENEWAL_PACE_MS) return;
    this.#renewalsSentMs = nowMs;
    const batch = this.#proposals.nextRenewals();
    if (batch !== null) this.#send(batch, nowMs);
  }

  #mayBeDropped({ bytes, firstSentMs, sentMs, sentTrip }: InflightBatch, nowMs: number): boolean {
    if (nowMs - sentMs < RESEND_MS) return false;
    if (bytes.length <= SMALL_BYTES) return true;
    const mayBeOnDetour = sentMs < this.#reroutedMs + RESEND_MS;
    if (mayBeOnDetour && nowMs - sentMs < DETOUR_RESEND_MS) return false;
    return nowMs - sentMs >= sentMs - firstSentMs &&
      this.#trips.endedCount - sentTrip >= RESEND_TRIPS;
  }

  /** Makes the next turn resend the batches that may have been lost on their way to a peer. */
  onRerouted(peer: MemberId, nowMs: number): void {
    this.#reroutedMs = nowMs;
    for (const batch of this.#proposals.inflight()) {
      const hasArrived = this.#trips.endedCount - batch.sentTrip >= ARRIVAL_TRIPS;
      if (batch.sentLeader === peer && !hasArrived) batch.sentLeader = NO_MEMBER;
    }
  }

  /** @returns Whether the batch was sent. If not, a later turn retries. */
  #send(batch: InflightBatch, nowMs: number): boolean {
    const raft = this.#raft;
    const bytes = this.#screened(batch);
    if (bytes === null) return false;
    if (raft.isLeader) {
      if (!this.#propose(bytes)) return false;
    } else {
      this.#transport.send(raft.leader, [{ type: "forward", batch: bytes }]);
      if (batch.startedMs !== null) this.resendCount++;
    }
    if (batch.sentLeader !== raft.leader || batch.sentTerm !== raft.term) batch.firstSentMs = nowMs;
    batch.sentLeader = raft.leader;
    batch.sentTerm = raft.term;
    this.#sentMs = batch.sentMs = nowMs;
    batch.startedMs ??= nowMs;
    batch.sentTrip = this.#trips.endedCount;
    return true;
  }

  /** The batch without the requests that this member may have applied, or null if it must wait. */
  #screened({ bytes, commands }: InflightBatch): Uint8Array | null {
    const { arrived, applied } = this.#retries;
    const { term, sinceMs } = this.#term;
    // Safety: the leader may not know the entries of earlier terms, so this member must check them.
    const mayBeInEarlierTerm = ({ identity }: ArrivedCommand) =>
      identity !== null && identity.firstSentMs < sinceMs;
    if (applied().term !== term && commands.some(mayBeInEarlierTerm)) return null;
    const screened = arrived.screen(commands);
    if (screened === commands) return bytes;
    const writer = new ByteWriter();
    encodeBatch({ ...decodeBatchHead(new ByteReader(bytes)), commands: screened }, writer);
    return writer.view();
  }

  /** Appends a batch that a follower forwarded to this leader. */
  receiveForwarded(batch: Uint8Array): void {
    this.#propose(batch);
  }

  /**
   * Appends commands of the leader itself. They are neither resent nor awaited.
   * @returns Whether they were appended, which they are not during a leadership transfer, for
   * example.
   */
  proposeAsLeader(commands: readonly Command[]): boolean {
    const writer = new ByteWriter();
    encodeBatch({ origin: NO_MEMBER, incarnation: 0, number: 0, commands }, writer);
    return this.#propose(writer.view());
  }

  /** @returns Whether Raft appended the batch. */
  #propose(batch: Uint8Array): boolean {
    const raft = this.#raft;
    const { appended, applied } = this.#retries;
    if (raft.term !== this.#appendedTerm) appended.dropFrom(0);
    this.#appendedTerm = raft.term;
    appended.dropThrough(applied().index);
    const index = raft.lastIndex + 1;
    const entry = stampBatch(appended.screen(batch, index), this.#stampMs());
    if (raft.propose([entry]) === "accepted") return true;
    appended.dropFrom(index);
    return false;
  }
}
