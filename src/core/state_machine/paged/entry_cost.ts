import { MalformedBytesError } from "../../../base/byte_reader.ts";
import { concatBytes, EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import { TXN_READ_KEYS_MAX, WRITE_UNITS_MAX } from "../../../base/limits.ts";
import type { StepBudget } from "../../../base/step_budget.ts";
import { decode } from "../../../proto/codec.ts";
import { type Command, CommandKind } from "../../../proto/command.ts";
import { DatabaseWriteRequest } from "../../../proto/database.ts";
import { JOURNAL_BYTES_DEFAULT, KeepRequest } from "../../../proto/journal.ts";
import { NextRequest } from "../../../proto/jobs.ts";
import type { RangeRequest, RequestOp } from "../../../proto/kv.ts";
import { LeaseRevokeRequest } from "../../../proto/lease.ts";
import { Login } from "../../../proto/login.ts";
import { ComparePass, compareUnits } from "../../mvcc/compare.ts";
import { keyInterval, type KeyRange } from "../../mvcc/key_interval.ts";
import type { PagedContainers } from "../../mvcc/paged/paged_containers.ts";
import { KEY_UNITS } from "../../mvcc/paged/paged_index.ts";
import { PagedCursor } from "../../mvcc/paged/paged_tree.ts";
import { SIZE } from "../../mvcc/paged/tree_node.ts";
import { beginRange, executeRange, keysToRead } from "../../mvcc/range_pass.ts";
import { RECORD_HEADER_BYTES } from "../../mvcc/record.ts";
import type { StoreView } from "../../mvcc/store_view.ts";
import { mayNext, mayOperate } from "../auth/access.ts";
import type { AuthTable } from "../auth/auth_table.ts";
import type { KnownDatabases } from "../databases/known_databases.ts";
import { covers, operationOf } from "../footprint.ts";
import { brokenRuleOf, rangesToFinish } from "../jobs/apply_next.ts";
import {
  abandonedCount,
  firstActiveKeys,
  nextDueMs,
  WINDOW_JOBS_MIN,
  windowOf,
} from "../jobs/queue_head.ts";
import { itemIdOf, QueueKeys } from "../jobs/queue_keys.ts";
import { TAKEN_BYTES_MAX } from "../jobs/take_jobs.ts";
import type { PagedLeases } from "./paged_leases.ts";

/** One command revokes no more keys of a lease than this. See `PagedLeases`. */
const REVOKED_KEYS_MAX = 150_000;

/** The keys that the claim of an item puts or deletes. */
const CLAIM_KEYS = 5;

/** The parts of a machine that an estimate reads. */
interface CostedState {
  readonly store: StoreView;
  readonly databases: KnownDatabases;
  readonly parts: PagedContainers;
  readonly leases: PagedLeases;
  readonly auth: AuthTable;
  readonly pageBytes: number;
}

/**
 * Estimates the storage and memory that applying the commands of one entry takes. It changes
 * nothing.
 *
 * Safety: it also reads the records that the commands will read. If one of those reads failed after
 * the commit, so would every replay.
 */
export class EntryCost {
  /** Whether any command puts a key or grants a lease. */
  grows = false;
  readonly #state: CostedState;
  /** New records and index entries. A delete adds a tombstone for each key. */
  #addedBytes = 0;
  /** Existing keys and values that the results may hold. */
  #readBytes = 0;
  #keyCount = 0;
  #indexLeafCount = 0;
  /**
   * What the commands so far may put, delete and take. It decides which jobs a `Next` can reach.
   */
  readonly #putKeys: Uint8Array[] = [];
  readonly #deletes: (KeyRange & { count: number })[] = [];
  #takenCount = 0;
  /** The jobs whose keys have been read. */
  readonly #readJobs = new Set<string>();

  constructor(state: CostedState) {
    this.#state = state;
  }

  get memoryBytes(): number {
    return this.#addedBytes + this.#readBytes;
  }

  /**
   * A changed page is copied, and any changed key may have its lease and deadline in a page each.
   */
  get storageBytes(): number {
    const { pageBytes, parts, leases } = this.#state;
    return this.#addedBytes + Math.min(this.#indexLeafCount * pageBytes, parts.indexBytes) +
      Math.min(2 * this.#keyCount * pageBytes, leases.byteLength);
  }

  /** @throws {CorruptedPageError} If the command needs an unreadable page of keys or records. */
  add(command: Command): void {
    try {
      this.#addCommand(command);
    } catch (error) {
      // Applying the command reports this to its client.
      if (!(error instanceof MalformedBytesError)) throw error;
    }
  }

  #addCommand(command: Command): void {
    const { kind, body, login = Login.Anonymous } = command;
    const { auth } = this.#state;
    const user = auth.isEnabled ? auth.rightsOf(login) : null;
    // Safety: a caller without permission must not cause a scan, or learn the size of a range.
    if (typeof user === "string") return;
    const operation = operationOf(command);
    if (operation !== null) {
      if (user !== null && !mayOperate(user, operation)) return;
      return this.#addOperation(operation, { units: WRITE_UNITS_MAX });
    }
    switch (kind) {
      case CommandKind.DatabaseWrite:
        this.#requireEntries(decode(DatabaseWriteRequest, body));
        return this.#addRecord(2 * body.length, 1);
      case CommandKind.Next: {
        const request = decode(NextRequest, body);
        const isRejected = brokenRuleOf(request) !== null ||
          user !== null && !mayNext(user, request);
        return isRejected ? undefined : this.#addNext(request);
      }
      case CommandKind.LeaseRevoke: {
        const { id } = decode(LeaseRevokeRequest, body);
        return user?.mayWriteKeysOf(id) === false ? undefined : this.#addRevocation(id);
      }
      case CommandKind.LeaseExpire:
        return this.#addRevocation(decode(LeaseRevokeRequest, body).id);
      case CommandKind.KeepJournal: {
        const { erase, budgetBytes } = decode(KeepRequest, body);
        if (erase) return;
        this.grows = true;
        // `PageSpace` sets this much aside from then on.
        this.#addedBytes += 2 * (budgetBytes || JOURNAL_BYTES_DEFAULT);
        return;
      }
      // A full store must still compact, and keep its leases alive.
      case CommandKind.Compaction:
      case CommandKind.LeaseRenew:
        return;
      default:
        this.grows ||= kind === CommandKind.LeaseGrant;
        this.#addRecord(2 * body.length, 1);
    }
  }

  /** @param budget Limits the reads of one command, as the machine does. */
  #addOperation(operation: RequestOp, budget: StepBudget): void {
    const { requestRange, requestPut, requestDeleteRange, requestTxn } = operation;
    const { store, parts: { table } } = this.#state;
    if (requestPut !== undefined) {
      const { key, value, prevKv, ignoreValue } = requestPut;
      this.grows = true;
      this.#putKeys.push(key);
      this.#requireReadable(key);
      const keptBytes = ignoreValue ? table.aliveBytesOf(key) : 0;
      this.#addRecord(2 * key.length + value.length + keptBytes, 1);
      if (prevKv) this.#readBytes += table.aliveBytesOf(key);
    } else if (requestDeleteRange !== undefined) this.#addDelete(requestDeleteRange);
    else if (requestRange !== undefined) this.#addRange(requestRange, budget);
    else if (requestTxn !== undefined) {
      const { compare, success, failure } = requestTxn;
      if (compareUnits(store, compare) <= budget.units) {
        // An earlier command of the entry may change which comparison is the first to fail.
        for (const it of compare) new ComparePass(store, [it], store.revision).step(budget);
      }
      for (const inner of [...success, ...failure]) this.#addOperation(inner, budget);
    }
  }

  #addNext(request: NextRequest): void {
    const { txn: requestTxn, finished, limit } = request;
    const keys = new QueueKeys(request);
    if (requestTxn !== undefined) this.#addOperation({ requestTxn }, { units: WRITE_UNITS_MAX });
    for (const range of rangesToFinish(keys, finished)) this.#addDelete(range);
    for (const { id, jobId } of finished) {
      const named = [keys.keyOf("hands", id), keys.keyOf(".active", id)];
      if (jobId.length > 0) named.push(keys.keyOf(".ids", latin1(jobId)));
      for (const key of named) this.#addDelete({ key, rangeEnd: EMPTY_BYTES });
    }
    if (limit > 0) this.#addTaking(keys, request);
  }

  /** Earlier commands decide which jobs a `Next` takes, so this reads all that it could reach. */
  #addTaking(keys: QueueKeys, { limit, nowMs }: NextRequest): void {
    const { store } = this.#state;
    const written = this.#putKeys.flatMap((key) => keys.idOf(latin1(key), store.revision) ?? []);
    const count = Math.max(WINDOW_JOBS_MIN, limit + 1) + this.#takenCount +
      this.#deletedIn(keys.items) + this.#deletedIn(keys.between(".retry"));
    const jobs = [keys.ready, keys.dueBy(nowMs), keys.items]
      .flatMap((range) => windowOf(store, keys, range, count).jobs);
    abandonedCount(store, keys);
    const active = keys.between(".active");
    const mayBeFirst = firstActiveKeys(store, keys, this.#deletedIn(active) + 1)
      .concat(this.#putKeys.filter((key) => covers(active, key)));
    for (const key of mayBeFirst) store.table.find(keys.claimKeyOf(key));
    nextDueMs(store, keys, nowMs);
    const ids = [...written, ...jobs.map(({ id }) => id)];
    for (const id of ids) if (!this.#readJobs.has(keys.prefix + id)) this.#requireJob(keys, id);
    const takenCount = Math.min(limit, ids.length);
    if (takenCount === 0) return;
    this.grows = true;
    this.#takenCount += takenCount;
    const largest = written.length > 0
      ? Infinity
      : jobs.reduce((max, it) => Math.max(max, it.valueBytes), 0);
    this.#addedBytes += Math.min(takenCount * largest, TAKEN_BYTES_MAX);
    this.#readBytes += TAKEN_BYTES_MAX;
    const keyBytes = keys.firstPartOf(ids[0]).length;
    for (let i = 0; i < takenCount * CLAIM_KEYS; i++) this.#addRecord(2 * keyBytes, 1);
  }

  /** The most keys of a range that the commands so far may delete. */
  #deletedIn(range: KeyRange): number {
    return this.#deletes.filter((it) => covers(range, it.key) || covers(it, range.key))
      .reduce((sum, { count }) => sum + count, 0);
  }

  #requireJob(keys: QueueKeys, id: string): void {
    this.#readJobs.add(keys.prefix + id);
    const itemId = itemIdOf(id);
    const named = [[".active", id], ["hands", id], ["hands", itemId], [".trace", itemId]] as const;
    for (const [folder, name] of named) this.#requireReadable(keys.keyOf(folder, name));
    this.#requireReadable(keys.firstPartOf(id));
    const { key: start, rangeEnd: end } = keys.dataOf(id);
    const cursor = this.#state.store.tree.range({ start, end });
    if (cursor.nextAlive() >= 0) cursor.nextAlive();
  }

  #requireEntries({ database, write }: DatabaseWriteRequest): void {
    const prefix = this.#state.databases.find(database)?.prefix;
    if (prefix === undefined || write === undefined) return;
    for (const { key } of [...write.checks, ...write.mutations]) {
      this.#requireReadable(concatBytes([prefix, key]));
    }
  }

  #addRecord(byteCount: number, indexLeafCount: number): void {
    this.#addedBytes += RECORD_HEADER_BYTES + byteCount;
    this.#indexLeafCount += indexLeafCount;
    this.#keyCount++;
  }

  #addRange(request: RangeRequest, budget: StepBudget): void {
    const { store, parts: { table } } = this.#state;
    const { key, rangeEnd, limit, countOnly, keysOnly } = request;
    // The machine only begins a larger range. The API completes it after the commit.
    const keyCount = keysToRead(store, request);
    if (keyCount > Math.min(TXN_READ_KEYS_MAX, budget.units)) beginRange(store, request);
    else {
      executeRange(store, request);
      budget.units -= keyCount * KEY_UNITS;
    }
    const interval = keyInterval(key, rangeEnd);
    if (interval === null || countOnly || keysOnly) return;
    const share = limit > 0 ? Math.min(1, limit / table.countAlive(interval)) : 1;
    this.#readBytes += share * table.aliveBytes(interval);
  }

  #addDelete({ key, rangeEnd }: KeyRange): void {
    const interval = keyInterval(key, rangeEnd);
    if (interval === null) return;
    const deleted = { key, rangeEnd, count: 0 };
    this.#deletes.push(deleted);
    const cursor = new PagedCursor(this.#state.parts.table.keys, interval.start, interval.end);
    for (let entry, lastLeaf; (entry = cursor.next(true)) !== null; lastLeaf = entry.leaf) {
      this.#addRecord(cursor.key.length, entry.leaf === lastLeaf ? 0 : 1);
      this.#readBytes += entry.leaf.weight(entry.at, SIZE);
      this.#requireReadable(cursor.key);
      deleted.count++;
    }
  }

  /**
   * Throws if a write to `key` would need a corrupted page: the write reads the key's newest
   * record, and may append a page to the log.
   */
  #requireReadable(key: Uint8Array): void {
    const { log, table } = this.#state.parts;
    log.requireAppendable();
    const entry = table.find(key);
    if (entry >= 0) table.segment(entry);
  }

  #addRevocation(id: bigint): void {
    this.#addRecord(0, 0);
    let keysLeft = REVOKED_KEYS_MAX;
    for (const key of this.#state.leases.keysInOrder(id)) {
      if (keysLeft-- === 0) return;
      this.#addRecord(key.length, 1);
    }
  }
}
