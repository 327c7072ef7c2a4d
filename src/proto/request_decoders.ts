/**
 * The specialized decoders of frequent requests: see `fast_codecs.ts`. They are apart from their
 * schemas because a client only encodes these messages, and need not download them.
 */
import { mergeField, readMessage } from "./codec.ts";
import { Compare, PutRequest, RangeRequest, RequestOp, TxnRequest } from "./kv.ts";
import type { WireReader } from "./wire_reader.ts";

/** Replaces the generic code, which reads the same values. State machines and servers call it. */
export function useRequestDecoders(): void {
  Compare.codec.merge = mergeCompare;
  RangeRequest.codec.merge = mergeRange;
  PutRequest.codec.merge = mergePut;
  RequestOp.codec.merge = mergeRequestOp;
  TxnRequest.codec.merge = mergeTxn;
}

function mergeCompare(compare: Compare, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x08) compare.result = reader.enum();
    else if (tag === 0x10) compare.target = reader.enum();
    else if (tag === 0x1a) compare.key = reader.bytes();
    else mergeField(Compare, compare, tag, reader);
  }
}

function mergeRange(range: RangeRequest, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) range.key = reader.bytes();
    else if (tag === 0x12) range.rangeEnd = reader.bytes();
    else if (tag === 0x18) range.limit = reader.int64Clamped();
    else if (tag === 0x20) range.revision = reader.int64Clamped();
    else mergeField(RangeRequest, range, tag, reader);
  }
}

function mergePut(put: PutRequest, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) put.key = reader.bytes();
    else if (tag === 0x12) put.value = reader.bytes();
    else if (tag === 0x18) put.lease = reader.int64Id();
    else mergeField(PutRequest, put, tag, reader);
  }
}

function mergeRequestOp(op: RequestOp, reader: WireReader): void {
  // The fast path handles the single operation of a normal message. A second one replaces or
  // extends the first, which the generic code implements.
  let isFirst = Object.keys(op).length === 0;
  while (reader.hasMore) {
    const tag = reader.tag();
    if (!isFirst) mergeField(RequestOp, op, tag, reader);
    else if (tag === 0x0a) op.requestRange = readMessage(RangeRequest, reader);
    else if (tag === 0x12) op.requestPut = readMessage(PutRequest, reader);
    else mergeField(RequestOp, op, tag, reader);
    isFirst = false;
  }
}

function mergeTxn(txn: TxnRequest, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) txn.compare.push(readMessage(Compare, reader));
    else if (tag === 0x12) txn.success.push(readMessage(RequestOp, reader));
    else if (tag === 0x1a) txn.failure.push(readMessage(RequestOp, reader));
    else mergeField(TxnRequest, txn, tag, reader);
  }
}
