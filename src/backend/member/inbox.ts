import { formatId, type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { EntryKind } from "../../core/raft/entry.ts";
import type { Message, SnapshotMessage } from "../../core/raft/message.ts";
import type { PeerMessage } from "../../net/peer/peer_message.ts";
import type { MemberContext } from "./context.ts";
import type { OpenedParts } from "./open.ts";
import { faultOfBatch, outlineOf } from "./validation/batch_check.ts";
import type { Forwarding } from "./forwarding.ts";
import type { LeaseKeeper } from "./leases/lease_keeper.ts";
import { faultOf } from "./validation/message_check.ts";
import { CALLERS, faultOfRole, type PeerRole, SENDERS } from "./validation/message_rights.ts";
import type { SnapshotExchange } from "./snapshots/snapshot_exchange.ts";
import { TermSteps } from "./term_steps.ts";

/** The components to which the inbox dispatches messages. */
interface InboxContext extends OpenedParts, MemberContext {
  readonly forwarding: Forwarding;
  readonly snapshots: SnapshotExchange;
  readonly leases: LeaseKeeper;
  /** Called when the local commit index has reached the leader's. */
  onCaughtUp(commitIndex: number): void;
}

/**
 * Validates and dispatches peer messages. A message that the sender's role does not allow, or that
 * contradicts local state, is dropped and closes the connection. No peer message can stop this
 * member.
 */
export class Inbox {
  /** The commit index that a leader has last reported. This member's log may end before it. */
  leaderCommit = 0;
  readonly #context: InboxContext;
  readonly #termSteps = new TermSteps();
  /** A leader whose entries or snapshot this member cannot read, with its term and the reason. */
  #rejectedLeader = { leader: NO_MEMBER, term: 0, reason: "" };

  constructor(context: InboxContext) {
    this.#context = context;
  }

  /**
   * Handles messages in order.
   * @returns Why the connection must be closed, or null.
   */
  receive(from: MemberId, messages: readonly PeerMessage[]): string | null {
    let lastReadIndex: PeerMessage | null = null;
    for (const message of messages) {
      // Only the last ReadIndex request is handled: its response covers the earlier ones, and a
      // flood of them would delay other members' reads.
      if (message.type === "readIndex") lastReadIndex = message;
      else {
        const fault = this.#validateAndDispatch(from, message);
        if (fault !== null) return fault;
      }
    }
    return lastReadIndex === null ? null : this.#validateAndDispatch(from, lastReadIndex);
  }

  #validateAndDispatch(from: MemberId, message: PeerMessage): string | null {
    // Looked up for each message, because the previous one may have changed the sender's role.
    const role = this.#roleOf(from, message);
    if (role === null) {
      this.#context.roster.onUnknownPeer();
      return null;
    }
    const isAllowed = SENDERS[message.type].includes(role);
    // The learner may have been promoted by an entry that this member has not received.
    if (!isAllowed && role === "learner") this.#context.roster.onUnknownPeer();
    const fault = isAllowed ? this.#dispatch(from, role, message) : faultOfRole(role);
    return fault && `"${message.type}" of ${formatId(from)} is refused: ${fault}`;
  }

  #roleOf(from: MemberId, message: PeerMessage): PeerRole | null {
    const { roster } = this.#context;
    const member = roster.get(from);
    // A joining member has no member table yet, and accepts any peer that the transport admits.
    if (member === undefined && roster.hasTable) return null;
    if (member?.isLearner) return "learner";
    return this.#mayLead(from, message) ? "leader" : "voter";
  }

  /** Whether the sender can be the leader of the message's term. A term has at most one leader. */
  #mayLead(from: MemberId, message: PeerMessage): boolean {
    const { raft } = this.#context;
    if (!("term" in message) || message.term !== raft.term) return true;
    return !raft.isLeader && (raft.leader === NO_MEMBER || raft.leader === from);
  }

  #dispatch(from: MemberId, role: PeerRole, message: PeerMessage): string | null {
    const { calls, snapshots, leases, nowMs } = this.#context;
    switch (message.type) {
      case "forward":
        return this.#handleForward(from, message.batch);
      case "manifestRequest":
      case "manifestAnswer":
      case "chunkRequest":
      case "chunkAnswer":
        snapshots.receive(from, message, nowMs());
        return null;
      case "call":
        if (CALLERS.get(message.method)?.includes(role) === false) {
          return `a ${role} may not call ${message.method}`;
        }
        calls.onCall(from, message);
        return null;
      case "callAnswer":
        calls.onResponse(from, message);
        return null;
      case "leaseClock":
        leases.onReading(from, message);
        return null;
      default:
        return this.#handleRaft(from, role, message);
    }
  }

  #handleForward(from: MemberId, batch: Uint8Array): string | null {
    const { raft, machine, forwarding } = this.#context;
    const outline = raft.isLeader ? outlineOf(batch, machine.level) : null;
    if (outline === null || outline.count === 0) return null;
    const fault = faultOfBatch(from, batch, outline);
    if (fault === null) forwarding.receiveForwarded(batch);
    return fault;
  }

  #handleRaft(from: MemberId, role: PeerRole, message: Message): string | null {
    const { raft, snapshots, levelMax, nowMs } = this.#context;
    if (message.from !== from) return "its sender ID is not the peer's";
    const isLearner = role === "learner";
    // A learner cannot advance the term: it learned the term from a leader, who also contacts the
    // voters.
    if (isLearner && message.term > raft.term) return null;
    if (!SENDERS[message.type].includes("voter")) {
      const { leader, term, reason } = this.#rejectedLeader;
      if (from === leader && message.term === term) return reason;
      if (message.term === 0) return "term 0 has no leader";
    }
    const fault = faultOf(message, raft, levelMax);
    if (fault !== null) {
      // A member that cannot read a leader's entries must stop acknowledging its heartbeats.
      // Otherwise a leader whose entries a majority cannot read would block the cluster forever.
      if (message.type === "append") this.rejectLeader(message, fault);
      return fault;
    }
    const reached = this.#termSteps.reach(raft.term, message.term, nowMs());
    if (message.term > reached) {
      // The term is too far ahead (see `TermSteps`): advance as far as allowed and drop the
      // message.
      const { from, to } = message;
      if (reached > raft.term) raft.step({ type: "timeoutNow", from, to, term: reached });
      return null;
    }
    if (message.type === "appendResponse" && !message.rejected && this.#isBeyondLog(message)) {
      if (isLearner) return `entry ${message.index} was never sent`;
      // Safety: the voter acknowledged entries that this leader lacks, so the leader's storage may
      // have lost them. The leader steps down, and the member with the most recent log is elected.
      raft.step({ ...message, term: raft.term + 1, rejected: true });
      return null;
    }
    if (message.type === "snapshot") this.leaderCommit = message.snapshot.index;
    if (message.type !== "snapshot" || !snapshots.offer(message, nowMs())) this.#step(message);
    return null;
  }

  /** Rejects all further leader messages from this sender in this term, with the given reason. */
  rejectLeader({ from, term }: Message, reason: string): void {
    this.#rejectedLeader = { leader: from, term, reason };
  }

  #isBeyondLog({ term, index }: { readonly term: number; readonly index: number }): boolean {
    const { raft } = this.#context;
    return raft.isLeader && term === raft.term && index > raft.lastIndex;
  }

  /** Passes a snapshot message to Raft once its data has been fetched. */
  stepFetchedSnapshot(message: SnapshotMessage): void {
    if (this.#mayLead(message.from, message)) this.#step(message);
  }

  /** Whether no local client waits for commits, so that the leader may defer its commit notices. */
  get #defersCommitNotice(): boolean {
    const { options, proposals, barriers, machine } = this.#context;
    return options.defersCommitNotices === true && proposals.pendingCount === 0 &&
      barriers.waitingCount === 0 && !machine.isObserved;
  }

  #step(message: Message): void {
    const { raft, leases, roster, onCaughtUp } = this.#context;
    raft.step(message, this.#defersCommitNotice);
    leases.onMessage(message);
    // Raft ignores an append from an outdated leader, so its entries must not update the roster.
    if (message.type !== "append" || message.term < raft.term) return;
    this.leaderCommit = message.commit;
    if (raft.commit >= message.commit) onCaughtUp(raft.commit);
    for (const entry of message.entries) {
      const isAppended = raft.termAt(entry.index) === entry.term;
      if (isAppended && entry.kind === EntryKind.Configuration) roster.noteConfiguration(entry);
    }
  }
}
