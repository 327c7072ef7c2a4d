/**
 * A reference model of the store that keeps a whole map of keys for every revision. It is slow but
 * simple enough to verify by reading.
 */
import { compareBytes } from "../../../src/base/bytes.ts";
import type * as etcd from "../../../src/core/mvcc/results.ts";
import type { MvccReason } from "../../../src/core/mvcc/results.ts";
import type { OperationCounts } from "../../../src/core/mvcc/store_view.ts";
import type {
  Compare,
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
} from "../../../src/proto/kv.ts";

/** Keys are Latin-1 text, which sorts as the bytes do. */
type State = ReadonlyMap<string, KeyValue>;

/** One change, as a watcher would see it. */
export interface ModelEvent {
  type: 0 | 1;
  kv: KeyValue;
  prevKv?: KeyValue;
}

/** The keys as an operation of a transaction finds them. */
export interface TxnView {
  get(key: Uint8Array): KeyValue | undefined;
  keyCountOf(lease: bigint): number;
  put(key: Uint8Array, value: Uint8Array, lease: bigint): void;
}

/** Models the operations that are not etcd's. Both methods return null for etcd's. */
export interface ModelExtension {
  refuse(op: RequestOp, get: TxnView["get"]): MvccReason | null;
  run(op: RequestOp, txn: TxnView): ResponseOp | null;
}

const NO_BYTES = new Uint8Array(0);
/** The cost of deleting a key of a range. Examining one costs 1. */
const DELETE_UNITS = 8;
/** Comparing this many bytes costs 1. */
const UNIT_BYTES = 256;

