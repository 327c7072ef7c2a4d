/**
 * Cluster membership, as one member sees it. `MemberChanges` proposes and applies changes, `Roster`
 * decides which peers to accept and dial, `OwnRemoval` stops a removed member, and `Levels` raises
 * the feature level. `identity.ts` encodes the identity that a member stores.
 */
import { type MemberId, NO_MEMBER } from "../../../base/ids.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import {
  decodeMembershipChanges,
  encodeMembershipChanges,
  type MembershipChange,
} from "../../../core/state_machine/membership_change.ts";
import type { Reason } from "../../../core/state_machine/result.ts";
import { type Configuration, isJoint, membersOf } from "../../../core/raft/configuration.ts";
import {
  changeConfiguration,
  decodeConfigurationChange,
  type MemberChange,
} from "../../../core/raft/configuration_change.ts";
import type { Entry } from "../../../core/raft/entry.ts";
import type { RaftNode } from "../../../core/raft/node.ts";
import type { RaftStatus } from "../../../core/raft/status.ts";
import { isMemberErrorReason, MemberError, type MemberErrorReason } from "../../errors.ts";
import { checkQuorumSafety, lacksStartedQuorum } from "./member_rules.ts";

/** A change that this leader has appended and not yet finished. */
interface Pending {
  readonly index: number;
  readonly term: number;
  /** Whether the change is applied but its joint configuration has not been left yet. */
  isJoint: boolean;
  readonly resolve: () => void;
  readonly reject: (error: MemberError) => void;
}

/**
 * Membership changes. The leader validates and proposes them. Every member applies them to the
 * member table and to Raft's configuration together, so that the two always agree.
 */
export class MemberChanges {
  readonly #machine: Machine;
  readonly #raft: RaftNode;
  readonly #disconnected = new Set<MemberId>();
  #pending: Pending | null = null;

  constructor(machine: Machine, raft: RaftNode) {
    this.#machine = machine;
    this.#raft = raft;
  }

  /**
   * Tracks connections for the quorum checks, because Raft needs an election timeout to notice a
   * lost peer.
   */
  setConnected(peer: MemberId, isConnected: boolean): void {
    if (isConnected) this.#disconnected.delete(peer);
    else if (this.#machine.members.get(peer) !== undefined) this.#disconnected.add(peer);
  }

  /** Raft's status, in which a peer without a connection is not active. */
  #status(): RaftStatus {
    const status = this.#raft.status();
    const progress = status.progress.map((peer) => ({
      ...peer,
      active: peer.active && !this.#disconnected.has(peer.id),
    }));
    return { ...status, progress };
  }

