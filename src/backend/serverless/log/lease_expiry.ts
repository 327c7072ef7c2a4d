import type { Clock } from "../../../base/clock.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Lease, LeaseObserver } from "../../../core/lease/leases.ts";
import type { Footprint } from "../../../core/state_machine/footprint.ts";
import * as own from "../../../core/state_machine/own_commands.ts";
import type { Command } from "../../../proto/command.ts";
import { Login } from "../../../proto/login.ts";
import { AlarmType } from "../../../proto/maintenance.ts";
import type { Engine } from "../engine.ts";
import type { Batch } from "../entry.ts";
import type { LeaseClock } from "./lease_clock.ts";

/** Leases that one entry expires. Each takes 13 bytes of it. */
export const EXPIRIES_PER_ENTRY_MAX = 1_000;

/** What expiry needs of its instance. */
interface ExpiryContext {
  readonly engine: Engine;
  readonly leaseClock: LeaseClock;
  readonly clock: Clock;
  readonly onDue?: ((atMs: number) => void) | undefined;
}

/** Tracks the leases that are due. An _abandoned_ lease, whose browser tab is gone, is due at once. */
export class LeaseExpiry implements LeaseObserver {
  /** Whether the engine left due leases over, or may have, when the last entry was made. */
  isBacklogged = false;
  readonly #context: ExpiryContext;
  /** Invariant: no lease ends before this reading of the lease clock. */
  #soonestMs = Infinity;
  /** The lease end that `onDue` last reported. Nothing is reported before `restartReports`. */
  #reportedMs = -Infinity;
  #abandoned: readonly LeaseId[] = [];
  /** Due leases that reads are waiting for. */
  #awaited = new Set<LeaseId>();

  constructor(context: ExpiryContext) {
    this.#context = context;
    context.engine.machine.leases.observe(this);
    this.rescan();
  }

  /** Records the abandoned leases at the tip, and returns those that no longer exist. */
  noteAbandoned(ids: readonly LeaseId[]): LeaseId[] {
    this.#abandoned = ids;
    return ids.filter((id) => !this.#context.engine.machine.leases.has(id));
  }

  /** Whether a lease should have expired by this reading of the lease clock. */
  isDue(nowMs: number = this.#context.leaseClock.nowMs()): boolean {
    const { alarms, leases } = this.#context.engine.machine;
    const endMs = this.#context.leaseClock.endMs(nowMs);
    // A corrupt store refuses expiry, and retrying it would write forever.
    if (alarms.has(AlarmType.CORRUPT)) return false;
    if (this.#abandoned.some((id) => leases.has(id))) return true;
    if (this.#soonestMs > endMs) return false;
    this.rescan();
    return this.#soonestMs <= endMs;
  }

  /** Makes `nextDueMs` exact. Renewals and revocations leave it too early. */
  rescan(): void {
    this.#soonestMs = this.#context.engine.machine.leases.soonestEndMs();
  }

  /** The wall-clock time before which no lease expires, or null if none will. */
  get nextDueMs(): number | null {
    const { engine: { machine }, leaseClock, clock } = this.#context;
    if (machine.leases.size === 0 || machine.alarms.has(AlarmType.CORRUPT)) return null;
    return Math.ceil(clock.wallMs() + Math.max(0, this.#soonestMs - leaseClock.endMs()));
  }

  /** Calls `onDue` if a lease ends before the time that was last reported. */
  reportDue(): void {
    const { onDue } = this.#context;
    if (onDue === undefined || this.#soonestMs >= this.#reportedMs) return;
    const atMs = this.nextDueMs;
    if (atMs === null) return;
    this.#reportedMs = this.#soonestMs;
    onDue(atMs);
  }

  /** Calls `onDue` with the exact time, for a host that has no alarm set. */
  restartReports(): void {
    this.rescan();
    this.#reportedMs = Infinity;
    this.reportDue();
  }

  /**
   * Whether a read must wait for leases that are due by `nowMs`. In a backlog it waits only for those of
   * its footprint, which the next entries then expire first.
   */
  holdsUp(footprint: Footprint | undefined, nowMs: number): boolean {
    const { engine, leaseClock } = this.#context;
    if (!this.isDue(nowMs)) return false;
    if (footprint === undefined || !this.isBacklogged) return true;
    const ids = engine.dueLeasesOf(footprint, leaseClock.endMs(nowMs));
    for (const id of ids ?? []) {
      if (this.#awaited.size < EXPIRIES_PER_ENTRY_MAX) this.#awaited.add(id);
    }
    return ids === null || ids.length > 0;
  }

  /**
   * The commands of one entry that expire due leases, and whether writes may follow them. The machine
   * checks each against its entry's stamp again.
   *
   * @param writes The entry's batch, if it has exactly one.
   */
  expiries(writes: Batch | null): { readonly commands: Command[]; readonly mayWrite: boolean } {
    const { engine, leaseClock } = this.#context;
    const nowMs = leaseClock.nowMs();
    const awaited = this.#awaited;
    this.#awaited = new Set();
    this.isBacklogged = false;
    if (!this.isDue(nowMs)) return { commands: [], mayWrite: true };
    const plan = engine.planExpiries({ endMs: leaseClock.endMs(nowMs), awaited, writes });
    this.isBacklogged = plan.isBacklogged;
    const revocations = this.#abandoned.filter((id) => engine.machine.leases.has(id))
      .map((id) => ({ ...own.revokeLeaseCommand(id), login: Login.Internal }));
    const commands = [...revocations, ...plan.leases.map(own.expireLeaseCommand)];
    const leftOver = commands.splice(EXPIRIES_PER_ENTRY_MAX);
    return { commands, mayWrite: plan.mayWrite && leftOver.length === 0 };
  }

  granted({ endsMs }: Lease): void {
    this.#soonestMs = Math.min(this.#soonestMs, endsMs);
  }

  revoked(): void {
    if (this.#context.engine.machine.leases.size === 0) this.#soonestMs = Infinity;
  }
}
