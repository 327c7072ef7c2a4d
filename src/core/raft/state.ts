import { type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { type Configuration, isMember } from "./configuration.ts";
import type { HardState } from "./hard_state.ts";
import { RaftLog } from "./log.ts";
import type { Message } from "./message.ts";
import type { RaftSettings, RecoveredState } from "./options.ts";
import type { Progress } from "./progress.ts";
import { ReadQueue } from "./read_queue.ts";
import type { LostEntries, ReadState, Role, Write } from "./ready.ts";

/**
 * All of one member's Raft state. The protocol is implemented as functions on it; callers outside
 * this folder use only `RaftNode`.
 */
export class RaftState {
  readonly settings: RaftSettings;
  readonly id: MemberId;
  readonly log: RaftLog;

  /** Invariant: `term` never decreases, and `vote` belongs to it. */
  term: number;
  vote: MemberId;
  role: Role = "follower";
  leader: MemberId = NO_MEMBER;
  /**
   * The last applied configuration. `src/core/raft/README.md` explains why a change takes effect
   * when applied, not when appended.
   */
  configuration: Configuration;

  /** The number of `tick()` calls since this node was created. */
  ticks = 0;
  /**
   * The member's clock, in ticks. It runs ahead of `ticks` when `tick()` calls are delayed or
   * skipped under load.
   */
  clockTicks = 0;
  /** Ticks since the last message from the leader, vote granted, or start of a campaign. */
  electionElapsed = 0;
  /** The value of `electionElapsed` at which this member campaigns. Randomized on every reset. */
  electionTimeout = 0;
  heartbeatElapsed = 0;

  /** The votes received in the current campaign. */
  readonly votes: Map<MemberId, boolean> = new Map();
  /** Invariant: on a leader, one entry for every other member; otherwise empty. */
  readonly progress: Map<MemberId, Progress> = new Map();
  readonly reads: ReadQueue = new ReadQueue();
  /** The target of the leadership transfer in progress, or `NO_MEMBER` (thesis §3.10). */
  transferee: MemberId = NO_MEMBER;
  transferElapsed = 0;
  timeoutNowSent = false;
  /**
   * The start of the read lease: `clockTicks` when this term's latest confirmed heartbeat round
   * began.
   */
  leaseTick = -Infinity;
  /**
   * Set for the rest of the term once `timeoutNow` is sent. Safety: a transfer campaign overrides
   * leader stickiness, so a successor can be elected during the lease.
   */
  leaseRevoked = false;
  /** Whether this node has received a message from any leader since it started. */
  hasSeenLeader = false;
  /** The index in this member's latest acknowledgement in the current term. */
  acknowledged = 0;
  /** Whether acknowledgements tell the leader that no client here is waiting for a commit. */
  defersCommitNotice = false;
  /** Whether a `timeoutNow` is waiting for a committed configuration change to be applied. */
  campaignDue = false;
  /** No configuration change may be proposed until this index is applied (thesis §4.1). */
  pendingConfigurationIndex = 0;
  /**
   * The highest index that this member committed itself, by counting acknowledgements as leader.
   */
  countedCommit = 0;
  /** On a leader, the total size of the uncommitted entries. */
  uncommittedBytes = 0;

  /** Messages to send immediately. */
  messages: Message[] = [];
  /** Messages to send only once the current term, vote and log are durable. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];
  lostEntries: LostEntries[] = [];
  /** Whether appends may need to be generated at the end of this turn. */
  sendsDue = false;

  /** The last hard state submitted to storage. */
  submittedHardState: HardState;
  /** The last durable hard state. */
  durableHardState: HardState;
  /** The write in progress, or null. */
  writing: Write | null = null;
  /** Ticks spent as leader since that write began. */
  writingTicks = 0;

  constructor(settings: RaftSettings, recovered: RecoveredState) {
    this.settings = settings;
    this.id = settings.id;
    this.log = new RaftLog(recovered);
    this.term = recovered.hardState.term;
    this.vote = recovered.hardState.vote;
    this.configuration = recovered.configuration;
    this.submittedHardState = this.durableHardState = recovered.hardState;
  }

  get isVoter(): boolean {
    const { voters, outgoing } = this.configuration;
    return voters.includes(this.id) || outgoing.includes(this.id);
  }

  /** Whether this member is the only voter. */
  get isSoleVoter(): boolean {
    const { voters, outgoing } = this.configuration;
    return outgoing.length === 0 && voters.length === 1 && voters[0] === this.id;
  }

  /** Whether this member may campaign: it is a voter, and is not persisting a snapshot. */
  get isPromotable(): boolean {
    return this.isVoter && this.log.pendingSnapshot === null;
  }

  /**
   * Whether an entry of the current term is committed. Until then, a new leader's commit index may
   * be stale.
   */
  get hasCommittedInTerm(): boolean {
    return this.log.termAt(this.log.commit) === this.term;
  }

  isMember(id: MemberId): boolean {
    return isMember(this.configuration, id);
  }
}
