/**
 * The replicated state machine: all state that the log determines.
 *
 * {@linkcode Machine} applies batches of commands to the MVCC store and to the tables of leases,
 * members, alarms and users, and deduplicates retried batches. `command_runner.ts` runs each
 * request once, and `apply_command.ts` dispatches each command kind. `auth/` holds users and
 * permissions, `databases/` implements Deno KV writes, `etcd_file/` converts to and from etcd's
 * snapshot format, `journal/` records changes, and `paged/` keeps a machine's data in pages.
 *
 * @module
 */
import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { LeaseId } from "../../base/ids.ts";
import { LEVEL, LEVEL_FIRST, RESUME_LEVEL } from "../../base/level.ts";
import { LARGE_LEASE_KEYS } from "../../base/limits.ts";
import type { StepBudget } from "../../base/step_budget.ts";
import { ATTACHMENT_BYTES, LeaseTable } from "../lease/lease_table.ts";
import type { Leases } from "../lease/leases.ts";
import { hashBytes } from "../mvcc/index/key_hash.ts";
import { countScrubSteps } from "../mvcc/scrub_pace.ts";
import { HashedStore } from "../mvcc/hashed_store.ts";
import type { MvccOptions, StoreStart } from "../mvcc/store.ts";
import type { TxnLimits } from "../mvcc/txn.ts";
import { WatchHub } from "../mvcc/watch/watch_hub.ts";
import {
  type BatchOrigin,
  type Command,
  CommandKind,
  decodeBatchHead,
  decodeCommand,
  decodeStamp,
} from "../../proto/command.ts";
import { Login } from "../../proto/login.ts";
import type { ChangeStamp } from "../../proto/stamp.ts";
import { KnownDatabases } from "./databases/known_databases.ts";
import { hasDatabases } from "./databases/layout.ts";
import { AlarmTable } from "./alarms.ts";
import { AuthTable } from "./auth/auth_table.ts";
import { CommandRunner } from "./command_runner.ts";
import { type IdentityBounds, IdentityTable } from "./identity_table.ts";
import { JournalTable } from "./journal/journal_table.ts";
import { largeLeaseOf, revocableInBulk, type RevocableLeases } from "./large_revocation.ts";
import { LOOK_AHEAD_COMMANDS, lookAhead } from "./look_ahead.ts";
import {
  type MachineSnapshot,
  openSnapshotHeader,
  restoreTables,
  type SnapshotPart,
  writeHeader,
} from "./machine_snapshot.ts";
import type { MemberRecord } from "./member.ts";
import type { MembershipChange } from "./membership_change.ts";
import { MembersTable } from "./members.ts";
import type { MachineState } from "./outcome.ts";
import type { CommandResult, Reason } from "./result.ts";
import { ProposerTable } from "./proposer_table.ts";
import { Resumption } from "./resumption.ts";

/**
 * The bytes of records that compaction scans after each batch.
 *
 * Safety: this is a constant, because members end up with identical segments only if they rewrite
 * the same ones at the same log index.
 */
const COMPACTION_STEP_BYTES = 1_048_576;

/**
 * Options of a {@linkcode Machine}. `compactionStepBytes`, `identityBounds`, `txnLimits` and
 * `segmentBytes` must be equal on all members.
 */
export interface MachineOptions extends MvccOptions {
  /**
   * Snapshots of a higher feature level are rejected. Default: the highest level of this release.
   */
  readonly levelMax?: number;
  /** The bytes of records that compaction scans after each batch. */
  readonly compactionStepBytes?: number;
  /** The limits of the request deduplication table. */
  readonly identityBounds?: IdentityBounds;
  /** The limits on the work of one command. */
  readonly txnLimits?: TxnLimits;
  /** How many watchers are notified synchronously during a commit. The rest are notified later. */
  readonly watchersAtOnceMax?: number;
  /** Observes the estimated heap of the leases as it grows, also during a restore. */
  readonly onLeaseGrowth?: (heapBytes: number) => void;
}

