import type { Machine } from "../../../src/core/state_machine/machine.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import type { Member } from "../../../src/backend/member/member.ts";
import type { MemberEvent } from "../../../src/backend/status.ts";
import type { SimOptions } from "../../../src/testing/simulator/sim_options.ts";
import type { Verdict } from "../verdict.ts";
import type { DurableLog } from "./durable_log.ts";

/** The most entries that can be appended while a follower fetches a snapshot. */
const FETCHING_MAX = 600;

/** The most entries that can be appended while a snapshot is saved. */
const ENTRIES_DURING_SAVE_MAX = 50;

/** The start of the fault message for a member whose stored snapshot is too old. */
export const OLD_SNAPSHOT = "has its last snapshot at";

/** This many bytes of entries make a snapshot due, however few they are. */
const SNAPSHOT_BYTES_MIN = 4 * 1_048_576;

/**
 * Checks that a member's events match its state, and that its log neither grows without bound nor
 * is compacted too early.
 */
export class Reports {
  readonly #memberName: string;
  readonly #log: DurableLog;
  readonly #options: SimOptions;
  readonly #verdict: Verdict;
  #leader: MemberEvent & { readonly type: "leader" } | null = null;
  #level: number;
  #compactRevision: number;
  #isFreed = true;
  /** The active alarms, according to its events. */
  readonly #alarms: Set<string>;
  /** The index of its latest snapshot, and the start of its log. */
  #snapshotIndex: number;
  #offset: number;

  constructor(
    memberName: string,
    { machine }: Member,
    log: DurableLog,
    options: SimOptions,
    verdict: Verdict,
  ) {
    this.#memberName = memberName;
    this.#log = log;
    this.#options = options;
    this.#verdict = verdict;
    this.#level = machine.level;
    this.#compactRevision = machine.store.compactRevision;
    this.#alarms = new Set(namesOf(machine));
    this.#snapshotIndex = log.snapshotIndex;
    this.#offset = log.offset;
  }

  /** The member emits an event. */
  onEvent(event: MemberEvent): void {
    switch (event.type) {
      case "leader":
        this.#leader = event;
        break;
      case "levelRaised":
        this.#level = event.level;
        break;
      case "compacted":
        this.#compactRevision = event.revision;
        this.#isFreed = false;
        break;
      case "spaceFreed":
        this.#isFreed = event.revision === this.#compactRevision;
        break;
      case "alarmRaised":
        this.#alarms.add(`${event.memberId}: ${event.alarm}`);
        break;
      case "alarmCleared":
        this.#alarms.delete(`${event.memberId}: ${event.alarm}`);
        break;
      case "snapshotInstalled":
        this.#snapshotIndex = event.index;
        this.#offset = this.#log.offset;
        break;
      case "snapshotSaved":
        this.#saved(event.index, event.isRequested ?? false);
    }
  }

  #saved(index: number, isRequested: boolean): void {
    const { snapshotEntries, snapshotCatchUpEntries } = this.#options.timing;
    const isDue = isRequested || index - this.#snapshotIndex >= snapshotEntries ||
      this.#log.bytesBetween(this.#snapshotIndex, index) >= SNAPSHOT_BYTES_MIN;
    if (!isDue) {
      this.#report(`saves a snapshot at ${index}, soon after that at ${this.#snapshotIndex}`);
    }
    if (this.#log.offset > Math.max(this.#offset, index - snapshotCatchUpEntries)) {
      this.#report(`forgets the log through ${this.#log.offset}, with a snapshot at ${index}`);
    }
    this.#snapshotIndex = index;
    this.#offset = this.#log.offset;
  }

  #report(what: string): void {
    this.#verdict.report("reports", `${this.#memberName} ${what}`);
  }

  /** Checks the member in steady state. Returns the violation, or null. */
  faultOf(member: Member): string | null {
    const { role, leader, term, appliedIndex } = member.status();
    const { store, level, isCompacting } = member.machine;
    const reported = this.#leader ?? { role, leader, term };
    if (reported.role !== role || reported.leader !== leader || reported.term !== term) {
      return `is a ${role} in term ${term}, but reported ${reported.role} in ${reported.term}`;
    }
    if (level !== this.#level) return `is at level ${level}, but reported ${this.#level}`;
    if (store.compactRevision !== this.#compactRevision) {
      return `is compacted at ${store.compactRevision}, but reported ${this.#compactRevision}`;
    }
    if (!isCompacting && !this.#isFreed) return "has not reported the freed space";
    const alarms = namesOf(member.machine);
    if (alarms.length !== this.#alarms.size || !alarms.every((name) => this.#alarms.has(name))) {
      return `has the alarms ${alarms}, but reported ${[...this.#alarms]}`;
    }
    const { snapshotEntries, snapshotCatchUpEntries } = this.#options.timing;
    const { offset, snapshotIndex } = this.#log;
    // Entries after a snapshot are kept while a follower fetches it.
    if (snapshotIndex - offset > snapshotCatchUpEntries + 2 * snapshotEntries + FETCHING_MAX) {
      return `keeps the log from ${offset} on, with a snapshot at ${snapshotIndex}`;
    }
    if (appliedIndex - this.#log.snapshotIndex > 2 * snapshotEntries + ENTRIES_DURING_SAVE_MAX) {
      return `${OLD_SNAPSHOT} ${this.#log.snapshotIndex}, and is at ${appliedIndex}`;
    }
    // The member drops them when it reports the save, a few microtasks after its storage has.
    if (this.#offset > 1 && member.termAt(this.#offset - 1) !== undefined) {
      return `holds entries in memory from before ${this.#offset}`;
    }
    return null;
  }
}

function namesOf({ alarms }: Machine): string[] {
  return alarms.get(AlarmType.NONE).map(({ memberId, alarm }) => `${memberId}: ${alarm}`);
}
