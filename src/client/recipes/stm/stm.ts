import { getOrInsert } from "../../../base/maps.ts";
import { abortable } from "../../../platform/abortable.ts";
import type { KvorumClient } from "../../client.ts";
import { Turn } from "./stm_turns.ts";
import { type RecipeOptions, withWaitLimits } from "../wait.ts";
import {
  checkCallOptions,
  checkClient,
  checkFunction,
  idOf,
  invalidArgument,
} from "../../calls/arguments.ts";
import { type Data, toBytes } from "../../data.ts";
import { isBytes } from "../../realms.ts";
import { KeyValue } from "../../kv/key_value.ts";
import { nested, type NestedResult } from "../../kv/nested_txn.ts";
import type { PutOptions } from "../../kv/operation.ts";
import { assert } from "../../../base/assert.ts";
import { backoffMs } from "../../../base/backoff.ts";
import { CompactedError, KvorumError } from "../../errors.ts";
import { pause } from "../../../platform/wait.ts";
import { asOperation } from "../../tracing/trace_context.ts";
import { compare, type Comparison, op, type Operation } from "../../kv/txn.ts";
import { asWholeWrite } from "../../calls/whole_write.ts";

/** Options of {@linkcode transact}. */
export interface TransactOptions extends RecipeOptions {
  /**
   * The isolation level.
   *
   * @default {"serializable-snapshot"}
   */
  readonly isolation?: Isolation;
  /**
   * Keys to read in one request before the first attempt.
   *
   * @default {none}
   */
  readonly prefetch?: readonly string[];
  /**
   * Conditions of the commit, such as a lock's `fence`. If one fails, the call writes nothing and
   * rejects without a retry. Each counts as two keys toward `--max-txn-ops`.
   *
   * @default {none}
   */
  readonly when?: readonly Comparison[];
}

/** The result of {@linkcode transact}. */
export interface Transacted<T> {
  /** The function's result in the attempt that committed. */
  readonly value: T;
  /** The revision of the commit. */
  readonly revision: number;
  /** How many times the function ran. */
  readonly attempts: number;
}

/**
 * Runs a function whose reads and writes commit atomically, like etcd's `concurrency.NewSTM`. After
 * a conflict the function runs again, with backoff, so it must have no other side effects. If it
 * throws, nothing is written. Calls of one client that contend for a key take turns.
 *
 * It can read and write at most `--max-txn-ops` keys, 128 by default.
 *
 * Calls of separate clients, or of separate requests of a Cloudflare Worker, do not take turns, and
 * retry after a delay instead. Waiting for a turn counts only toward a `deadlineMs` that is passed
 * to this call. A commit that is in flight at the deadline gets at least a second to finish.
 *
 * @throws whatever the function throws
 * @throws {TypeError} if the function returns while one of its reads is pending
 * @throws {KvorumError} `DEADLINE_EXCEEDED` if no attempt commits within `deadlineMs` or, without
 * that option, if it conflicts for the client's `deadlineMs` while no other call of the client
 * commits to the contended keys
 * @throws {KvorumError} `FAILED_PRECONDITION` if a condition of `when` fails
 * @throws {OutcomeUnknownError} if the commit may have been applied but no response arrived
 *
 * @example Transfer money
 * ```ts
 * import { transact } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 *
 * await transact(cluster.client, async (memory) => {
 *   const [ann, bob] = await Promise.all([memory.get("ann"), memory.get("bob")]);
 *   memory.put("ann", String(Number(ann?.text() ?? 0) - 30));
 *   memory.put("bob", String(Number(bob?.text() ?? 0) + 30));
 * }, { prefetch: ["ann", "bob"] });
 * ```
 */
