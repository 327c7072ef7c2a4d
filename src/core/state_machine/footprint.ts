/**
 * The keys and leases that requests can observe or change, and which of them are due for expiry.
 */
import { MalformedBytesError } from "../../base/byte_reader.ts";
import { compareBytes, EMPTY_BYTES, equalBytes, isFromKey } from "../../base/bytes.ts";
import type { LeaseId } from "../../base/ids.ts";
import { decode } from "../../proto/codec.ts";
import { type Command, CommandKind, isWithheldBody } from "../../proto/command.ts";
import { NextRequest } from "../../proto/jobs.ts";
import { ExtendedTxnRequest, outlineOfTxn } from "../../proto/keys.ts";
import { DeleteRangeRequest, PutRequest, type RequestOp, TxnRequest } from "../../proto/kv.ts";
import { LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest } from "../../proto/lease.ts";
import { isSingleKey, keyInterval, type KeyRange } from "../mvcc/key_interval.ts";
import { NO_LEASE } from "../mvcc/results.ts";
import { outlineOfNext } from "./jobs/queue_keys.ts";
import type { Machine } from "./machine.ts";
import { movingRangesOf } from "./numbering.ts";

/**
 * Commands whose result no lease changes. A Deno KV write compares the expiry time in each entry.
 */
const WITHOUT_LEASES: readonly CommandKind[] = [
  CommandKind.Alarm,
  CommandKind.Auth,
  CommandKind.AuthDisable,
  CommandKind.AuthEnable,
  CommandKind.Compaction,
  CommandKind.DatabaseWrite,
  CommandKind.Level,
  CommandKind.SignOut,
  CommandKind.TokenSecret,
];

/** No key outside `ranges`, and no lease but these and those of the keys, affects the requests. */
export interface Footprint {
  readonly ranges: readonly KeyRange[];
  readonly leases: readonly LeaseId[];
}

/** A key whose lease is due. */
export interface DueKey {
  readonly key: Uint8Array;
  readonly lease: LeaseId;
}

interface Draft {
  readonly ranges: KeyRange[];
  readonly leases: LeaseId[];
}

/** The footprint of both branches of a transaction. */
export function footprintOfTxn(requestTxn: TxnRequest): Footprint {
  const draft: Draft = { ranges: [], leases: [] };
  addOperation(draft, { requestTxn });
  return draft;
}

/** The footprint of commands, or null if it is unknown for one of them. */
export function footprintOfCommands(commands: readonly Command[]): Footprint | null {
  const draft: Draft = { ranges: [], leases: [] };
  try {
    return commands.every((command) => addCommand(draft, command)) ? draft : null;
  } catch (error) {
    // Applying the command reports this to its client.
    if (error instanceof MalformedBytesError) return null;
    throw error;
  }
}

/**
 * A put, delete or transaction as one operation of etcd's, or null for any other command.
 *
 * @throws {MalformedBytesError} If the body cannot be decoded.
 */
export function operationOf({ kind, body }: Command): RequestOp | null {
  if (kind === CommandKind.Put) return { requestPut: decode(PutRequest, body) };
  if (kind === CommandKind.Txn) return { requestTxn: decode(TxnRequest, body) };
  if (kind === CommandKind.DeleteRange) {
    return { requestDeleteRange: decode(DeleteRangeRequest, body) };
  }
  if (kind !== CommandKind.ExtendedTxn && kind !== CommandKind.CountingTxn) return null;
  return { requestTxn: outlineOfTxn(decode(ExtendedTxnRequest, body)) };
}

/** Returns whether the command's footprint is known. */
function addCommand(draft: Draft, command: Command): boolean {
  const { kind, body } = command;
  if (isWithheldBody(body) || WITHOUT_LEASES.includes(kind)) return true;
  const operation = operationOf(command);
  if (kind === CommandKind.CountingTxn) {
    for (const range of movingRangesOf(operation!.requestTxn!)) draft.ranges.push(range);
  }
  if (operation !== null) addOperation(draft, operation);
  else if (kind === CommandKind.Next) {
    addOperation(draft, { requestTxn: outlineOfNext(decode(NextRequest, body)) });
  } else if (kind === CommandKind.LeaseGrant) draft.leases.push(decode(LeaseGrantRequest, body).id);
  else if (kind === CommandKind.LeaseRevoke) draft.leases.push(decode(LeaseRevokeRequest, body).id);
  else if (kind === CommandKind.LeaseRenew) {
    draft.leases.push(decode(LeaseKeepAliveRequest, body).id);
  } else return false;
  return true;
}