  /**
   * Runs the check that needs no leader. Members that were added but never started may be the
   * reason why there is none, and the operator should get that error instead of a timeout.
   * @throws {MemberError} "not enough started members".
   */
  checkLocally(changes: readonly MembershipChange[], force: boolean): void {
    if (force || this.#raft.leader !== NO_MEMBER) return;
    if (lacksStartedQuorum(changes, this.#machine.members)) {
      throw refusal("not enough started members");
    }
  }

  /**
   * Leader only: proposes the changes atomically and waits until they are applied locally.
   * @param force Skips the checks that the started and the reachable members still form a quorum.
   * @throws {MemberError} with the reason for a rejection.
   */
  change(changes: readonly MembershipChange[], force: boolean): Promise<void> {
    const { members } = this.#machine;
    const reason = checkQuorumSafety(changes, members, this.#status(), !force) ??
      members.checkAll(changes);
    if (reason !== null) return Promise.reject(refusal(reason));
    if (new Set(changes.map(({ id }) => id)).size < changes.length) {
      return reject("member exists", "Cannot change the members: a member is listed twice");
    }
    const outcome = this.#raft.proposeConfiguration(
      {
        changes: changes.map((change) => this.#raftChange(change)),
        transition: "auto",
        context: encodeMembershipChanges(changes),
      },
      { force },
    );
    switch (outcome) {
      case "accepted":
        return this.#wait();
      case "notLeader":
        return reject(
          "not leader",
          "This member is not the leader; send the request to the leader",
        );
      case "quorumAtRisk":
        return reject("unhealthy cluster", "Too few members are reachable to change them safely");
      case "noVoters":
        return reject("unhealthy cluster", "The last voting member cannot be removed");
      default:
        return reject("change pending", "Another membership change is in progress; retry later");
    }
  }

  /** Whether the local member table shows the result of every one of `changes`. */
  isInEffect(changes: readonly MembershipChange[]): boolean {
    const { members } = this.#machine;
    return changes.every((change) => {
      if (change.kind === "remove") return members.wasRemoved(change.id);
      const member = members.get(change.id);
      if (member === undefined) return false;
      if (change.kind === "promote") return !member.isLearner;
      return member.peerUrls.toSorted().join() === change.peerUrls.toSorted().join();
    });
  }

  /** Applies a configuration entry, unless the member table rejects it. */
  apply(entry: Entry): void {
    const change = decodeConfigurationChange(entry.data);
    let reason: Reason | null = null;
    // A correct leader never proposes an invalid change. Every member skips it deterministically.
    if (typeof changeConfiguration(this.#raft.configuration, change) === "string") {
      reason = "malformed command";
    } else if (change.context.length > 0) {
      const changes = decodeMembershipChanges(change.context);
      reason = this.#machine.members.checkAll(changes);
      if (reason === null) this.#applyAdditions(changes);
    }
    if (reason === null) this.#applyRemovals(this.#raft.applyConfiguration(change));
    this.#settle(entry, reason);
  }

  #applyAdditions(changes: readonly MembershipChange[]): void {
    for (const change of changes) {
      if (change.kind !== "remove") this.#machine.applyMembershipChange(change);
    }
  }

  /**
   * Removes from the table the members that have left Raft's configuration. Safety: this waits
   * until a joint configuration is left. Until then a quorum may need the departing members, so
   * they must neither stop nor be disconnected.
   */
  #applyRemovals(configuration: Configuration): void {
    const ids = membersOf(configuration);
    for (const { id } of this.#machine.members.list()) {
      if (!ids.includes(id)) this.#machine.applyMembershipChange({ kind: "remove", id });
    }
  }

  #settle(entry: Entry, reason: Reason | null): void {
    const pending = this.#pending;
    if (pending === null || entry.index < pending.index) return;
    const isOurs = pending.isJoint ||
      (entry.index === pending.index && entry.term === pending.term);
    // Invariant: the next change after a joint configuration is the one that leaves it.
    pending.isJoint = isOurs && isJoint(this.#raft.configuration);
    if (pending.isJoint) return;
    this.#pending = null;
    if (!isOurs) pending.reject(unknownOutcome());
    else if (reason !== null) pending.reject(refusal(reason));
    else pending.resolve();
  }

  /** Fails the pending change with an unknown outcome, which the next leader decides. */
  leadershipLost(): void {
    this.#pending?.reject(unknownOutcome());
    this.#pending = null;
  }

  #wait(): Promise<void> {
    const { lastIndex, term } = this.#raft.status();
    return new Promise((resolve, reject) => {
      this.#pending = { index: lastIndex, term, isJoint: false, resolve, reject };
    });
  }

  /** Translates a change for Raft. A peer URL update re-adds the member in its current role. */
  #raftChange(change: MembershipChange): MemberChange {
    const { id } = change;
    switch (change.kind) {
      case "add":
      case "promote":
        return { kind: "addVoter", id };
      case "addLearner":
        return { kind: "addLearner", id };
      case "remove":
        return { kind: "remove", id };
      case "update":
        return { kind: this.#machine.members.get(id)?.isLearner ? "addLearner" : "addVoter", id };
    }
  }
}

function reject(reason: MemberError["reason"], message: string): Promise<never> {
  return Promise.reject(new MemberError(reason, message));
}

function refusal(reason: Reason | MemberErrorReason): MemberError {
  return isMemberErrorReason(reason)
    ? new MemberError(reason, `Cannot change the members: ${reason}`)
    : unknownOutcome();
}

function unknownOutcome(): MemberError {
  return new MemberError(
    "timed out",
    "The leader changed during the membership change; list the members before retrying",
  );
}