export function transact<T>(
  client: KvorumClient,
  apply: (memory: TransactionalMemory) => T | Promise<T>,
  options: TransactOptions = {},
): Promise<Transacted<T>> {
  checkClient(client);
  const transacting = withWaitLimits(client, options, null, async (signal) => {
    checkFunction(apply, "second argument");
    const checked = checkCallOptions(options, { isolation: "any", prefetch: "any", when: "any" });
    const { isolation } = checked;
    // Safety: the missing fence of a lock that is not held must not make the commit unconditional.
    if ("when" in checked) checkConditions(checked.when);
    if (isolation !== undefined && !ISOLATIONS.includes(isolation)) {
      throw invalidArgument("isolation", isolation, ISOLATIONS.join(" or "));
    }
    const turn = new Turn(client);
    try {
      return await attemptUntilCommitted(client, apply, options, turn, signal);
    } finally {
      turn.end();
    }
  });
  return asWholeWrite(client, transacting);
}

function checkConditions(when: unknown): void {
  if (Array.isArray(when) && when.every((condition) => condition?.wire !== undefined)) return;
  throw invalidArgument("when", when, "an array of conditions, such as [held.fence]");
}

/**
 * A commit gets this long even at the deadline, since a shorter wait leaves its outcome unknown.
 */
const COMMIT_MS_MIN = 1_000;
/** No pause between two attempts is longer. */
const CONFLICT_PAUSE_MS_MAX = 500;
/** After this many conflicts, a call spends reads on timing its next attempt. */
const STARVED_CONFLICTS = 4;
/**
 * Bounds those reads per attempt. A commit that waits for a disk takes about as long as they do.
 */
const POLLS_MAX = 32;
/** The values that one request reads again after a conflict, well below a paged store's limit. */
const REREAD_BYTES_MAX = 4_194_304;

async function attemptUntilCommitted<T>(
  client: KvorumClient,
  apply: (memory: TransactionalMemory) => T | Promise<T>,
  { isolation = "serializable-snapshot", prefetch = [], when = [], deadlineMs }: TransactOptions,
  turn: Turn,
  signal: AbortSignal,
): Promise<Transacted<T>> {
  const { clock } = client;
  const calledMs = clock.nowMs();
  // The client's deadline limits only a call that keeps losing to other clients. It never cuts a
  // slow function short, nor the wait behind calls of this client.
  const timeLeftMs = () =>
    (deadlineMs === undefined ? turn.progressMs + client.deadlineMs : calledMs + deadlineMs) -
    clock.nowMs();
  let snapshot = prefetch.length === 0 ? null : await readSnapshot(client, prefetch, signal);
  for (let attempts = 1, conflicts = 0;; attempts++) {
    signal.throwIfAborted();
    const startMs = clock.nowMs();
    const attempt: StmAttempt = new StmAttempt(client, isolation, snapshot, signal);
    snapshot = null;
    let value: T | undefined;
    try {
      value = await abortable(Promise.resolve(apply(attempt)), signal);
    } catch (error) {
      if (!attempt.isOutdated) throw error;
    }
    signal.throwIfAborted();
    // Safety: retry even if the function caught the failed read.
    if (attempt.isOutdated) continue;
    attempt.end();
    let contended = turn.contended(attempt.guardedWrites);
    if (contended.length === 0) {
      const commitMs = Math.min(client.deadlineMs, Math.max(COMMIT_MS_MIN, timeLeftMs()));
      const outcome = await asOperation("transact", () => attempt.commit(when, commitMs));
      if (outcome.succeeded) {
        turn.committed(attempt.guardedWrites);
        return { value: value as T, revision: outcome.revision, attempts };
      }
      snapshot = outcome.snapshot;
      contended = attempt.changedIn(snapshot);
      conflicts++;
    }
    const leftMs = timeLeftMs();
    if (leftMs <= 0) {
      throw new KvorumError(
        "DEADLINE_EXCEEDED",
        `timed out after ${attempts} conflicting attempts`,
      );
    }
    const attemptMs = clock.nowMs() - startMs;
    const pauseMs = Math.min(leftMs, conflictPauseMs(client, conflicts, attemptMs));
    const hasWaited = await turn.take(contended, signal);
    await pause(clock, pauseMs, signal);
    // After a wait, the values that came with the conflict are probably outdated.
    if (!hasWaited && pauseMs === 0) continue;
    snapshot = await readSnapshot(client, attempt.keysToReread, signal);
    if (conflicts >= STARVED_CONFLICTS) {
      snapshot = await afterNextWrite(client, snapshot, attemptMs, signal);
    }
  }
}