/** The state that a machine starts from. By default it is empty, and in memory. */
export interface MachineStart extends StoreStart, RevocableLeases {
  readonly level: number;
}

/** The result of applying a batch. */
export interface AppliedBatch extends BatchOrigin {
  /**
   * Whether the batch was skipped as already applied, too old, or from a removed member. `results`
   * is then empty.
   */
  readonly duplicate: boolean;
  /** One for each command, in order. */
  readonly results: readonly CommandResult[];
}

/**
 * The replicated state machine. It is synchronous and deterministic, and its only clock is the
 * timestamps in the log, so members that have applied the same entries have identical state.
 *
 * Invariant: `apply` and `applyMembershipChange` are called once per committed entry, in log order.
 * The only other mutations are `restore` and, before the first entry, `members.bootstrap`,
 * `resetMembership` and `requireResume`.
 */
export class Machine {
  /** Keys and values. */
  readonly store: HashedStore;
  /** Notifies watchers of each revision when its command completes. */
  readonly watches: WatchHub;
  /** Leases and their attached keys. */
  readonly leases: Leases;
  /** The cluster's members. */
  readonly members: MembersTable = new MembersTable();
  /** The active alarms. */
  readonly alarms: AlarmTable = new AlarmTable();
  /** Users, roles and permissions. */
  readonly auth: AuthTable;
  /** The journals of changes. */
  readonly journals: JournalTable;
  /** Called whenever the store may have dropped segments. It must not change the machine. */
  onStoreChange: (cause: "batch" | "restore") => void = () => {};

  /** The tables in the snapshot header, in stored order. The leases come first. */
  readonly tables: readonly SnapshotPart[];

  /** The results of recent requests, for their retries. */
  readonly identities: IdentityTable;

  readonly #compactionStepBytes: number;
  readonly #levelMax: number;
  readonly #onLeaseGrowth: (heapBytes: number) => void;
  readonly #proposers = new ProposerTable();
  readonly #state: MachineState;
  readonly #runner: CommandRunner;

