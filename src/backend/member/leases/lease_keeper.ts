/**
 * Lease expiry on a member. `LeaseClock` measures time across leader changes, and `LeaseKeeper`
 * maintains it and proposes expiries. The leases themselves are state, in `core/lease/`.
 */
import type { LeaseTime } from "../../backend.ts";
import type { LeaseId, MemberId } from "../../../base/ids.ts";
import { LEASE_CLOCK_MS_MAX } from "../../../base/limits.ts";
import { decodeStamp, stampExpiries } from "../../../proto/command.ts";
import { ExpiryQueue } from "../../../core/lease/expiry_queue.ts";
import { expireLeaseCommand } from "../../../core/state_machine/own_commands.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import { ByteReader } from "../../../base/byte_reader.ts";
import { type Entry, EntryKind } from "../../../core/raft/entry.ts";
import type { Message } from "../../../core/raft/message.ts";
import type { SnapshotMeta } from "../../../core/raft/snapshot.ts";
import type { LeaseClockMessage, PeerMessage } from "../../../net/peer/peer_message.ts";
import type { MemberContext } from "../context.ts";
import { LeaseClock, type Stamp } from "./lease_clock.ts";

/** Leases, and attached keys, to expire per tick: about 10 ms of work, so other writes continue. */
const EXPIRED_PER_TICK = 2_000;
/** The same while the previous batch is uncommitted, so that a slow disk builds no long backlog. */
const EXPIRED_PER_SLOW_TICK = 100;
/**
 * An idle leader appends a stamp this often while leases exist. Only a restart of the whole cluster
 * needs it, to recover the clock from the logs.
 */
const STAMP_INTERVAL_MS = 60_000;

/**
 * Maintains the lease clock. On the leader it also proposes the expiry of due leases, so that every
 * member revokes them at the same log position.
 */
export class LeaseKeeper {
  readonly #context: MemberContext;
  readonly #clock: LeaseClock;
  readonly #queue: ExpiryQueue;
  #isOpen = false;
  #stampedMs = 0;
  /** The log index of the last proposed batch. */
  #proposedIndex = 0;

  constructor(context: MemberContext, clock: LeaseClock) {
    this.#context = context;
    this.#clock = clock;
    this.#queue = new ExpiryQueue(context.machine.leases);
  }

  /** Reads the lease clock: exact on the leader, an estimate on a follower. */
  clockMs(): number {
    const { raft, nowMs } = this.#context;
    const readingMs = raft.isLeader
      ? this.#clock.lead(raft.term, nowMs(), this.#lastStampMs)
      : this.#clock.read(nowMs());
    return Math.min(LEASE_CLOCK_MS_MAX, Math.floor(readingMs));
  }