/**
 * Reads keys again until one changes, for at most `waitMs`.
 *
 * Why: a client that writes in a loop nearly always has a commit in flight, which beats any commit
 * that is sent later. The only opening is just after its commit, while it reads again.
 */
async function afterNextWrite(
  client: KvorumClient,
  before: Snapshot,
  waitMs: number,
  signal: AbortSignal,
): Promise<Snapshot> {
  const keys = [...before.kvs.keys()];
  const deadlineAtMs = client.clock.nowMs() + waitMs;
  let snapshot = before;
  for (let reads = 0; reads < POLLS_MAX && client.clock.nowMs() < deadlineAtMs; reads++) {
    snapshot = await readSnapshot(client, keys, signal);
    if (changedKeys(before.kvs, snapshot).length > 0) break;
  }
  return snapshot;
}

/** The keys that differ in a later snapshot. */
function changedKeys(before: Snapshot["kvs"], { kvs }: Snapshot): string[] {
  return [...before.keys()].filter((key) =>
    kvs.get(key)?.modRevision !== before.get(key)?.modRevision
  );
}

/**
 * The pause after a conflict, a growing multiple of the time an attempt takes, so that competing
 * clients stop colliding. Every other retry is immediate: it has the values that came with the
 * conflict, and so commits before a competitor that has yet to read.
 */
function conflictPauseMs({ prng }: KvorumClient, conflicts: number, attemptMs: number): number {
  if (conflicts === 0 || conflicts % 2 === 1) return 0;
  return prng.next() * backoffMs({ minMs: attemptMs, maxMs: CONFLICT_PAUSE_MS_MAX }, conflicts);
}

/**
 * The isolation level of {@linkcode transact}.
 *
 * - `serializable-snapshot`: reads one revision; conflicts if a key it read or writes has changed.
 * - `serializable`: reads one revision; conflicts if a key it read has changed.
 * - `repeatable-reads`: reads each key once; conflicts if a key it read has changed.
 * - `read-committed`: reads each key once; never conflicts.
 */
export type Isolation =
  | "serializable-snapshot"
  | "serializable"
  | "repeatable-reads"
  | "read-committed";

const ISOLATIONS: readonly Isolation[] = [
  "serializable-snapshot",
  "serializable",
  "repeatable-reads",
  "read-committed",
];

/** A transaction's view of the store, including its own uncommitted writes. */
export interface TransactionalMemory {
  /**
   * Reads a key. One that this transaction has put has revision 0.
   * @returns null if the key does not exist
   */
  get(key: string): Promise<KeyValue | null>;
  /** A key's last modification outside this transaction; zero if it does not exist. */
  modRevision(key: string): Promise<number>;
  /** Sets a key on commit. */
  put(key: string, value: Data, options?: PutOptions): void;
  /** Deletes a key on commit. */
  delete(key: string): void;
  /** Runs operations on commit, such as a queue's `enqueueOp`. `get` does not see their writes. */
  do(...operations: readonly Operation<unknown>[]): void;
}

/** Keys read at one revision. */
export interface Snapshot {
  readonly revision: number;
  readonly kvs: ReadonlyMap<string, KeyValue | null>;
}

interface Write {
  /** The key as later reads of this transaction see it. */
  readonly kv: KeyValue | null;
  readonly operation: Operation<unknown>;
}

/**
 * One run of a transaction's function: its reads and its buffered writes. Ref: etcd
 * client/v3/concurrency/stm.go.
 */
