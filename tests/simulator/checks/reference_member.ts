import { type MemberId, NO_MEMBER } from "../../../src/base/ids.ts";
import { type Configuration, isMember, votersOf } from "../../../src/core/raft/configuration.ts";
import type {
  AppendMessage,
  HeartbeatMessage,
  Message,
  SnapshotMessage,
  VoteMessage,
  VoteResponse,
} from "../../../src/core/raft/message.ts";
import type { RaftNode } from "../../../src/core/raft/node.ts";
import type { RaftOptions } from "../../../src/core/raft/options.ts";
import type { Ready, Role } from "../../../src/core/raft/ready.ts";

/** The expected state after a message. Omitted fields are not checked. */
interface Outcome {
  readonly term?: number;
  readonly leader?: MemberId;
  readonly commit?: number;
  readonly lastIndex?: number;
  readonly vote?: MemberId;
  readonly role?: Role;
  /** The expected response, and whether it must wait for a write. */
  readonly response?: string;
  readonly waitsForWrite?: boolean;
}

type Ballot = Pick<VoteResponse, "from" | "term" | "preVote" | "granted">;

/** The campaign in progress: whether it is a pre-vote, and the votes received. */
interface Campaign {
  readonly isPreVote: boolean;
  readonly votes: Map<MemberId, boolean>;
}

/** Whether the members that satisfy `isIn` form a quorum, also in a joint configuration. */
export function isQuorum(
  { voters, outgoing }: Configuration,
  isIn: (id: MemberId) => boolean,
): boolean {
  const isMajority = (half: readonly MemberId[]) => half.filter(isIn).length * 2 > half.length;
  return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
}

/**
 * Checks one member against a reference implementation of Raft: its state after each message, that
 * it sends exactly the expected responses, and that it campaigns on time. This detects a wrong or
 * missing response even when it has no visible consequence.
 */
export class ReferenceMember {
  readonly #raft: RaftNode;
  readonly #options: RaftOptions;
  readonly #report: (fault: string) => void;
  #expected: string[] = [];
  /** Expected responses that wait for a write. */
  #expectedAfterWrite: string[] = [];
  #isWriting = false;
  #ticks = 0;
  /** When it last heard from its leader or granted a vote. */
  #lastContactTick = -Infinity;
  /** Whether it led at any time since the last turn, and so may release its own reads. */
  #hasLed = false;
  /** When its election timer was last reset. */
  #waitsFromTick = 0;
  /** The index in its last acknowledgement in this term. */
  #acknowledged = 0;
  #campaign: Campaign | null = null;
  /** Rivals since this turn's last tick. A campaign shows only at the end of its first turn. */
  readonly #newRivals = new Set<MemberId>();
  #last: { readonly term: number; readonly leader: MemberId; readonly role: Role };

  constructor(raft: RaftNode, options: RaftOptions, report: (fault: string) => void) {
    this.#raft = raft;
    this.#options = options;
    this.#report = report;
    const here = this.#last = raft.status();
    const { term, vote } = options.recovered.hardState;
    if (here.term !== term || here.vote !== vote) report("has forgotten its term and its vote");
    // There may be a leader that it has not heard from yet.
    if (votersOf(raft.configuration).some((id) => id !== raft.id)) this.#lastContactTick = 0;
  }