  constructor(
    { compactionStepBytes, levelMax, identityBounds, ...options }: MachineOptions = {},
    start?: MachineStart,
  ) {
    this.identities = new IdentityTable(identityBounds, () => this.leases.clockMs);
    this.#compactionStepBytes = compactionStepBytes ?? COMPACTION_STEP_BYTES;
    this.#levelMax = levelMax ?? LEVEL;
    this.store = new HashedStore(options, start);
    this.#onLeaseGrowth = options.onLeaseGrowth ?? (() => {});
    const { leases, beginRevocation } = start ??
      revocableInBulk(this.store, new LeaseTable(this.#onLeaseGrowth));
    this.leases = leases;
    this.auth = new AuthTable(this.leases, () => hasDatabases(this.store));
    this.watches = new WatchHub(this.store, options.watchersAtOnceMax);
    this.journals = new JournalTable(this.store);
    const { store, members, alarms, auth, journals } = this;
    const leaseExists = (lease: LeaseId) => leases.has(lease);
    const level = start?.level ?? LEVEL_FIRST;
    const databases = new KnownDatabases(store);
    const resumption = new Resumption();
    this.#state = {
      level,
      resumption,
      store,
      leases,
      beginRevocation,
      members,
      alarms,
      auth,
      journals,
      databases,
      leaseExists,
      txnLimits: options.txnLimits,
      prepared: null,
    };
    this.#runner = new CommandRunner(this.#state, this.identities);
    this.tables = [
      leases,
      members,
      alarms,
      this.#proposers,
      this.identities,
      resumption,
      journals,
      auth,
    ];
  }

  /** The cluster's feature level. Commands of this level or lower may be proposed. */
  get level(): number {
    return this.#state.level;
  }

  /** Whether a `Resume` command must precede every request: see {@linkcode Resumption}. */
  get awaitsResume(): boolean {
    return this.#state.resumption.isPending;
  }

  /** Makes a restored state wait for a `Resume` command, and raises it to that command's level. */
  requireResume(): void {
    this.#state.level = Math.max(this.#state.level, RESUME_LEVEL);
    this.#state.resumption.isPending = true;
  }

  /**
   * The size counted against the quota: the bytes allocated by the store, plus an estimate for
   * leases.
   */
  get bytesTotal(): number {
    return this.store.bytesTotal + this.leases.byteLength;
  }

  /** The part of `bytesTotal` that is in use. */
  get bytesInUse(): number {
    return this.store.bytesInUse + this.leases.byteLength;
  }

  /** Whether any watcher or read replica feed is listening for changes. */
  get isObserved(): boolean {
    return this.watches.watcherCount > 0 || this.store.feedCount > 0;
  }

  /**
   * Whether compaction still has space to reclaim. Every batch, even an empty one, advances it by
   * one step.
   */
  get isCompacting(): boolean {
    return this.store.compacting;
  }

  /**
   * The number of batches whose compaction steps take about as long as `slowestSteps` of the
   * slowest kind. It is 0 unless the machine is compacting.
   */
  countCompactionSteps(slowestSteps: number): number {
    return countScrubSteps(this.store, this.#compactionStepBytes, slowestSteps);
  }

  /**
   * Starts the slow part of applying the next entry, if its first command revokes a large lease.
   * Preparing is optional and changes no state; it only makes `apply` shorter.
   *
   * @returns A function to call until it returns true, or null if there is nothing to prepare.
   * @throws {MalformedBytesError} As `apply` does.
   */
  prepare(data: Uint8Array): ((budget: StepBudget) => boolean) | null {
    const { leases } = this;
    if (leases.attachedKeyCount < LARGE_LEASE_KEYS) return null;
    const reader = new ByteReader(data);
    const clockMs = Math.max(leases.clockMs, decodeStamp(reader));
    const { origin, count } = decodeBatchHead(reader);
    if (count === 0) return null;
    const { kind, body, login = Login.Anonymous } = decodeCommand(reader);
    const id = largeLeaseOf(leases, kind, body);
    if (id === null) return null;
    // A command that will have no effect must not hold up later entries.
    if (kind === CommandKind.LeaseExpire && leases.get(id)!.endsMs > clockMs) return null;
    const user = this.#runner.principalOf(kind, login, origin);
    if (typeof user === "string" || user?.mayWriteKeysOf(id) === false) return null;
    const revocation = this.#state.prepared = this.#state.beginRevocation(id);
    return revocation && ((budget) => revocation.prepare(budget));
  }

  /**
   * Applies the payload of a command entry.
   *
   * @throws {MalformedBytesError} If this release cannot decode the batch. The member must then
   * stop: skipping an entry that others apply would make it diverge.
   */
  apply(data: Uint8Array): AppliedBatch {
    const reader = new ByteReader(data);
    this.leases.advance(decodeStamp(reader));
    const { origin, incarnation, number, count } = decodeBatchHead(reader);
    const results: CommandResult[] = [];
    // Safety: a removed member's deduplication window has been discarded, so a duplicate from it
    // could not be detected. All its batches are skipped.
    const duplicate = this.members.wasRemoved(origin) ||
      !this.#proposers.admit(origin, incarnation, number);
    if (!duplicate) {
      let stamp: ChangeStamp | undefined;
      while (results.length < count) {
        const commands: Command[] = [];
        const countNow = Math.min(count - results.length, LOOK_AHEAD_COMMANDS);
        while (commands.length < countNow) commands.push(decodeCommand(reader));
        lookAhead(this.store, commands);
        for (const command of commands) {
          // One stamp covers all the expiries of a batch.
          stamp = this.journals.stamp = command.stamp ?? (stamp?.isExpiry ? stamp : undefined);
          results.push(this.#runner.apply(command, origin));
        }
      }
      if (reader.remaining > 0) {
        throw new MalformedBytesError(
          `Cannot apply a batch with ${reader.remaining} trailing bytes`,
        );
      }
    }
    this.#state.prepared = null;
    this.auth.noteStore();
    this.store.compactStep(this.#compactionStepBytes);
    this.onStoreChange("batch");
    return { origin, incarnation, number, duplicate, results };
  }

  /** Whether a batch has been applied, or is too old ever to be applied. */
  isPast({ origin, incarnation, number }: BatchOrigin): boolean {
    return this.#proposers.isPast(origin, incarnation, number);
  }

  /** The stored result of a command with a request identity, or null if none is known. */
  storedResultOf(command: Omit<Command, "body">): CommandResult | null {
    return this.#runner.storedResultOf(command);
  }

  /**
   * Applies a configuration entry's change to the members table. If it returns a reason, nothing
   * changed.
   */
  applyMembershipChange(change: MembershipChange): Reason | null {
    const reason = this.members.apply(change);
    if (reason === null && change.kind === "remove") this.#proposers.forget(change.id);
    return reason;
  }

  /**
   * Takes a snapshot. Sealed segments are shared, so only the tables and the last segment are
   * copied.
   *
   * @param options.isBackup Whether the snapshot leaves the cluster. It then omits the token
   * secret.
   */
  snapshot({ isBackup = false } = {}): MachineSnapshot {
    const { header, segments } = this.store.snapshot();
    return {
      header: writeHeader(this.level, header, this.tables, isBackup),
      segments,
    };
  }

  /**
   * Replaces the whole state with a snapshot. The store takes ownership of the segments' bytes.
   *
   * @throws {CorruptedSnapshotError} If the snapshot is corrupted. The machine is then unchanged.
   */
  restore(header: Uint8Array, segments: readonly { readonly bytes: Uint8Array }[]): void {
    const steps = this.readInSteps(header, segments);
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    step.value();
  }

  /**
   * Loads a snapshot in steps of a few milliseconds. The current state stays usable, and may
   * change, meanwhile. The generator returns a function that switches to the snapshot and cannot
   * fail.
   *
   * @param segments One slot per segment. The first steps consume one each, so the caller can fill
   * them just in time.
   * @param isStart Whether the member is starting. Its storage has just verified the checksums, so
   * they are not checked again, and sorting the keys is left to later `store.tree.order()` calls.
   * @throws {CorruptedSnapshotError} If the snapshot is corrupted.
   */
  *readInSteps(
    header: Uint8Array,
    segments: readonly { readonly bytes: Uint8Array }[],
    isStart = false,
  ): Generator<void, () => void> {
    const { level, store, tables } = openSnapshotHeader(header, this.#levelMax);
    const pass = this.store.beginRestore(store, segments, isStart);
    while (!pass.step()) {
      // The list of leased keys fills the heap before the lease table has any of them.
      this.#onLeaseGrowth(pass.leased.length * ATTACHMENT_BYTES);
      yield;
    }
    while (!isStart && !pass.tree.order()) yield;
    const start = tables.offset;
    const restore = (machine: Machine) => {
      tables.offset = start;
      restoreTables(tables, level, machine.tables);
      machine.#state.level = level;
      for (const { key, lease } of pass.leased) machine.leases.attach(lease, key);
    };
    // Safety: restore the tables into a scratch machine first, so that corruption is found before
    // any live state is replaced.
    restore(new Machine({ onLeaseGrowth: this.#onLeaseGrowth }));
    return () => {
      this.#state.prepared = null;
      this.store.endRestore(pass);
      restore(this);
      this.onStoreChange("restore");
    };
  }

  /**
   * Turns a restored state into the start of a new cluster: replaces the members, and clears alarms
   * and batch deduplication. Keys, leases, users and stored request results are kept.
   */
  resetMembership(members: readonly MemberRecord[]): void {
    this.members.clear();
    this.members.bootstrap(members);
    this.alarms.clear();
    this.#proposers.clear();
  }

  /**
   * A digest of the whole state, equal on members that have applied the same entries. It takes a
   * snapshot, and is meant for tests and the simulator.
   *
   * Why not CRC-32: the header ends in its own CRC-32, which makes the CRC-32 of the whole
   * constant.
   */
  hash(): number {
    return hashBytes(this.snapshot().header, 0);
  }
}
