/**
 * The invariants that a simulation checks while it runs. Each file observes one aspect of the
 * members, such as elections, reads or leases, and reports violations to the run's `Verdict`.
 * `Oracle` predicts results from the reference models in `../model/`.
 */
import { compareBytes } from "../../../src/base/bytes.ts";
import { decode } from "../../../src/proto/codec.ts";
import { AuthCommand } from "../../../src/proto/auth_command.ts";
import {
  type Batch,
  type Command,
  CommandKind,
  decodeEntry,
  isWithheldBody,
  type RequestIdentity,
} from "../../../src/proto/command.ts";
import { NextRequest } from "../../../src/proto/jobs.ts";
import { ExtendedTxnRequest, outlineOfTxn } from "../../../src/proto/keys.ts";
import { DatabaseWriteRequest } from "../../../src/proto/database.ts";
import { Login } from "../../../src/proto/login.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  TxnRequest,
} from "../../../src/proto/kv.ts";
import {
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  LeaseRevokeRequest,
} from "../../../src/proto/lease.ts";
import { AlarmAction, AlarmRequest, AlarmType } from "../../../src/proto/maintenance.ts";
import { decodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import type { IdentityBounds } from "../../../src/core/state_machine/identity_table.ts";
import type { AppliedBatch } from "../../../src/core/state_machine/machine.ts";
import { type Entry, EntryKind } from "../../../src/core/raft/entry.ts";
import { LEASE_TTL_SECONDS_MAX } from "../../../src/base/limits.ts";
import { MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { AlarmModel } from "../model/alarm_model.ts";
import { expectedPut, expectedTxn } from "../model/responses.ts";
import { writeDatabase } from "../model/database_model.ts";
import { IdentityModel } from "../model/identity_model.ts";
import { KvModel } from "../model/kv_model.ts";
import { LeaseModel } from "../model/lease_model.ts";
import { applyNextTo, permissionsOfNext } from "../model/next_model.ts";
import type { CallName, RequestOf } from "../model/permissions.ts";
import { CounterModel, faultOfTtls } from "../model/counter_model.ts";
import { faultOfTxn } from "../model/txn_validation.ts";
import type { Verdict } from "../verdict.ts";
import type { MaintenanceCheck } from "./maintenance.ts";
import { MemberModel } from "./member_model.ts";
import { KeyOwnership } from "./key_ownership.ts";
import { Users } from "./users.ts";
import {
  difference,
  type Expected,
  type ExpectedBatch,
  malformedRetryOf,
} from "./expected_results.ts";

/** The stored result of a request with an identity, and its sender's login. */
interface StoredExpected extends Expected {
  readonly kind: CommandKind;
  readonly login: number;
}

/** Notified when the log grants or revokes a lease. */
export interface LeaseListener {
  granted(id: bigint, ttlSeconds: number): void;
  /** @param isByLeader Whether the lease expired, as opposed to being revoked by a client. */
  revoked(id: bigint, isByLeader: boolean): void;
}

/** The batch deduplication window. */
const WINDOW = 1_024;
const JUST_NOW_MS = 200;
/** How late a lease may expire in steady state. The slowest cluster ticks every 75 ms. */
const LEASE_LATE_MS_MAX = 150;
/** How long a command may take to reach the log in steady state. */
const SAVED_MS = 500;

/**
 * A reference implementation of the state machine. It applies the committed log once, and predicts
 * the results and revisions that every member must produce.
 */
export class Oracle {
  readonly model: KvModel = new KvModel();
  /** The lease deadlines. */
  readonly times: LeaseModel = new LeaseModel();
  readonly #nowMs: () => number;
  readonly #verdict: Verdict;
  readonly #leases: LeaseListener;
  readonly #expected = new Map<number, ExpectedBatch>();
  readonly #hashes = new Map<number, number>();
  readonly #origins = new Map<bigint, { incarnation: number; newest: number; seen: Set<number> }>();
  readonly #identities: IdentityModel<StoredExpected>;
  /** Whether the identity table is so small that it evicts responses. */
  readonly #evictsResponses: boolean;
  readonly #members: MemberModel;
  /** Whether the cluster is in steady state, so that leases must expire promptly. */
  isInSteadyState = false;
  /** The authorization model. */
  readonly users: Users;
  /** Which leasing cache owns which key. */
  readonly keyOwnership: KeyOwnership;
  readonly #maintenance: MaintenanceCheck;
  readonly #alarms = new AlarmModel();
  readonly #counters: CounterModel = new CounterModel(this.model, {
    grant: (id, ttlSeconds) => this.#grant(id, ttlSeconds),
    reset: (id, ttlSeconds) => this.#reset(id, ttlSeconds),
    end: (id) => this.#end(id),
  });
  /** The number of leases granted, renewed, revoked or expired, and expired. */
  readonly #leaseCounts = [0, 0, 0, 0];

  /** When each revision was first applied anywhere, by revision. */
  readonly revisionMs: number[] = [0, 0];

  /** @param isTimely Whether the run has no clock jumps. */
  constructor(
    initialMembers: readonly bigint[],
    leases: LeaseListener,
    verdict: Verdict,
    nowMs: () => number,
    isTimely: boolean,
    maintenance: MaintenanceCheck,
    identityBounds?: IdentityBounds,
  ) {
    this.#evictsResponses = identityBounds !== undefined;
    this.#identities = new IdentityModel(identityBounds);
    this.model.extension = this.#counters;
    this.#maintenance = maintenance;
    this.#nowMs = nowMs;
    this.#leases = leases;
    this.#verdict = verdict;
    this.#members = new MemberModel(initialMembers);
    this.keyOwnership = new KeyOwnership(verdict);
    this.users = new Users(this.model, verdict, nowMs, isTimely);
  }

  /** Whether a member was removed from the cluster. */
  wasRemoved(id: bigint): boolean {
    return this.#members.wasRemoved(id);
  }

  /** The index at which a member was removed, or `Infinity`. */
  removedAt(id: bigint): number {
    return this.#members.removedAt(id);
  }

  /** Whether `id` is currently a member. */
  isMember(id: bigint): boolean {
    return this.#members.has(id);
  }

  /** The current number of members. */
  get memberCount(): number {
    return this.#members.size;
  }

  /** The number of membership changes. */
  get changeCount(): number {
    return this.#members.changeCount;
  }

  /** The number of joint configurations. */
  get jointCount(): number {
    return this.#members.jointCount;
  }

  /** Whether the lease currently exists. */
  hasLease(id: bigint): boolean {
    return this.model.leases.has(id);
  }

  /** Applies the next committed entry. */
  apply(entry: Entry): void {
    if (entry.kind === EntryKind.Configuration) {
      for (const id of this.#members.apply(entry)) this.#origins.delete(id);
    } else if (entry.kind === EntryKind.Command) {
      const { leaseClockMs, ...batch } = decodeEntry(entry.data);
      if (leaseClockMs < this.times.clockMs) {
        this.#verdict.report("leases", `the clock goes back at entry ${entry.index}`);
      }
      this.times.stamp(leaseClockMs);
      this.users.during(
        entry.index,
        () => this.#expected.set(entry.index, this.#applyBatch(batch)),
      );
      while (this.revisionMs.length <= this.model.revision) this.revisionMs.push(this.#nowMs());
    }
  }

  #applyBatch({ origin, incarnation, number, commands }: Batch): ExpectedBatch {
    const duplicate = this.#members.wasRemoved(origin) || !this.#admit(origin, incarnation, number);
    const results = duplicate ? [] : commands.map((command) => this.#applyCommand(command, origin));
    const leaseCounts = [...this.#leaseCounts];
    return { duplicate, results, revision: this.model.revision, leaseCounts };
  }

  #admit(origin: bigint, incarnation: number, number: number): boolean {
    if (origin === 0n) return true;
    let known = this.#origins.get(origin);
    if (known === undefined || incarnation > known.incarnation) {
      known = { incarnation, newest: 0, seen: new Set() };
      this.#origins.set(origin, known);
    }
    if (incarnation < known.incarnation) return false;
    if (number <= known.newest - WINDOW || known.seen.has(number)) return false;
    known.newest = Math.max(known.newest, number);
    known.seen.add(number);
    return true;
  }

  #applyCommand(command: Command, origin: bigint): Expected {
    const { identity, kind, login = Login.Anonymous } = command;
    const { model, users } = this;
    const barrier = users.barrierFor(origin, kind, login);
    if (barrier !== null) return { reason: barrier, revision: model.revision, response: null };
    if (identity === null) return this.#run(command, origin);
    const expected = this.#applyOnce(command, identity, origin);
    if (!isWithheldBody(command.body)) return expected;
    const originals = this.#identities.everyResult(identity)
      .filter((original) => original.reason !== "malformed command")
      .map((original) => original.kind === kind ? original : malformedRetryOf(original));
    return { reason: "identity expired", revision: model.revision, response: null, originals };
  }

  #applyOnce(command: Command, identity: RequestIdentity, origin: bigint): Expected {
    const { kind, login = Login.Anonymous } = command;
    const { model, users } = this;
    const known = this.#identities.find(identity);
    if (known === undefined) {
      const result = { ...this.#run(command, origin), kind, login };
      if (result.reason !== "permission denied") this.#identities.keep(identity, result);
      return result;
    }
    this.#verdict.reach("a retried write gets its stored result");
    if (known === "expired" || users.table.isEnabled && known.login !== login) {
      return { reason: "identity expired", revision: model.revision, response: null };
    }
    if (known.kind !== kind) return malformedRetryOf(known);
    return this.#evictsResponses && hasBytes(known.response)
      ? { ...known, mayLackResponse: true }
      : known;
  }

  #run(command: Command, origin: bigint): Expected {
    const { model, users } = this;
    const { revision } = model;
    const outcome = this.#outcomeOf(command, origin);
    for (let written = revision + 1; written <= model.revision; written++) {
      this.#counters.dropLeftLeases(written);
      const changes = model.changesAt(written);
      this.keyOwnership.changed(command.identity?.client ?? null, changes);
      if (origin !== 0n) users.changed(command.login ?? Login.Anonymous, changes);
    }
    if (typeof outcome === "string") {
      return { reason: outcome, revision: model.revision, response: null };
    }
    return { reason: null, revision: model.revision, response: outcome };
  }

  /** Executes a command, whose body may be malformed. */
  #outcomeOf(command: Command, origin: bigint): object | string {
    try {
      return this.#execute(command, origin);
    } catch (error) {
      if (error instanceof MalformedBytesError) return "malformed command";
      throw error;
    }
  }

  /** Returns the response, or why the command is rejected. */
  #execute({ kind, body, login = Login.Anonymous }: Command, origin: bigint): object | string {
    const { model, users } = this;
    /** Runs the command if the caller is authorized for the corresponding call. */
    const as = <K extends CallName>(
      call: K,
      request: RequestOf<K>,
      run: () => object | string | null,
    ): object | string =>
      users.permits(origin, login, call, request) ? run() ?? {} : "permission denied";
    const isCorrupt = this.#alarms.has(AlarmType.CORRUPT);
    const isFull = this.#alarms.has(AlarmType.NOSPACE);
    /** Runs the command unless an alarm blocks it. */
    const unlessAlarmed = <T>(run: () => T, adds = false) =>
      isCorrupt ? "corrupt" : isFull && adds ? "no space" : run();
    switch (kind) {
      case CommandKind.Put: {
        const request = decode(PutRequest, body);
        return as("Put", request, () =>
          unlessAlarmed(() => {
            const result = model.put(request);
            return typeof result === "string" ? result : expectedPut(result);
          }, true));
      }
      case CommandKind.DeleteRange: {
        const request = decode(DeleteRangeRequest, body);
        return as("DeleteRange", request, () =>
          unlessAlarmed(() => {
            const reason = model.refuseDelete(request);
            if (reason !== null) return reason;
            const { deleted, prevKvs } = model.deleteRange(request);
            return { deleted, prevKvs };
          }));
      }
      case CommandKind.Txn: {
        const request = decode(TxnRequest, body);
        return as("Txn", request, () =>
          unlessAlarmed(() => {
            const result = faultOfTxn(request) ?? model.txn(request);
            return typeof result === "string" ? result : expectedTxn(result);
          }, hasPut(request)));
      }
      case CommandKind.ExtendedTxn: {
        const request = decode(ExtendedTxnRequest, body);
        const outline = outlineOfTxn(request);
        return as("Txn", outline, () =>
          unlessAlarmed(() => {
            const result = faultOfTxn(outline) ?? faultOfTtls(request) ?? model.txn(request);
            return typeof result === "string" ? result : expectedTxn(result);
          }, hasPut(outline)));
      }
      case CommandKind.Next: {
        const request = decode(NextRequest, body);
        this.#verdict.count("Next commands");
        const run = () => unlessAlarmed(() => applyNextTo(model, request));
        return as("Txn", permissionsOfNext(request), run);
      }
      case CommandKind.DatabaseWrite:
        return unlessAlarmed(() => writeDatabase(model, decode(DatabaseWriteRequest, body)), true);
      case CommandKind.Compaction: {
        const { revision } = decode(CompactionRequest, body);
        const isOwn = origin === 0n && revision > model.compactRevision;
        if (isOwn) this.#maintenance.compacted(revision, this.revisionMs[revision]);
        return as("Compact", {}, () => unlessAlarmed(() => model.compact(revision)));
      }
      case CommandKind.LeaseGrant: {
        const { id, ttl } = decode(LeaseGrantRequest, body);
        return unlessAlarmed(() => {
          if (id === 0n || ttl < 1) return "malformed command";
          if (ttl > LEASE_TTL_SECONDS_MAX) return "lease ttl too large";
          if (model.leases.has(id)) return "lease exists";
          this.#grant(id, ttl);
          users.granted(id, login);
          return { id, ttl };
        }, true);
      }
      case CommandKind.LeaseRevoke: {
        const request = decode(LeaseRevokeRequest, body);
        return as("LeaseRevoke", request, () => this.#revoke(request.id, false));
      }
      case CommandKind.LeaseRenew: {
        const request = decode(LeaseKeepAliveRequest, body);
        const { id } = request;
        return as("LeaseKeepAlive", request, () => {
          if (model.leases.has(id)) this.#leaseCounts[1]++;
          return { id, ttl: this.times.renew(id) };
        });
      }
      case CommandKind.LeaseExpire: {
        const { id } = decode(LeaseRevokeRequest, body);
        const { times } = this;
        const lateMs = times.clockMs - times.endsMs(id);
        // A last-moment renewal may be committed before the expiry.
        const isSaved = lateMs < 0 && times.clockMs - times.renewedMs(id) < SAVED_MS;
        // The leader checks several times per heartbeat and proposes each expiry once.
        if (this.isInSteadyState && !isSaved && !(lateMs >= 0 && lateMs <= LEASE_LATE_MS_MAX)) {
          this.#verdict.report("leases", `${id} expires ${lateMs | 0} ms after its deadline`);
        }
        return this.times.isOver(id) ? this.#revoke(id, true) : {};
      }
      case CommandKind.MemberAttributes:
        return this.#members.has(decodeMemberAttributes(body).id) ? {} : "member not found";
      case CommandKind.Alarm: {
        const request = decode(AlarmRequest, body);
        return as("Alarm", request, () => this.#alarm(request));
      }
      case CommandKind.Auth: {
        const request = decode(AuthCommand, body);
        return as("Manage", {}, () => users.change((auth) => auth.change(request)));
      }
      case CommandKind.AuthEnable:
        return as("Manage", {}, () => users.change((auth) => auth.enable()));
      case CommandKind.AuthDisable:
        return as("Manage", {}, () => users.change((auth) => auth.disable()));
      case CommandKind.TokenSecret:
        return as("Manage", {}, () => users.change((auth) => auth.setTokenSecret(body)));
      default:
        return {};
    }
  }

  #alarm(request: AlarmRequest): object | string {
    const { action, alarm, memberId } = request;
    if (alarm === AlarmType.CORRUPT && action === AlarmAction.ACTIVATE) {
      this.#maintenance.corruptionAlarmRaised(memberId);
    }
    return this.#alarms.apply(request);
  }

  #grant(id: bigint, ttlSeconds: number): void {
    this.model.leases.add(id);
    this.times.grant(id, ttlSeconds);
    this.#leaseCounts[0]++;
    this.#leases.granted(id, ttlSeconds);
  }

  #reset(id: bigint, ttlSeconds: number): void {
    if (this.times.renewedMs(id) + 1_000 * ttlSeconds === this.times.endsMs(id)) {
      this.#leaseCounts[1]++;
      return void this.times.renew(id);
    }
    this.#end(id);
    this.#grant(id, ttlSeconds);
  }

  #end(id: bigint, isByLeader = false): void {
    this.model.leases.delete(id);
    this.#leaseCounts[2]++;
    if (this.times.isOver(id)) this.#leaseCounts[3]++;
    this.times.end(id);
    this.#leases.revoked(id, isByLeader);
  }

  #revoke(id: bigint, isByLeader: boolean): object | string {
    const { model } = this;
    if (this.#alarms.has(AlarmType.CORRUPT)) return "corrupt";
    if (!model.leases.has(id)) return "lease not found";
    this.#end(id, isByLeader);
    if (isByLeader && this.#wasLeftJustNow(id)) {
      this.#verdict.reach("a key leaves a lease right before its end");
    }
    const keys = [...model.stateAt(model.revision).values()].filter(({ lease }) => lease === id)
      .sort((a, b) => compareBytes(a.key, b.key));
    const rangeEnd = new Uint8Array(0);
    model.txn({
      compare: [],
      success: keys.map(({ key }) => ({ requestDeleteRange: { key, rangeEnd, prevKv: false } })),
      failure: [],
    });
    return {};
  }

  /** Whether a key was detached from this lease just before now. */
  #wasLeftJustNow(lease: bigint): boolean {
    const { model, revisionMs } = this;
    const sinceMs = this.#nowMs() - JUST_NOW_MS;
    for (let at = model.revision; at > 0 && (revisionMs[at] ?? Infinity) >= sinceMs; at--) {
      const isLeft = model.changesAt(at).some(({ kv, prevKv }) =>
        prevKv?.lease === lease && kv.lease !== lease
      );
      if (isLeft) return true;
    }
    return false;
  }

  /** Compares a member's result for the batch at `index` with the expected one. */
  check(memberName: string, index: number, batch: AppliedBatch, revision: number): void {
    const expected = this.#expected.get(index);
    if (expected === undefined) return;
    const problem = difference(expected, batch, revision);
    if (problem !== null) {
      this.#verdict.report("exactly once", `${memberName} at entry ${index}: ${problem}`);
    }
  }

  /** The lease counters after the batch at `index`. */
  leaseCountsAt(index: number): readonly number[] {
    return this.#expected.get(index)?.leaseCounts ?? [];
  }

  /** Compares a member's state hash at `index` with that of other members. */
  checkHash(memberName: string, index: number, hash: number): void {
    const known = this.#hashes.get(index);
    this.#hashes.set(index, hash);
    if (known !== undefined && known !== hash) {
      this.#verdict.report(
        "equal state",
        `${memberName} differs from another member at entry ${index}`,
      );
    }
  }
}

/** Whether a response has a non-empty encoding, and so can be evicted. */
function hasBytes(response: object | null): boolean {
  return Object.values(response ?? {}).some((value) =>
    Array.isArray(value) ? value.length > 0 : Boolean(value)
  );
}

function hasPut({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some(({ requestPut, requestTxn }) =>
    requestPut !== undefined || requestTxn !== undefined && hasPut(requestTxn)
  );
}
