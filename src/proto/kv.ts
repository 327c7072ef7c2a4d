/** etcd's KV service: its messages, and its calls. */
import type { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { LeaseId } from "../base/ids.ts";
import { mergeField, readMessage, writeField } from "./codec.ts";
import { writeBytes, writeId, writeNumber } from "./fast_codecs.ts";
import { HEADER, type ResponseHeader } from "./header.ts";
import { Restored, Successor } from "./hold_off.ts";
import { KeyValue, readKeyValue } from "./key_value.ts";
import { Numbering } from "./numbering.ts";
import { QueueRead, QueueState } from "./queue_read.ts";
import { RangePage } from "./range_page.ts";
import { RangeSample } from "./job_sample.ts";
import { ADMIN, Done, KEY_READ, serverStream, service, unary, writeOf } from "./rpc.ts";
import {
  bool,
  bytes,
  enumeration,
  int64,
  int64Clamped,
  int64Id,
  message,
  MessageSchema,
  oneof,
  repeated,
} from "./schema.ts";
import type { WireReader } from "./wire_reader.ts";

export { Event, EventType, KeyValue } from "./key_value.ts";

/** The comparison operator. */
export const CompareResult = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const;
/** Which property of the key is compared. */
export const CompareTarget = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const;

/** One condition of a transaction. At most one of the five optional properties is present. */
export interface Compare {
  /** One of {@linkcode CompareResult}. */
  result: number;
  /** One of {@linkcode CompareTarget}. */
  target: number;
  key: Uint8Array;
  version?: number;
  createRevision?: number;
  modRevision?: number;
  value?: Uint8Array;
  lease?: LeaseId;
  /** If set, every key in `[key, rangeEnd)` must satisfy the condition. */
  rangeEnd: Uint8Array;
}

const TARGET_UNION = "etcdserverpb.Compare.target_union";

/**
 * Why clamped: etcd's software transactions compare with 2^63 - 1 to say "any revision".
 * Ref: etcd client/v3/concurrency/stm.go.
 */
export const Compare: MessageSchema<Compare> = new MessageSchema<Compare>(
  {
    result: enumeration(1, CompareResult),
    target: enumeration(2, CompareTarget),
    key: bytes(3),
    version: oneof(TARGET_UNION, int64Clamped(4)),
    createRevision: oneof(TARGET_UNION, int64Clamped(5)),
    modRevision: oneof(TARGET_UNION, int64Clamped(6)),
    value: oneof(TARGET_UNION, bytes(7)),
    lease: oneof(TARGET_UNION, int64Id(8)),
    rangeEnd: bytes(64),
  },
  { zero: zeroCompare },
);

/** The sort order of a range response. */
export const SortOrder = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const;
/** The property that a range response is sorted by. */
export const SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const;

/** Reads one key or the keys in `[key, rangeEnd)`. */
export interface RangeRequest {
  key: Uint8Array;
  /** Empty means `key` alone; a single zero byte means every key from `key` on. */
  rangeEnd: Uint8Array;
  /** At most this many keys; zero means all. */
  limit: number;
  /** The revision to read at; zero or less means the latest. */
  revision: number;
  /** One of {@linkcode SortOrder}. */
  sortOrder: number;
  /** One of {@linkcode SortTarget}. */
  sortTarget: number;
  /** Reads local state without contacting the leader, so the result may be stale. */
  serializable: boolean;
  keysOnly: boolean;
  countOnly: boolean;
  minModRevision: number;
  maxModRevision: number;
  minCreateRevision: number;
  maxCreateRevision: number;
  /** Not in etcd: requests only some of the keys. */
  sample?: RangeSample;
  /** Not in etcd: requests only the keys of a lock's holders and waiters. */
  queue?: QueueRead;
  /** Not in etcd: limits the bytes of the response. */
  page?: RangePage;
}
export const RangeRequest: MessageSchema<RangeRequest> = new MessageSchema<RangeRequest>(
  {
    key: bytes(1),
    rangeEnd: bytes(2),
    limit: int64Clamped(3),
    revision: int64Clamped(4),
    sortOrder: enumeration(5, SortOrder),
    sortTarget: enumeration(6, SortTarget),
    serializable: bool(7),
    keysOnly: bool(8),
    countOnly: bool(9),
    minModRevision: int64Clamped(10),
    maxModRevision: int64Clamped(11),
    minCreateRevision: int64Clamped(12),
    maxCreateRevision: int64Clamped(13),
    sample: message(100, () => RangeSample),
    queue: message(101, () => QueueRead),
    page: message(102, () => RangePage),
  },
  { zero: zeroRange, write: writeRange },
);

/** The response to {@linkcode RangeRequest}. */
export interface RangeResponse {
  header?: ResponseHeader;
  kvs: KeyValue[];
  /** Whether the limit left keys out. */
  more: boolean;
  /** The number of keys in the range, regardless of the limit. */
  count: number;
  /**
   * Not in etcd: reports lock holders and waiters whose leases are past their deadline. Set only if
   * the request has `queue`.
   */
  queue?: QueueState;
}
export const RangeResponse: MessageSchema<RangeResponse> = new MessageSchema<RangeResponse>(
  {
    header: HEADER,
    kvs: repeated(message(2, () => KeyValue)),
    more: bool(3),
    count: int64(4),
    queue: message(100, () => QueueState),
  },
  { zero: zeroRangeResponse, merge: mergeRangeResponse },
);

/** One part of a streamed range response. */
export interface RangeStreamResponse {
  rangeResponse?: RangeResponse;
}
export const RangeStreamResponse: MessageSchema<RangeStreamResponse> = new MessageSchema<
  RangeStreamResponse
>({ rangeResponse: message(1, () => RangeResponse) });

/** Sets a key. */
export interface PutRequest {
  key: Uint8Array;
  value: Uint8Array;
  /** The lease to attach the key to, or zero. */
  lease: LeaseId;
  /** Requests the previous key-value pair. */
  prevKv: boolean;
  /** Keeps the key's value. */
  ignoreValue: boolean;
  /** Keeps the key's lease. */
  ignoreLease: boolean;
}
export const PutRequest: MessageSchema<PutRequest> = new MessageSchema<PutRequest>(
  {
    key: bytes(1),
    value: bytes(2),
    lease: int64Id(3),
    prevKv: bool(4),
    ignoreValue: bool(5),
    ignoreLease: bool(6),
  },
  { zero: zeroPut, write: writePut },
);

/** The response to {@linkcode PutRequest}. */
export interface PutResponse {
  header?: ResponseHeader;
  prevKv?: KeyValue;
}
export const PutResponse: MessageSchema<PutResponse> = new MessageSchema<PutResponse>({
  header: HEADER,
  prevKv: message(2, () => KeyValue),
});

/** Deletes one key or the keys in `[key, rangeEnd)`. */
export interface DeleteRangeRequest {
  key: Uint8Array;
  /** Empty means `key` alone; a single zero byte means every key from `key` on. */
  rangeEnd: Uint8Array;
  /** Requests the deleted key-value pairs. */
  prevKv: boolean;
}
export const DeleteRangeRequest: MessageSchema<DeleteRangeRequest> = new MessageSchema<
  DeleteRangeRequest
>({ key: bytes(1), rangeEnd: bytes(2), prevKv: bool(3) });

/** The response to {@linkcode DeleteRangeRequest}. */
export interface DeleteRangeResponse {
  header?: ResponseHeader;
  /** How many keys were deleted. */
  deleted: number;
  prevKvs: KeyValue[];
}
export const DeleteRangeResponse: MessageSchema<DeleteRangeResponse> = new MessageSchema<
  DeleteRangeResponse
>({
  header: HEADER,
  deleted: int64(2),
  prevKvs: repeated(message(3, () => KeyValue)),
});

/** One operation of a transaction: at most one property is present. */
export interface RequestOp {
  requestRange?: RangeRequest;
  requestPut?: PutRequest;
  requestDeleteRange?: DeleteRangeRequest;
  requestTxn?: TxnRequest;
}
const REQUEST = "etcdserverpb.RequestOp.request";
export const RequestOp: MessageSchema<RequestOp> = new MessageSchema<RequestOp>({
  requestRange: oneof(REQUEST, message(1, () => RangeRequest)),
  requestPut: oneof(REQUEST, message(2, () => PutRequest)),
  requestDeleteRange: oneof(REQUEST, message(3, () => DeleteRangeRequest)),
  requestTxn: oneof(REQUEST, message(4, () => TxnRequest)),
});

/** The response to one operation: at most one property is present. */
export interface ResponseOp {
  responseRange?: RangeResponse;
  responsePut?: PutResponse;
  responseDeleteRange?: DeleteRangeResponse;
  responseTxn?: TxnResponse;
}
const RESPONSE = "etcdserverpb.ResponseOp.response";
export const ResponseOp: MessageSchema<ResponseOp> = new MessageSchema<ResponseOp>({
  responseRange: oneof(RESPONSE, message(1, () => RangeResponse)),
  responsePut: oneof(RESPONSE, message(2, () => PutResponse)),
  responseDeleteRange: oneof(RESPONSE, message(3, () => DeleteRangeResponse)),
  responseTxn: oneof(RESPONSE, message(4, () => TxnResponse)),
});

/** Runs `success` atomically if all of `compare` hold, and `failure` otherwise. */
export interface TxnRequest {
  compare: Compare[];
  success: RequestOp[];
  failure: RequestOp[];
  /** Not in etcd: lets the store choose a number in the puts of `success`. */
  numbering?: Numbering;
  /** Not in etcd, and never in the log. Ignored in a nested transaction. */
  successor?: Successor;
}
export const TxnRequest: MessageSchema<TxnRequest> = new MessageSchema<TxnRequest>(
  {
    compare: repeated(message(1, () => Compare)),
    success: repeated(message(2, () => RequestOp)),
    failure: repeated(message(3, () => RequestOp)),
    numbering: message(100, () => Numbering),
    successor: message(101, () => Successor),
  },
  { zero: zeroTxn },
);

/** The response to {@linkcode TxnRequest}. */
export interface TxnResponse {
  header?: ResponseHeader;
  /** Whether all comparisons held. */
  succeeded: boolean;
  /** One response per operation of the branch that ran. */
  responses: ResponseOp[];
  /** Not in etcd, and present only while the caller must wait for an earlier holder. */
  restored?: Restored;
}
export const TxnResponse: MessageSchema<TxnResponse> = new MessageSchema<TxnResponse>(
  {
    header: HEADER,
    succeeded: bool(2),
    responses: repeated(message(3, () => ResponseOp)),
    restored: message(100, () => Restored),
  },
  { zero: zeroTxnResponse, merge: mergeTxnResponse },
);

/** Discards the history before a revision. */
export interface CompactionRequest {
  revision: number;
  /** Waits until the space is freed. */
  physical: boolean;
}
export const CompactionRequest: MessageSchema<CompactionRequest> = new MessageSchema<
  CompactionRequest
>({ revision: int64Clamped(1), physical: bool(2) });

/** etcd's KV service. */
export const KV = /* @__PURE__ */ service("etcdserverpb.KV", "/v3/kv", () => ({
  Range: unary(1, "range", RangeRequest, RangeResponse, KEY_READ),
  Put: unary(2, "put", PutRequest, PutResponse, writeOf("requestPut")),
  DeleteRange: unary(
    3,
    "deleterange",
    DeleteRangeRequest,
    DeleteRangeResponse,
    writeOf("requestDeleteRange"),
  ),
  Txn: unary(4, "txn", TxnRequest, TxnResponse, { ...writeOf("requestTxn"), onlyReads }),
  Compact: unary(5, "compaction", CompactionRequest, Done, ADMIN),
  /** The path is Kvorum's: etcd serves this call only over gRPC. */
  RangeStream: serverStream(6, "rangestream", RangeRequest, RangeStreamResponse, KEY_READ),
}));

// Specialized codecs: see `fast_codecs.ts`.

function zeroCompare(): Compare {
  return {
    result: CompareResult.EQUAL,
    target: CompareTarget.VERSION,
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
  };
}

function zeroRange(): RangeRequest {
  return {
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
    limit: 0,
    revision: 0,
    sortOrder: SortOrder.NONE,
    sortTarget: SortTarget.KEY,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

function writeRange(range: RangeRequest, writer: ByteWriter): void {
  writeBytes(0x0a, range.key, writer);
  writeBytes(0x12, range.rangeEnd, writer);
  writeNumber(0x18, range.limit, writer);
  writeNumber(0x20, range.revision, writer);
  writeNumber(0x28, range.sortOrder, writer);
  writeNumber(0x30, range.sortTarget, writer);
  writeNumber(0x38, range.serializable ? 1 : 0, writer);
  writeNumber(0x40, range.keysOnly ? 1 : 0, writer);
  writeNumber(0x48, range.countOnly ? 1 : 0, writer);
  writeNumber(0x50, range.minModRevision, writer);
  writeNumber(0x58, range.maxModRevision, writer);
  writeNumber(0x60, range.minCreateRevision, writer);
  writeNumber(0x68, range.maxCreateRevision, writer);
  if (range.sample !== undefined) writeField(RangeRequest.fields.at(-3)!, range.sample, writer);
  if (range.queue !== undefined) writeField(RangeRequest.fields.at(-2)!, range.queue, writer);
  if (range.page !== undefined) writeField(RangeRequest.fields.at(-1)!, range.page, writer);
}

function zeroRangeResponse(): RangeResponse {
  return { kvs: [], more: false, count: 0 };
}

function mergeRangeResponse(response: RangeResponse, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x12) response.kvs.push(readKeyValue(reader));
    else mergeField(RangeResponse, response, tag, reader);
  }
}

function zeroPut(): PutRequest {
  return {
    key: EMPTY_BYTES,
    value: EMPTY_BYTES,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
}

function writePut(put: PutRequest, writer: ByteWriter): void {
  writeBytes(0x0a, put.key, writer);
  writeBytes(0x12, put.value, writer);
  writeId(0x18, put.lease, writer);
  writeNumber(0x20, put.prevKv ? 1 : 0, writer);
  writeNumber(0x28, put.ignoreValue ? 1 : 0, writer);
  writeNumber(0x30, put.ignoreLease ? 1 : 0, writer);
}

function zeroTxn(): TxnRequest {
  return { compare: [], success: [], failure: [] };
}

function zeroTxnResponse(): TxnResponse {
  return { succeeded: false, responses: [] };
}

function mergeTxnResponse(response: TxnResponse, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x1a) response.responses.push(readMessage(ResponseOp, reader));
    else mergeField(TxnResponse, response, tag, reader);
  }
}

/** Whether a transaction contains only ranges, at any depth. */
function onlyReads({ success, failure }: TxnRequest): boolean {
  const isRead = ({ requestRange, requestTxn }: RequestOp) =>
    requestTxn === undefined ? requestRange !== undefined : onlyReads(requestTxn);
  return success.every(isRead) && failure.every(isRead);
}