  readonly #lastStampMs = (): number => {
    const { raft, machine } = this.#context;
    const entry = raft.lastCommand();
    return Math.max(machine.leases.clockMs, entry === undefined ? 0 : stampIn(entry));
  };

  /** Returns the message, followed by a clock reading if it is an append or a heartbeat. */
  withReading(message: Message): PeerMessage[] {
    if (message.type !== "append" && message.type !== "heartbeat") return [message];
    return [message, { type: "leaseClock", term: message.term, readingMs: this.clockMs() }];
  }

  /** Handles a clock reading. Only those of the current leader count. */
  onReading(from: MemberId, { term, readingMs }: LeaseClockMessage): void {
    const { raft, nowMs } = this.#context;
    if (from === raft.leader && term === raft.term) this.#clock.onReading(term, readingMs, nowMs());
  }

  /** Updates the clock after Raft has handled a message that may have changed the log. */
  onMessage(message: Message): void {
    const { raft, nowMs } = this.#context;
    if (message.term !== raft.term) return;
    if (message.type === "append") {
      const { prevIndex, prevTerm, entries } = message;
      const end = entries.at(-1) ?? { index: prevIndex, term: prevTerm };
      if (raft.lastIndex !== end.index || raft.lastTerm !== end.term) return;
      this.#clock.appended(message.term, lastStamp(entries), nowMs());
    } else if (message.type === "snapshot") {
      const isAccepted = raft.pendingSnapshot?.index === message.snapshot.index;
      if (isAccepted) this.#clock.replaced(message.term);
    }
  }

  /** Updates the clock after a snapshot has replaced the state machine. */
  installed({ term }: SnapshotMeta): void {
    const { machine, nowMs } = this.#context;
    this.#clock.installed(stampOf(term, machine), nowMs());
  }

  /** Opens the expiry queue when this member becomes leader, and closes it when it steps down. */
  follow(): void {
    const leads = this.#context.leads();
    if (leads === this.#isOpen) return;
    this.#isOpen = leads;
    if (leads) this.#queue.open();
    else this.#queue.close();
  }

  /** Proposes the expiry of due leases. */
  tick(): void {
    const { machine, raft } = this.#context;
    // Safety: an expiry before the `Resume` command would reuse a revision of the old cluster.
    if (!this.#isOpen || machine.leases.size === 0 || machine.awaitsResume) return;
    const clockMs = this.clockMs();
    const limit = raft.commit >= this.#proposedIndex ? EXPIRED_PER_TICK : EXPIRED_PER_SLOW_TICK;
    // Stamps are rounded down, so a lease may have started up to 1 ms after its stamp.
    const ended = this.#queue.popExpired(clockMs - 1, limit, limit);
    const stampedMs = Math.max(machine.leases.clockMs, this.#stampedMs);
    if (ended.length === 0 && clockMs - stampedMs < STAMP_INTERVAL_MS) return;
    this.#stampedMs = clockMs;
    // Members prepare only a batch's first command. A lease over the key limit is the last here.
    const large = ended.length > 1 && machine.leases.isLarge(ended.at(-1)!)
      ? ended.pop()
      : undefined;
    this.#proposeExpiries(ended);
    if (large !== undefined) this.#proposeExpiries([large]);
    this.#proposedIndex = raft.lastIndex;
  }

  #proposeExpiries(ids: readonly LeaseId[]): void {
    const { machine, wallMs, proposeAsLeader } = this.#context;
    const commands = ids.map(expireLeaseCommand);
    proposeAsLeader(machine.journals.needsStamps ? stampExpiries(commands, wallMs()) : commands);
  }

  /** A lease's remaining time according to local state. */
  timeOf(id: LeaseId): LeaseTime {
    const lease = this.#context.machine.leases.get(id);
    if (lease === null) return { remainingSeconds: -1, grantedSeconds: 0 };
    const remainingMs = Math.max(0, lease.endsMs - this.clockMs());
    return {
      remainingSeconds: Math.floor(remainingMs / 1_000),
      grantedSeconds: lease.ttlSeconds,
    };
  }
}

/** Recovers the lease clock from the stored log and snapshot. */
export function recoverLeaseClock(
  machine: Machine,
  snapshot: { readonly term: number } | null,
  entries: readonly Entry[],
  nowMs: number,
  electionTimeoutMs: number,
): LeaseClock {
  const stamp = lastStamp(entries) ?? stampOf(snapshot?.term ?? 0, machine);
  return new LeaseClock(stamp, nowMs, electionTimeoutMs);
}

/** The stamp of a state machine that was restored from a snapshot of `term`. */
function stampOf(term: number, { leases }: Machine): Stamp {
  return { term, readingMs: leases.clockMs };
}

/** The last stamp among these entries. */
function lastStamp(entries: readonly Entry[]): Stamp | null {
  const entry = entries.findLast(({ kind }) => kind === EntryKind.Command);
  if (entry === undefined) return null;
  return { term: entry.term, readingMs: stampIn(entry) };
}

function stampIn({ data }: Entry): number {
  return decodeStamp(new ByteReader(data));
}
