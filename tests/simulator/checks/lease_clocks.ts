import type { MemberId } from "../../../src/base/ids.ts";
import type { Member } from "../../../src/backend/member/member.ts";
import type { LeaseClockMessage } from "../../../src/net/peer/peer_message.ts";
import {
  type FaultKind,
  type SimOptions,
  TIMELY_FAULT_KINDS,
} from "../../../src/testing/simulator/sim_options.ts";
import type { Verdict } from "../verdict.ts";
import type { World } from "../../../src/testing/simulator/world.ts";

/** Members start with independent clocks. By this time all have heard from a leader. */
const SETTLED_MS = 5_000;

/** The tolerance for rounding. */
const SLACK_MS = 20;

/** A clock reading that a member received. */
interface Arrival {
  readonly term: number;
  readonly readingMs: number;
  readonly atMs: number;
}

/**
 * Checks that a leader change extends leases only slightly. The new leader's lease clock may lag by
 * about one network delay, plus the time without a leader if an election timeout elapsed. `Leases`
 * checks that it is never ahead. Runs in which processes stop or pause lose time legitimately, and
 * are not checked.
 */
export class LeaseClocks {
  readonly #world: World;
  readonly #options: SimOptions;
  readonly #verdict: Verdict;
  readonly #isTimely: boolean;
  readonly #isMember: (id: MemberId) => boolean;
  /**
   * For each member, the term of the leader whose log it is known to match. Only that leader's
   * readings count.
   */
  readonly #followed = new Map<MemberId, number>();
  /** When each member last received or sent a reading that counts. */
  readonly #lastContactMs = new Map<MemberId, number>();
  /** The last reading that each member received, whether or not it counts yet. */
  readonly #arrived = new Map<MemberId, Arrival>();
  /** The members that have had no reading that counts since they restarted. */
  readonly #restarted = new Set<MemberId>();
  #last: (Arrival & { readonly from: MemberId }) | null = null;

  constructor(
    world: World,
    options: SimOptions,
    verdict: Verdict,
    isMember: (id: MemberId) => boolean,
  ) {
    this.#isMember = isMember;
    this.#world = world;
    this.#options = options;
    this.#verdict = verdict;
    const kinds = Object.keys(options.faults) as FaultKind[];
    // On a low-bandwidth link, readings queue behind other traffic.
    this.#isTimely = !options.network.isLowBandwidth &&
      kinds.every((kind) => TIMELY_FAULT_KINDS.has(kind));
  }

  /** A member has started. Until it acknowledges an append, it uses its log's last timestamp. */
  started(id: MemberId): void {
    this.#followed.delete(id);
    if (this.#lastContactMs.has(id)) this.#restarted.add(id);
  }

  /** A member has acknowledged a leader's entries, so that leader's readings count. */
  follows(id: MemberId, term: number): void {
    this.#followed.set(id, term);
    this.#restarted.delete(id);
    // Use the arrival time, because the acknowledgement waited for the disk.
    const arrived = this.#arrived.get(id);
    if (arrived?.term === term) this.#lastContactMs.set(id, arrived.atMs);
  }

  /** A member receives a leader's reading. */
  received(id: MemberId, { term, readingMs }: LeaseClockMessage): void {
    const atMs = this.#world.nowMs;
    const before = this.#arrived.get(id);
    // Ignore reordered and duplicated readings.
    if (before?.term === term && before.readingMs >= readingMs) return;
    this.#arrived.set(id, { term, readingMs, atMs });
    if (this.#followed.get(id) === term) this.#lastContactMs.set(id, atMs);
  }

  /** In steady state, a member's clock must track its leader's. */
  settled(memberName: string, { memberId, leaseClockMs }: Member, leader: Member): void {
    if (this.#followed.get(memberId) !== leader.status().term) return;
    const { clockDrift, network: { delayMaxMs }, timing: { heartbeatIntervalMs } } = this.#options;
    const lagMs = leader.leaseClockMs - leaseClockMs;
    const driftMs = 4 * clockDrift * heartbeatIntervalMs + SLACK_MS;
    if (lagMs <= 2 * delayMaxMs + driftMs && lagMs >= -driftMs) return;
    this.#verdict.report(
      "leases",
      `the clock of ${memberName} is ${lagMs | 0} ms behind its leader's`,
    );
  }

  /** A leader sends its reading. */
  sent(id: MemberId, { term, readingMs }: LeaseClockMessage, recoveredStampMs: number): void {
    const last = this.#last;
    const atMs = this.#world.nowMs;
    const silentMs = atMs - (this.#lastContactMs.get(id) ?? 0);
    this.#lastContactMs.set(id, atMs);
    const resumesFromLog = this.#restarted.delete(id);
    if (!this.#isTimely || atMs < SETTLED_MS || (last !== null && term < last.term)) return;
    this.#last = { from: id, term, readingMs, atMs };
    if (last === null || term === last.term) return;
    this.#verdict.count("lease clock failovers");
    // A restarted member has forgotten the readings since its log's last stamp.
    if (resumesFromLog && readingMs >= recoveredStampMs) return;
    const elapsedMs = atMs - last.atMs;
    const { network: { delayMaxMs }, timing } = this.#options;
    const { heartbeatIntervalMs, electionTimeoutMs } = timing;
    const { clockDrift, stormMs } = this.#options;
    // A repeatedly partitioned member can drift for the whole fault phase.
    const driftMs = 2 * clockDrift * (elapsedMs + stormMs);
    const lagMs = last.readingMs + elapsedMs - readingMs;
    const wasLost = silentMs * (1 + clockDrift) >= electionTimeoutMs;
    // A stamp also waits for the disk.
    const boundMs = delayMaxMs + heartbeatIntervalMs + driftMs + (wasLost ? silentMs : 0);
    // Members ignore a removed leader. The drills check how long its replacement takes.
    if (lagMs <= boundMs || !this.#isMember(last.from)) return;
    this.#verdict.report("leases", `the clock of term ${term} is ${lagMs | 0} ms behind`);
  }
}
