import { MalformedBytesError } from "../../../base/byte_reader.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { TXN_READ_KEYS_MAX, WRITE_UNITS_MAX } from "../../../base/limits.ts";
import type { StepBudget } from "../../../base/step_budget.ts";
import { decode } from "../../../proto/codec.ts";
import { type Command, CommandKind } from "../../../proto/command.ts";
import { DatabaseWriteRequest } from "../../../proto/database.ts";
import type { RangeRequest, RequestOp } from "../../../proto/kv.ts";
import { LeaseRevokeRequest } from "../../../proto/lease.ts";
import { Login } from "../../../proto/login.ts";
import { ComparePass, compareUnits } from "../../mvcc/compare.ts";
import { keyInterval } from "../../mvcc/key_interval.ts";
import type { PagedContainers } from "../../mvcc/paged/paged_containers.ts";
import { KEY_UNITS } from "../../mvcc/paged/paged_index.ts";
import { PagedCursor } from "../../mvcc/paged/paged_tree.ts";
import { SIZE } from "../../mvcc/paged/tree_node.ts";
import { beginRange, executeRange, keysToRead } from "../../mvcc/range_pass.ts";
import { RECORD_HEADER_BYTES } from "../../mvcc/record.ts";
import type { StoreView } from "../../mvcc/store_view.ts";
import { mayOperate } from "../auth/access.ts";
import type { AuthTable } from "../auth/auth_table.ts";
import type { KnownDatabases } from "../databases/known_databases.ts";
import { type KeyRange, operationOf } from "../footprint.ts";
import type { PagedLeases } from "./paged_leases.ts";

/** One command revokes no more keys of a lease than this. See `PagedLeases`. */
const REVOKED_KEYS_MAX = 150_000;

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
 * Estimates the storage and memory that applying the commands of one entry takes. It changes nothing.
 *
 * Safety: it also reads the records that the commands will read. If one of those reads failed after the
 * commit, so would every replay.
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

  constructor(state: CostedState) {
    this.#state = state;
  }

  get memoryBytes(): number {
    return this.#addedBytes + this.#readBytes;
  }

  /** A changed page is copied, and any changed key may have its lease and deadline in a page each. */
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
      case CommandKind.LeaseRevoke: {
        const { id } = decode(LeaseRevokeRequest, body);
        return user?.mayWriteKeysOf(id) === false ? undefined : this.#addRevocation(id);
      }
      case CommandKind.LeaseExpire:
        return this.#addRevocation(decode(LeaseRevokeRequest, body).id);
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
    const cursor = new PagedCursor(this.#state.parts.table.keys, interval.start, interval.end);
    for (let entry, lastLeaf; (entry = cursor.next(true)) !== null; lastLeaf = entry.leaf) {
      this.#addRecord(cursor.key.length, entry.leaf === lastLeaf ? 0 : 1);
      this.#readBytes += entry.leaf.weight(entry.at, SIZE);
      this.#requireReadable(cursor.key);
    }
  }

  /** A write reads its key's newest record. */
  #requireReadable(key: Uint8Array): void {
    const { table } = this.#state.parts;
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