  /** Predicts the outcome of a message that the member is about to process. */
  outcomeOf(message: Message, defersCommitNotice: boolean): Outcome {
    const { term, leader, commit, lastIndex, configuration } = this.#raft;
    const same: Outcome = { term, leader, commit, lastIndex };
    switch (message.type) {
      case "append":
      case "heartbeat":
      case "snapshot":
        if (message.term < term) return { ...same, response: refusal(message.from, term, 0, 0, 0) };
        return {
          term: message.term,
          leader: message.from,
          ...this.#follow(message, defersCommitNotice),
        };
      case "vote":
        return this.#vote(message, same);
      case "readIndexResponse":
        if (message.term < term) break;
        // A read request does not wait for a write, so the member may have crashed and lost the
        // term since.
        return {
          ...(message.term > term ? this.#enter(message, same) : same),
          response: `read ${message.context} at ${message.index}`,
        };
      case "timeoutNow":
        break;
      default:
        if (!isMember(configuration, message.from)) return same;
    }
    if (message.type === "voteResponse") {
      const isNewCommit = message.commit > commit &&
        this.#raft.termAt(message.commit) === message.commitTerm;
      const known = { commit: isNewCommit ? message.commit : commit };
      if (message.term < term) return { ...same, ...known };
      if (message.term === term || message.preVote && message.granted) {
        const outcome = { ...known, ...this.#count(message) };
        // It may have learned of a committed configuration change, which blocks the campaign.
        return isNewCommit && outcome.role === "candidate" ? known : outcome;
      }
      return { ...this.#enter(message, same), ...known };
    }
    if (message.term < term) return same;
    if (message.term > term) return this.#enter(message, same);
    if (message.type !== "timeoutNow") return leader === this.#raft.id ? {} : same;
    return message.from === leader && this.#mayCampaign ? { term: term + 1 } : {};
  }

  /** The outcome of a message from a higher term. */
  #enter({ type, term }: Message, same: Outcome): Outcome {
    const keepsLeader = type !== "timeoutNow" && type !== "readIndexResponse" &&
      this.#last.role === "follower" && this.#sticksToLeader;
    return keepsLeader ? same : { term, leader: NO_MEMBER, vote: NO_MEMBER, role: "follower" };
  }

  /** Whether leader stickiness applies, including to a lease granted before a restart. */
  get #sticksToLeader(): boolean {
    const { leader, isLeader, term } = this.#raft;
    const { electionTicks, readMode } = this.#options;
    return isLeader ||
      leader !== NO_MEMBER && this.#ticks - this.#lastContactTick < electionTicks ||
      readMode === "lease" && this.#ticks < electionTicks && term > 0;
  }

  get #mayCampaign(): boolean {
    const { id, configuration, pendingSnapshot, commit } = this.#raft;
    return votersOf(configuration).includes(id) && pendingSnapshot === null &&
      this.#raft.status().applied === commit;
  }