class StmAttempt implements TransactionalMemory {
  readonly #client: KvorumClient;
  readonly #isolation: Isolation;
  readonly #snapshot: Snapshot | null;
  readonly #signal: AbortSignal;
  readonly #reads = new Map<string, Promise<KeyValue | null>>();
  /** Invariant: completed reads only. */
  readonly #seen = new Map<string, KeyValue | null>();
  readonly #writes = new Map<string, Write>();
  readonly #operations: Operation<unknown>[] = [];
  /** The first read, which fixes the revision of the others. */
  #first: Promise<Snapshot> | null = null;
  /** The revision of all reads, or zero if they have no common one. */
  #revision: number;
  /** Whether that revision was compacted, so that the function must run again. */
  isOutdated = false;
  #pendingReads = 0;
  #hasEnded = false;

  constructor(
    client: KvorumClient,
    isolation: Isolation,
    snapshot: Snapshot | null,
    signal: AbortSignal,
  ) {
    this.#client = client;
    this.#isolation = isolation;
    this.#snapshot = snapshot;
    this.#signal = signal;
    this.#revision = snapshot?.revision ?? 0;
  }

  get(key: string): Promise<KeyValue | null> {
    const write = this.#writes.get(key);
    return this.#track(write === undefined ? this.#read(key) : Promise.resolve(write.kv));
  }

  modRevision(key: string): Promise<number> {
    return this.#track(this.#read(key).then((kv) => kv?.modRevision ?? 0));
  }