function addOperation(draft: Draft, op: RequestOp): void {
  const { requestRange, requestDeleteRange, requestPut, requestTxn } = op;
  if (requestRange !== undefined) draft.ranges.push(requestRange);
  if (requestDeleteRange !== undefined) draft.ranges.push(requestDeleteRange);
  if (requestPut !== undefined) {
    draft.ranges.push({ key: requestPut.key, rangeEnd: EMPTY_BYTES });
    if (requestPut.lease !== NO_LEASE) draft.leases.push(requestPut.lease);
  }
  if (requestTxn === undefined) return;
  for (const comparison of requestTxn.compare) draft.ranges.push(comparison);
  for (const inner of [...requestTxn.success, ...requestTxn.failure]) addOperation(draft, inner);
}

/**
 * The live keys in `ranges` whose leases end by `endMs`. Overlapping ranges may repeat a key.
 *
 * @returns null if both the ranges and the due leases exceed the store's `ReadBounds`.
 */
export function dueKeysIn(
  machine: Machine,
  ranges: readonly KeyRange[],
  endMs: number,
): DueKey[] | null {
  return searchRanges(machine, ranges, endMs) ?? searchLeases(machine, ranges, endMs);
}

/** Returns null unless the index shows that the ranges are small. */
function searchRanges(
  machine: Machine,
  ranges: readonly KeyRange[],
  endMs: number,
): DueKey[] | null {
  const { tree, table, parts: { bounds } } = machine.store;
  const intervals = ranges.flatMap(({ key, rangeEnd }) => keyInterval(key, rangeEnd) ?? []);
  let [keyCount, byteCount] = [0, 0];
  for (const interval of intervals) {
    const intervalBytes = tree.aliveBytes(interval);
    if (intervalBytes === null) return null;
    keyCount += tree.countAlive(interval);
    byteCount += intervalBytes;
    if (keyCount > bounds.searchedKeysMax || byteCount > bounds.searchedBytesMax) return null;
  }
  const due: DueKey[] = [];
  for (const interval of intervals) {
    const cursor = tree.range(interval);
    for (let entry = cursor.nextAlive(); entry >= 0; entry = cursor.nextAlive()) {
      const lease = table.segment(entry).lease(table.offset(entry));
      if (endsBy(machine, lease, endMs)) due.push({ key: table.key(entry), lease });
    }
  }
  return due;
}

function searchLeases(
  { leases, store }: Machine,
  ranges: readonly KeyRange[],
  endMs: number,
): DueKey[] | null {
  const { searchedKeysMax: keysMax, searchedBytesMax: bytesMax } = store.parts.bounds;
  const ids = leases.due(endMs, keysMax + 1);
  if (ids.length > keysMax) return null;
  const due: DueKey[] = [];
  let [keyCount, byteCount] = [0, 0];
  for (const lease of ids) {
    for (const key of leases.keysInOrder(lease)) {
      byteCount += key.length;
      if (++keyCount > keysMax || byteCount > bytesMax) return null;
      if (ranges.some((range) => covers(range, key))) due.push({ key, lease });
    }
  }
  return due;
}

/** Whether a lease exists and ends by `endMs`. */
export function endsBy({ leases }: Machine, id: LeaseId, endMs: number): boolean {
  return id !== NO_LEASE && (leases.get(id)?.endsMs ?? Infinity) <= endMs;
}

/** Whether a range holds a key. */
export function covers({ key: start, rangeEnd: end }: KeyRange, key: Uint8Array): boolean {
  if (isSingleKey(end)) return equalBytes(key, start);
  return compareBytes(key, start) >= 0 && (isFromKey(end) || compareBytes(key, end) < 0);
}