/** Bytes as Latin-1 text. */
export function text(bytes: Uint8Array): string {
  // Spreading is eight times slower, and values can have thousands of bytes.
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** Latin-1 text as bytes. */
export function bytesOf(name: string): Uint8Array {
  return Uint8Array.from(name, (char) => char.charCodeAt(0));
}

/** Returns a predicate for the keys in a request's range. */
export function within(key: Uint8Array, rangeEnd: Uint8Array): (name: string) => boolean {
  const [start, end] = [text(key), text(rangeEnd)];
  if (end === "") return (name) => name === start;
  return (name) => name >= start && (end === "\0" || name < end);
}

export class KvModel {
  revision = 1;
  compactRevision = -1;
  leases = new Set<bigint>();
  /** Operation counters, as etcd counts them. */
  readonly counts: OperationCounts = { ranges: 0, puts: 0, deletes: 0, txns: 0, putBytes: 0 };
  /** A command whose ranges cost more is rejected. */
  writeUnitsMax = Infinity;
  extension: ModelExtension | null = null;
  /** The state after each revision; during a command the newest one is the state so far. */
  readonly #states: Map<number, Map<string, KeyValue>> = new Map([[1, new Map()]]);
  /** The changes of each revision in their order. */
  readonly #changes: Map<number, ModelEvent[]> = new Map();
  #current: Map<string, KeyValue> = new Map();
  #changed: ModelEvent[] = [];

  // Commands.

  put(request: PutRequest): etcd.PutResult | MvccReason {
    return this.#command(this.#refusePut(request), () => this.#put(request));
  }

  deleteRange(request: DeleteRangeRequest): etcd.DeleteRangeResult {
    const result = this.#command(null, () => this.#delete(request));
    if (typeof result === "string") throw new Error(result);
    return result;
  }

  txn(request: TxnRequest): etcd.TxnResult | MvccReason {
    const decisions = this.#decide(request);
    const spent = { units: this.#compareUnits(request, [...decisions]) };
    const result = this.#command(
      this.#refuseWork(spent.units) ?? this.#refuseTxn(request, [...decisions], spent),
      () => this.#runTxn(request, [...decisions]),
    );
    if (typeof result !== "string") result.revision = this.revision;
    return result;
  }

  compact(revision: number): MvccReason | null {
    if (revision <= this.compactRevision) return "compacted";
    if (revision > this.revision) return "future revision";
    this.compactRevision = revision;
    return null;
  }

  #command<T>(reason: MvccReason | null, run: () => T): T | MvccReason {
    if (reason !== null) return reason;
    this.#current = this.#states.get(this.revision) ?? new Map();
    this.#changed = [];
    const operationsBefore = this.#operationCount;
    const result = run();
    if (this.#operationCount > operationsBefore + 1) this.counts.txns++;
    if (this.#changed.length > 0) {
      this.revision++;
      this.#states.set(this.revision, this.#current);
      this.#changes.set(this.revision, this.#changed);
    }
    this.#changed = [];
    return result;
  }

  /** The state that a command may change. Its first change copies the last revision's. */
  #draft(): Map<string, KeyValue> {
    if (this.#changed.length === 0) this.#current = new Map(this.#current);
    return this.#current;
  }

  get #operationCount(): number {
    return this.counts.ranges + this.counts.puts + this.counts.deletes;
  }

  get #newest(): State {
    return this.#changed.length > 0 ? this.#current : this.#stateAt(this.revision);
  }

  /** The revision that the current operation reads. */
  get #here(): number {
    return this.#changed.length > 0 ? this.revision + 1 : this.revision;
  }

  /** The keys as they were after a revision, whether it is compacted or not. */
  stateAt(revision: number): State {
    return this.#stateAt(revision);
  }

  #stateAt(revision: number): State {
    if (revision === this.revision + 1) return this.#current;
    return this.#states.get(revision) ?? new Map();
  }

  // Puts and deletes.

  #refusePut(request: PutRequest): MvccReason | null {
    if (request.lease !== 0n && !this.leases.has(request.lease)) return "lease not found";
    const exists = this.#newest.has(text(request.key));
    if ((request.ignoreValue || request.ignoreLease) && !exists) return "key not found";
    return null;
  }

  #put(request: PutRequest): etcd.PutResult {
    const name = text(request.key);
    const old = this.#newest.get(name);
    const main = this.revision + 1;
    const kv = {
      key: request.key,
      createRevision: old?.createRevision ?? main,
      modRevision: main,
      version: (old?.version ?? 0) + 1,
      value: request.ignoreValue ? old!.value : request.value,
      lease: request.ignoreLease ? old!.lease : request.lease,
    };
    this.#draft().set(name, kv);
    this.#change(0, kv);
    this.counts.puts++;
    this.counts.putBytes += kv.key.length + kv.value.length;
    if (request.prevKv || request.ignoreValue || request.ignoreLease) this.counts.ranges++;
    return { revision: main, prevKv: request.prevKv ? old ?? null : null };
  }

  #delete(request: DeleteRangeRequest): etcd.DeleteRangeResult {
    const deletedKeys = this.#select(this.#newest, request);
    for (const { key } of deletedKeys) {
      this.#draft().delete(text(key));
      const nothing = { createRevision: 0, version: 0, value: NO_BYTES, lease: 0n };
      this.#change(1, { key, modRevision: this.revision + 1, ...nothing });
    }
    this.counts.deletes++;
    if (request.prevKv) this.counts.ranges++;
    const prevKvs = request.prevKv ? deletedKeys : [];
    return { revision: this.#here, deleted: deletedKeys.length, prevKvs };
  }

  #change(type: 0 | 1, kv: KeyValue): void {
    const prevKv = this.#stateAt(this.revision).get(text(kv.key));
    const created = kv.createRevision === kv.modRevision;
    this.#changed.push(
      prevKv === undefined || created ? { type, kv } : { type, kv, prevKv },
    );
  }

  #select(state: State, { key, rangeEnd }: { key: Uint8Array; rangeEnd: Uint8Array }): KeyValue[] {
    if (rangeEnd.length === 0) return [state.get(text(key))].filter((kv) => kv !== undefined);
    const names = [...state.keys()].filter(within(key, rangeEnd)).sort();
    return names.map((name) => state.get(name)!);
  }

  /** Why a delete is rejected as too large, or null. */
  refuseDelete(request: DeleteRangeRequest): MvccReason | null {
    return this.#refuseWork(this.#deleteUnits(request));
  }

  #refuseWork(units: number): MvccReason | null {
    return units > this.writeUnitsMax ? "write too large" : null;
  }

  #deleteUnits(request: DeleteRangeRequest): number {
    return this.#countOfRange(request) * DELETE_UNITS;
  }

  /** The number of keys in a range. A single key is free. */
  #countOfRange(request: { key: Uint8Array; rangeEnd: Uint8Array }): number {
    const isFree = request.rangeEnd.length === 0 || this.writeUnitsMax === Infinity;
    return isFree ? 0 : this.#select(this.#newest, request).length;
  }

  #compareUnits({ compare, success, failure }: TxnRequest, decisions: boolean[]): number {
    let units = 0;
    for (const one of compare) {
      const unitsEach = 1 + Math.floor((one.value?.length ?? 0) / UNIT_BYTES);
      units += this.#countOfRange(one) * unitsEach;
    }
    for (const { requestTxn } of decisions.shift() ? success : failure) {
      if (requestTxn !== undefined) units += this.#compareUnits(requestTxn, decisions);
    }
    return units;
  }

  // Reads.

  range(request: RangeRequest): etcd.RangeResult | MvccReason {
    const reason = request.revision > 0 ? this.#refuseRead(request.revision) : null;
    if (reason !== null) return reason;
    const revision = request.revision > 0 ? request.revision : this.#here;
    const all = this.#select(this.#stateAt(revision), request);
    if (request.countOnly) {
      return { revision: this.#here, kvs: [], more: false, count: all.length };
    }
    let kvs = all.map((kv) => ({ ...kv }));
    const { sortTarget, sortOrder, limit } = request;
    const inKeyOrder = sortOrder === 0 || (sortTarget === 0 && sortOrder === 1);
    const filters = [
      request.maxModRevision === 0 || ((kv: KeyValue) => kv.modRevision <= request.maxModRevision),
      request.minModRevision === 0 || ((kv: KeyValue) => kv.modRevision >= request.minModRevision),
      request.maxCreateRevision === 0 ||
      ((kv: KeyValue) => kv.createRevision <= request.maxCreateRevision),
      request.minCreateRevision === 0 ||
      ((kv: KeyValue) => kv.createRevision >= request.minCreateRevision),
    ].filter((filter) => filter !== true);
    if (limit > 0 && inKeyOrder && filters.length === 0) kvs = kvs.slice(0, limit + 1);
    for (const filter of filters) kvs = kvs.filter(filter);
    const by: ((a: KeyValue, b: KeyValue) => number)[] = [
      (a, b) => compareBytes(a.key, b.key),
      (a, b) => a.version - b.version,
      (a, b) => a.createRevision - b.createRevision,
      (a, b) => a.modRevision - b.modRevision,
      (a, b) => compareBytes(a.value, b.value),
    ];
    const order = by[sortTarget];
    kvs.sort(sortOrder === 2 ? (a, b) => order(b, a) : order);
    const more = limit > 0 && kvs.length > limit;
    if (more) kvs = kvs.slice(0, limit);
    if (request.keysOnly) { for (const kv of kvs) kv.value = NO_BYTES; }
    return { revision: this.#here, kvs, more, count: all.length };
  }

  #refuseRead(revision: number): MvccReason | null {
    if (revision > this.#here) return "future revision";
    return revision < this.compactRevision ? "compacted" : null;
  }

  // Transactions.

  /** The outcome of the comparisons of a transaction and its nested ones, in preorder. */
  #decide(request: TxnRequest): boolean[] {
    const succeeded = request.compare.every((compare) => {
      this.counts.ranges++;
      return this.#holds(compare);
    });
    const decisions = [succeeded];
    for (const { requestTxn } of succeeded ? request.success : request.failure) {
      if (requestTxn !== undefined) decisions.push(...this.#decide(requestTxn));
    }
    return decisions;
  }

  #holds(compare: Compare): boolean {
    const kvs = this.#select(this.#newest, compare);
    const absent = { createRevision: 0, modRevision: 0, version: 0, value: NO_BYTES, lease: 0n };
    if (kvs.length === 0) {
      if (compare.target === 3) return false;
      kvs.push({ key: compare.key, ...absent });
    }
    return kvs.every((kv) => {
      const order = [
        kv.version - (compare.version ?? 0),
        kv.createRevision - (compare.createRevision ?? 0),
        kv.modRevision - (compare.modRevision ?? 0),
        compareBytes(kv.value, compare.value ?? NO_BYTES),
        Number(kv.lease - (compare.lease ?? 0n)),
      ][compare.target];
      return [order === 0, order > 0, order < 0, order !== 0][compare.result];
    });
  }

  #refuseTxn(
    request: TxnRequest,
    decisions: boolean[],
    spent: { units: number },
    deletes: DeleteRangeRequest[] = [],
  ): MvccReason | null {
    for (const op of decisions.shift() ? request.success : request.failure) {
      const get = (key: Uint8Array) =>
        deletes.some((range) => within(range.key, range.rangeEnd)(text(key)))
          ? undefined
          : this.#newest.get(text(key));
      let reason = this.extension?.refuse(op, get) ?? null;
      if (op.requestRange !== undefined && op.requestRange.revision !== 0) {
        reason = this.#refuseRead(op.requestRange.revision);
      }
      if (op.requestPut !== undefined) reason = this.#refusePutAfter(deletes, op.requestPut);
      if (op.requestDeleteRange !== undefined) {
        deletes.push(op.requestDeleteRange);
        reason = this.#refuseWork(spent.units += this.#deleteUnits(op.requestDeleteRange));
      }
      if (op.requestTxn !== undefined) {
        reason = this.#refuseTxn(op.requestTxn, decisions, spent, deletes);
      }
      if (reason !== null) return reason;
    }
    return null;
  }

  /** A put with `ignoreValue` or `ignoreLease` must not follow a delete of its key. */
  #refusePutAfter(
    deletes: readonly DeleteRangeRequest[],
    request: PutRequest,
  ): MvccReason | null {
    const keeps = request.ignoreValue || request.ignoreLease;
    const name = text(request.key);
    const gone = deletes.some(({ key, rangeEnd }) => within(key, rangeEnd)(name));
    return this.#refusePut(request) ?? (keeps && gone ? "key not found" : null);
  }

  #runTxn(request: TxnRequest, decisions: boolean[]): etcd.TxnResult {
    const succeeded = decisions.shift()!;
    const responses = (succeeded ? request.success : request.failure).map((op): etcd.OpResult => {
      if (op.requestPut !== undefined) return { put: this.#put(op.requestPut) };
      if (op.requestDeleteRange !== undefined) {
        return { deleteRange: this.#delete(op.requestDeleteRange) };
      }
      if (op.requestTxn !== undefined) return { txn: this.#runTxn(op.requestTxn, decisions) };
      const extended = this.extension?.run(op, this.#view);
      if (extended) return { extended };
      const range = this.range(op.requestRange!);
      if (typeof range === "string") throw new Error(range);
      this.counts.ranges++;
      return { range };
    });
    return { revision: 0, succeeded, responses };
  }

  readonly #view: TxnView = {
    get: (key) => this.#newest.get(text(key)),
    keyCountOf: (id) => [...this.#newest.values()].filter(({ lease }) => lease === id).length,
    put: (key, value, lease) =>
      this.#put({ key, value, lease, prevKv: false, ignoreValue: false, ignoreLease: false }),
  };

  // Watches.

  /** The changes that made a revision, in their order. */
  changesAt(revision: number): readonly ModelEvent[] {
    return this.#changes.get(revision) ?? [];
  }

  /** What a watcher from `revision` on must have seen by now, revision by revision. */
  eventsSince(
    revision: number,
    watch: { key: Uint8Array; rangeEnd: Uint8Array; filters: readonly number[]; prevKv: boolean },
  ): ModelEvent[] {
    const events: ModelEvent[] = [];
    const isIn = within(watch.key, watch.rangeEnd);
    for (const [at, changes] of this.#changes) {
      if (at < revision) continue;
      for (const { type, kv, prevKv } of changes) {
        if (!isIn(text(kv.key)) || watch.filters.includes(type)) continue;
        events.push(watch.prevKv && prevKv !== undefined ? { type, kv, prevKv } : { type, kv });
      }
    }
    return events;
  }

  // Hashing.

  /** etcd's HashKV for a revision, computed from its definition. */
  hash(revision: number, compactRevision = this.compactRevision): number {
    return slowCrc32c(this.#hashedBytes(revision, compactRevision));
  }

  #hashedBytes(revision: number, compactRevision: number): Uint8Array {
    const keptAt = this.#stateAt(revision).size > 0 ? revision : compactRevision;
    const kept = this.#stateAt(keptAt);
    const bytes = [...bytesOf("key")];
    for (const [at, changes] of this.#changes) {
      if (at > revision) continue;
      changes.forEach(({ type, kv }, sub) => {
        const isKept = type === 0 && kept.get(text(kv.key)) === kv;
        if (at <= compactRevision && !isKept) return;
        bytes.push(...bigEndian64(at), 0x5f, ...bigEndian64(sub));
        if (type === 1) bytes.push(0x74);
        bytes.push(...field(1, kv.key));
        if (type === 1) return;
        bytes.push(...number(2, kv.createRevision), ...number(3, at), ...number(4, kv.version));
        bytes.push(...field(5, kv.value), ...number(6, kv.lease));
      });
    }
    return Uint8Array.from(bytes);
  }
}

/** CRC-32C, computed bit by bit. */
function slowCrc32c(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  }
  return ~crc >>> 0;
}

function bigEndian64(value: number): number[] {
  return [...new Uint8Array(new BigUint64Array([BigInt(value)]).buffer)].reverse();
}

function varint(value: bigint): number[] {
  return value < 128n ? [Number(value)] : [Number(value % 128n) | 128, ...varint(value / 128n)];
}

function number(fieldNumber: number, value: number | bigint): number[] {
  return BigInt(value) === 0n
    ? []
    : [fieldNumber * 8, ...varint(BigInt.asUintN(64, BigInt(value)))];
}

function field(fieldNumber: number, value: Uint8Array): number[] {
  return value.length === 0 ? [] : [fieldNumber * 8 + 2, ...varint(BigInt(value.length)), ...value];
}
