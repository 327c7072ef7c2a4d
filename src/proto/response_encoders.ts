/**
 * The specialized encoders of frequent responses: see `fast_codecs.ts`. They are apart from their
 * schemas because a client only decodes these messages, and need not download them.
 */
import type { ByteWriter } from "../base/byte_writer.ts";
import { writeField, writeFields } from "./codec.ts";
import { writeMessage, writeNumber } from "./fast_codecs.ts";
import { writeHeader } from "./header.ts";
import { Event, KeyValue, writeKeyValue, writeKeyValueFields } from "./key_value.ts";
import { DeleteRangeResponse, PutResponse, RangeResponse, ResponseOp, TxnResponse } from "./kv.ts";
import { isStored } from "./stored_message.ts";
import { WatchResponse } from "./watch.ts";

/** Replaces the generic code, which writes the same bytes. State machines and servers call it. */
export function useResponseEncoders(): void {
  WatchResponse.codec.write = writeWatchResponse;
  KeyValue.codec.write = writeKeyValueFields;
  Event.codec.write = writeEvent;
  RangeResponse.codec.write = writeRangeResponse;
  PutResponse.codec.write = writePutResponse;
  ResponseOp.codec.write = writeResponseOp;
  TxnResponse.codec.write = writeTxnResponse;
}

function writeWatchResponse(response: WatchResponse, writer: ByteWriter): void {
  if (response.history !== undefined || response.cancelReason !== "") {
    return writeFields(WatchResponse, response, writer);
  }
  writeHeader(response.header, writer);
  writeNumber(0x10, response.watchId, writer);
  writeNumber(0x18, response.created ? 1 : 0, writer);
  writeNumber(0x20, response.canceled ? 1 : 0, writer);
  writeNumber(0x28, response.compactRevision, writer);
  writeNumber(0x38, response.fragment ? 1 : 0, writer);
  for (const event of response.events) {
    writer.byte(0x5a);
    // With a close estimate of the length, the writer need not move the event to insert that.
    const bytesMin = event.kv !== undefined && isStored(event.kv) ? event.kv.fieldsBytes : 0;
    const start = writer.beginPart(bytesMin);
    writeEvent(event, writer);
    writer.endPart(start, bytesMin);
  }
}

function writeEvent(event: Event, writer: ByteWriter): void {
  writeNumber(0x08, event.type, writer);
  writeKeyValue(0x12, event.kv, writer);
  writeKeyValue(0x1a, event.prevKv, writer);
}

function writeRangeResponse(response: RangeResponse, writer: ByteWriter): void {
  writeHeader(response.header, writer);
  for (const kv of response.kvs) writeKeyValue(0x12, kv, writer);
  writeNumber(0x18, response.more ? 1 : 0, writer);
  writeNumber(0x20, response.count, writer);
  if (response.queue !== undefined) {
    writeField(RangeResponse.fields.at(-1)!, response.queue, writer);
  }
}

function writePutResponse(response: PutResponse, writer: ByteWriter): void {
  writeHeader(response.header, writer);
  writeKeyValue(0x12, response.prevKv, writer);
}

function writeResponseOp(op: ResponseOp, writer: ByteWriter): void {
  writeMessage(0x0a, RangeResponse, op.responseRange, writer);
  writeMessage(0x12, PutResponse, op.responsePut, writer);
  writeMessage(0x1a, DeleteRangeResponse, op.responseDeleteRange, writer);
  writeMessage(0x22, TxnResponse, op.responseTxn, writer);
}

function writeTxnResponse(response: TxnResponse, writer: ByteWriter): void {
  writeHeader(response.header, writer);
  if (response.succeeded) {
    writer.byte(0x10);
    writer.byte(1);
  }
  for (const op of response.responses) writeMessage(0x1a, ResponseOp, op, writer);
  if (response.restored) writeField(TxnResponse.fields.at(-1)!, response.restored, writer);
}