  #vote(message: VoteMessage, same: Outcome): Outcome {
    const { from, term, preVote, transfer } = message;
    const { lastIndex, lastTerm } = this.#raft;
    const here = this.#raft.status();
    const response = (isGranted: boolean, at: number) => vote(from, at, preVote, isGranted);
    if (term < here.term) return preVote ? { ...same, response: response(false, here.term) } : same;
    const isLater = term > here.term;
    if (isLater && !transfer && this.#sticksToLeader) return same;
    const isFree = isLater || here.vote === from ||
      here.vote === NO_MEMBER && here.leader === NO_MEMBER;
    const isBehind = message.lastTerm < lastTerm ||
      message.lastTerm === lastTerm && message.lastIndex < lastIndex;
    const isGranted = isFree && !isBehind;
    if (preVote) {
      const { id, configuration } = this.#raft;
      const isRival = isGranted && here.role === "preCandidate" && from < id &&
        isQuorum(configuration, (voter) => voter === id || voter === from);
      if (isRival) this.#newRivals.add(from);
      if (isRival && this.#campaign?.isPreVote !== true) {
        this.#campaign = { isPreVote: true, votes: new Map([[id, true]]) };
      }
      const { term: _term, ...rest } = same;
      return {
        ...(isRival ? { ...rest, ...this.#count({ from, term, preVote, granted: false }) } : same),
        response: response(isGranted, isGranted ? term : here.term),
      };
    }
    return {
      ...same,
      term,
      leader: isLater ? NO_MEMBER : here.leader,
      vote: isGranted ? from : isLater ? NO_MEMBER : here.vote,
      response: response(isGranted, term),
      waitsForWrite: isGranted,
    };
  }

  /** The outcome of a response to its own campaign. A rival's request counts as a refusal. */
  #count({ from, term, preVote, granted }: Ballot): Outcome {
    const { role, term: here, configuration } = this.#raft;
    const campaign = this.#campaign;
    const isForThisCampaign = role === (preVote ? "preCandidate" : "candidate") &&
      campaign?.isPreVote === preVote && !(preVote && granted && term !== here + 1);
    if (!isForThisCampaign) return { term: here, role };
    if (!campaign.votes.has(from)) campaign.votes.set(from, granted);
    if (isQuorum(configuration, (id) => campaign.votes.get(id) === true)) {
      if (!preVote) return { term: here, role: "leader" };
      return this.#mayCampaign ? { term: here + 1, role: "candidate", vote: this.#raft.id } : {};
    }
    const isOpen = isQuorum(configuration, (id) => campaign.votes.get(id) !== false);
    return { term: here, role: isOpen ? role : "follower" };
  }

  /** The outcome of a message from its leader. */
  #follow(
    message: AppendMessage | HeartbeatMessage | SnapshotMessage,
    defersCommitNotice: boolean,
  ): Outcome {
    const { from, term } = message;
    const { commit, lastIndex, id } = this.#raft;
    const accept = (index: number) => ({
      response: acceptance(from, term, index, defersCommitNotice),
      waitsForWrite: true,
    });
    if (message.type === "heartbeat") {
      const response = `heartbeatResponse to ${from} in ${term} for ${message.readContext}`;
      return { commit: Math.max(commit, message.commit), lastIndex, response };
    }
    if (message.type === "snapshot") {
      const { index, term: snapshotTerm, configuration } = message.snapshot;
      if (index <= commit || !isMember(configuration, id)) return { commit, ...accept(commit) };
      const isHere = this.#raft.termAt(index) === snapshotTerm;
      return { commit: index, lastIndex: isHere ? lastIndex : index, ...accept(index) };
    }
    const { prevIndex, prevTerm, entries } = message;
    if (prevIndex < commit) return { commit, lastIndex, ...accept(commit) };
    if (this.#raft.termAt(prevIndex) !== prevTerm) {
      let hint = Math.min(prevIndex, lastIndex);
      while (hint > 0 && (this.#raft.termAt(hint) ?? 0) > prevTerm) hint--;
      const hintTerm = hint > 0 ? this.#raft.termAt(hint) ?? 0 : 0;
      return { commit, lastIndex, response: refusal(from, term, prevIndex, hint, hintTerm) };
    }
    const through = prevIndex + entries.length;
    const isKnown = entries.every((entry) => this.#raft.termAt(entry.index) === entry.term);
    const newCommit = Math.max(commit, Math.min(message.commit, through));
    const isAcknowledged = term === this.#raft.term && through <= this.#acknowledged;
    return {
      commit: newCommit,
      lastIndex: isKnown ? lastIndex : through,
      // A pure commit notice gets no response.
      ...(entries.length === 0 && newCommit > commit && isAcknowledged ? {} : accept(through)),
    };
  }

  /** Checks the member's state after it has processed a message. */
  received(message: Message, outcome: Outcome): void {
    const before = this.#last;
    this.observe();
    const here = this.#last;
    const { commit, lastIndex } = this.#raft;
    const now = { ...here, commit, lastIndex };
    for (const name of ["term", "leader", "role", "commit", "lastIndex"] as const) {
      const must = outcome[name];
      if (must === undefined || must === now[name]) continue;
      this.#report(`has ${name} ${now[name]} after a ${message.type}, and not ${must}`);
    }
    if (outcome.vote !== undefined && outcome.vote !== this.#raft.status().vote) {
      this.#report(`has not recorded its vote for ${outcome.vote} after a ${message.type}`);
    }
    const isLeaderMessage = message.type === "append" || message.type === "heartbeat" ||
      message.type === "snapshot";
    const isFromCurrentLeader = isLeaderMessage && message.term >= before.term;
    if (isFromCurrentLeader || message.type === "vote" && outcome.waitsForWrite === true) {
      this.#lastContactTick = this.#waitsFromTick = this.#ticks;
    }
    if (outcome.response === undefined) return;
    (outcome.waitsForWrite === true ? this.#expectedAfterWrite : this.#expected).push(
      outcome.response,
    );
    if (isFromCurrentLeader && outcome.waitsForWrite) {
      this.#acknowledged = Number(outcome.response.split(" ").at(-1));
    }
  }

  /** Records any change of role, leader or term. */
  observe(): void {
    const { role, leader, term } = this.#raft;
    const { term: termBefore, leader: leaderBefore, role: roleBefore } = this.#last;
    if (role === roleBefore && leader === leaderBefore && term === termBefore) return;
    this.#last = { role, leader, term };
    this.#hasLed ||= role === "leader";
    this.#waitsFromTick = this.#ticks;
    // Its leader was reported gone.
    if (leader === NO_MEMBER && term === termBefore && role === "follower") {
      this.#lastContactTick = -Infinity;
    }
    if (term === termBefore) return;
    this.#expectedAfterWrite = [];
    this.#acknowledged = 0;
  }

  ticked(): void {
    this.#ticks++;
    this.#newRivals.clear();
    this.observe();
    if (this.#raft.isLeader || !this.#mayCampaign) this.#waitsFromTick = this.#ticks;
    else if (this.#ticks - this.#waitsFromTick > 2 * this.#options.electionTicks) {
      this.#report(`has no leader for ${this.#ticks - this.#waitsFromTick} ticks, and waits`);
    }
  }

  /** Checks the output of a turn. */
  turnEnded({ messages, write, reads }: Ready): void {
    for (const message of [...messages, ...write?.messages ?? []]) {
      if (message.type === "vote") this.#campaigns(message);
      const response = responseIn(message);
      if (response !== null) this.#settle(response);
    }
    this.#newRivals.clear();
    for (const { context, index } of reads) {
      this.#settle(`read ${context} at ${index}`, this.#hasLed || this.#raft.isLeader);
    }
    this.#hasLed = this.#raft.isLeader;
    const [owed] = this.#isWriting
      ? this.#expected
      : [...this.#expected, ...this.#expectedAfterWrite];
    if (owed !== undefined) this.#report(`does not send ${owed}`);
    this.#isWriting ||= write !== null;
  }

  #settle(response: string, mayBeOwn = false): void {
    for (const responses of [this.#expected, this.#expectedAfterWrite]) {
      const at = responses.indexOf(response);
      if (at >= 0) return void responses.splice(at, 1);
    }
    if (!mayBeOwn) this.#report(`unexpectedly sends ${response}`);
  }

  #campaigns({ preVote }: VoteMessage): void {
    this.#waitsFromTick = this.#ticks;
    // A request that waited for a write or the end of the turn may belong to an abandoned campaign.
    if (preVote !== (this.#raft.role === "preCandidate")) return;
    const silentTicks = this.#ticks - this.#lastContactTick;
    if (preVote && silentTicks < this.#options.electionTicks) {
      this.#report(`campaigns ${silentTicks} ticks after contact with a leader`);
    }
    const votes = new Map([[this.#raft.id, true]]);
    for (const rival of preVote ? this.#newRivals : []) votes.set(rival, false);
    this.#campaign = { isPreVote: preVote, votes };
  }

  written(): void {
    this.#isWriting = false;
    this.observe();
  }
}

function refusal(to: MemberId, term: number, index: number, hint: number, hintTerm: number) {
  return `no to ${to} in ${term} at ${index}, but ${hint} of ${hintTerm}`;
}

function acceptance(
  to: MemberId,
  term: number,
  index: number,
  defersCommitNotice: boolean,
): string {
  return `yes to ${to} in ${term}${
    defersCommitNotice ? ", deferring notices," : ""
  } through ${index}`;
}

function vote(to: MemberId, term: number, isPreVote: boolean, isGranted: boolean): string {
  return `${isGranted ? "yes" : "no"} to ${to}, for a ${
    isPreVote ? "pre-vote" : "vote"
  } in ${term}`;
}

/** Formats a response for comparison with the expected ones. Null for other messages. */
function responseIn(message: Message): string | null {
  const { to, term } = message;
  switch (message.type) {
    case "appendResponse": {
      const { rejected, index, hintIndex, hintTerm } = message;
      return rejected
        ? refusal(to, term, index, hintIndex, hintTerm)
        : acceptance(to, term, index, hintIndex > 0);
    }
    case "heartbeatResponse":
      return `heartbeatResponse to ${to} in ${term} for ${message.readContext}`;
    case "voteResponse":
      return vote(to, term, message.preVote, message.granted);
    default:
      return null;
  }
}
