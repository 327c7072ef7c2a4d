import type { Clock, Stoppable } from "../../../base/clock.ts";
import { formatId, NO_MEMBER } from "../../../base/ids.ts";
import type { RaftNode } from "../../../core/raft/node.ts";
import { MemberError } from "../../errors.ts";

/** A member that learned of its removal from a leader stops after this delay. */
const NOTIFIED_GRACE_MS = 1_000;
/**
 * A member that a peer rejects as removed stays for this many election timeouts. A peer that has
 * not applied the removal yet may need its vote to elect a leader.
 */
const EXPELLED_GRACE_ELECTIONS = 3;

/**
 * Stops a removed member once the rest of the cluster no longer needs it.
 *
 * Safety: a member that did not learn of its removal from a leader (it was the leader, or it
 * restarted) may be the only one that knows that the removal committed. The others may need its
 * vote to commit it themselves, so it keeps running until one of them rejects it as removed.
 */
export class OwnRemoval {
  readonly #raft: RaftNode;
  readonly #clock: Clock;
  readonly #expelledGraceMs: number;
  readonly #stop: (reason: MemberError) => void;
  #begun = false;
  #timer: Stoppable | null = null;

  /** @param stop Stops the member. */
  constructor(
    raft: RaftNode,
    clock: Clock,
    electionTimeoutMs: number,
    stop: (reason: MemberError) => void,
  ) {
    this.#raft = raft;
    this.#clock = clock;
    this.#expelledGraceMs = EXPELLED_GRACE_ELECTIONS * electionTimeoutMs;
    this.#stop = stop;
  }

  /**
   * Call when this member has applied its own removal.
   * @param appliedIndex The applied index before the removal.
   * @returns false on a repeated call.
   */
  begin(appliedIndex: number): boolean {
    if (this.#begun) return false;
    this.#begun = true;
    const { id, isLeader, leader, countedCommit } = this.#raft;
    // A leader announces a committed membership change only once it has durably recorded the
    // commit. But a member that computed the commit index itself, as an earlier leader, may now
    // follow a leader that does not know it.
    if (isLeader || leader === NO_MEMBER || countedCommit > appliedIndex) return true;
    const reason = `Member ${formatId(id)} has been permanently removed from the cluster`;
    this.end();
    this.#timer = this.#clock.after(
      NOTIFIED_GRACE_MS,
      () => this.#stop(new MemberError("removed", reason)),
    );
    return true;
  }

  /** Call when a peer rejects this member as removed. */
  expelled(reason: string): void {
    this.#timer ??= this.#clock.after(this.#expelledGraceMs, () => {
      this.#timer = null;
      // A member that still follows a leader has not been removed, whatever a peer claims.
      if (this.#raft.leader === NO_MEMBER) this.#stop(new MemberError("removed", reason));
    });
  }

  /** Cancels the timer. Call when the member stops for any reason. */
  end(): void {
    this.#timer?.stop();
  }
}