  put(key: string, value: Data, options?: PutOptions): void {
    if (this.#hasEnded) throw lateError();
    const operation = op.put(key, value, options);
    const none = { createRevision: 0, modRevision: 0, version: 0 };
    const bytes = { key: toBytes(key), value: toBytes(value, "value") };
    const kv = new KeyValue({ ...bytes, ...none, lease: idOf(options?.lease ?? 0n) as bigint });
    this.#writes.set(key, { kv, operation });
  }

  delete(key: string, another?: unknown): void {
    if (this.#hasEnded) throw lateError();
    if (another !== undefined || typeof key !== "string" && !isBytes(key)) {
      throw new TypeError(
        "delete in transact takes one key: call it for each, or use do(op.delete(range))",
      );
    }
    this.#writes.set(key, { kv: null, operation: op.delete(key) });
  }

  do(...operations: readonly Operation<unknown>[]): void {
    if (this.#hasEnded) throw lateError();
    this.#operations.push(...operations);
  }

  /**
   * Notes that the function has returned.
   * @throws {TypeError} if a read is pending, since the writes that follow it would be lost
   */
  end(): void {
    if (this.#pendingReads > 0) {
      throw new TypeError(
        "The function of transact returned while one of its reads was pending: await that read, " +
          "also if its result is no longer needed, and use for…of instead of forEach",
      );
    }
    this.#hasEnded = true;
  }

  /** Counts a read as pending until just before its caller continues. */
  #track<T>(read: Promise<T>): Promise<T> {
    this.#pendingReads++;
    const onSettled = () => this.#pendingReads--;
    read.then(onSettled, onSettled);
    return read;
  }

  /**
   * Commits the writes unless there is a conflict. After one, it returns the current values of
   * `keysToReread`.
   * @throws {KvorumError} if one of the caller's conditions fails
   */
  async commit(when: readonly Comparison[], deadlineMs: number): Promise<
    | { readonly succeeded: true; readonly revision: number }
    | { readonly succeeded: false; readonly snapshot: Snapshot }
  > {
    const keys = this.keysToReread;
    const recheck = when.length === 0 ? [] : [nested(when, [])];
    // No signal: once the commit is sent, the caller needs its outcome.
    const outcome = await this.#client.txn()
      .when(...when, ...this.#conditions())
      .do(...[...this.#writes.values()].map(({ operation }) => operation), ...this.#operations)
      .otherwise(...keys.map((key) => op.get(key)), ...recheck)
      .commit({ deadlineMs });
    const { succeeded, revision, results } = outcome;
    if (succeeded) return { succeeded, revision };
    if ((results[keys.length] as NestedResult | undefined)?.succeeded === false) {
      throw new KvorumError(
        "FAILED_PRECONDITION",
        "transact wrote nothing: a condition of its option when has failed, such as a lock's fence",
      );
    }
    return { succeeded, snapshot: toSnapshot(keys, revision, results as (KeyValue | null)[]) };
  }

  /** The keys that it writes, unless it cannot conflict. */
  get guardedWrites(): string[] {
    const canConflict = this.#isolation !== "read-committed" && this.#seen.size > 0;
    return canConflict ? [...this.#writes.keys()] : [];
  }

  /** The first keys that it has read. The next attempt fetches the others as it needs them. */
  get keysToReread(): string[] {
    let bytesLeft = REREAD_BYTES_MAX;
    return [...this.#seen].filter(([, kv]) => (bytesLeft -= kv?.value.length ?? 0) >= 0).map((
      [key],
    ) => key);
  }

  /** The keys that it has read, and that a later snapshot lacks or has changed. */
  changedIn(snapshot: Snapshot): string[] {
    return changedKeys(this.#seen, snapshot);
  }

  #conditions(): Comparison[] {
    if (this.#isolation === "read-committed") return [];
    const conditions = [...this.#seen].map(([key, kv]) =>
      compare.modRevision(key, "==", kv?.modRevision ?? 0)
    );
    if (this.#isolation !== "serializable-snapshot" || this.#seen.size === 0) return conditions;
    for (const key of this.#writes.keys()) {
      if (this.#seen.has(key)) continue;
      conditions.push(compare.modRevision(key, "<", this.#revision + 1));
    }
    return conditions;
  }

  #read(key: string): Promise<KeyValue | null> {
    return getOrInsert(this.#reads, key, () => this.#fetch(key));
  }

  async #fetch(key: string): Promise<KeyValue | null> {
    let kv = this.#snapshot?.kvs.get(key);
    if (kv === undefined) {
      try {
        kv = await this.#fetchFromStore(key);
      } catch (error) {
        this.isOutdated ||= error instanceof CompactedError;
        throw error;
      }
    }
    this.#seen.set(key, kv);
    return kv;
  }

  async #fetchFromStore(key: string): Promise<KeyValue | null> {
    const signal = this.#signal;
    if (this.#isolation !== "serializable-snapshot" && this.#isolation !== "serializable") {
      return await this.#client.get(key, { serializable: true, signal });
    }
    if (this.#revision === 0 && this.#first === null) {
      // A transaction bypasses a `leasing` cache, whose revision may already be compacted.
      this.#first = readSnapshot(this.#client, [key], signal);
      const { kvs, revision } = await this.#first;
      this.#revision = revision;
      return kvs.get(key) ?? null;
    }
    if (this.#first !== null) await this.#first;
    return await this.#client.get(key, { revision: this.#revision, signal });
  }
}

function lateError(): TypeError {
  return new TypeError(
    "The function of transact returned before its work had ended: " +
      "await every read, and use for…of instead of forEach",
  );
}

/** Reads keys at one revision. */
async function readSnapshot(
  client: KvorumClient,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<Snapshot> {
  const txn = client.txn().do(...keys.map((key) => op.get(key)));
  const read = await asOperation("transact read", () => txn.commit({ signal }));
  assert(read.succeeded, "A transaction without conditions succeeds");
  return toSnapshot(keys, read.revision, read.results);
}

function toSnapshot(
  keys: readonly string[],
  revision: number,
  kvs: readonly (KeyValue | null)[],
): Snapshot {
  return { revision, kvs: new Map(keys.map((key, i) => [key, kvs[i]])) };
}
