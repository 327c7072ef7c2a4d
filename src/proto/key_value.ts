/** The messages of etcd's `mvccpb` package: a key at a revision, and a change to a key. */
import type { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { LeaseId } from "../base/ids.ts";
import { mergeField } from "./codec.ts";
import { writeBytes, writeId, writeNumber } from "./fast_codecs.ts";
import { bytes, enumeration, int64, int64Id, message, MessageSchema } from "./schema.ts";
import { isStored } from "./stored_message.ts";
import type { WireReader } from "./wire_reader.ts";

/** One key at one revision. */
export interface KeyValue {
  key: Uint8Array;
  /** The revision that created the key. */
  createRevision: number;
  /** The revision of the last change. */
  modRevision: number;
  /** Counts the changes since the key was created, from 1. */
  version: number;
  value: Uint8Array;
  /** The key's lease, or zero. */
  lease: LeaseId;
}
export const KeyValue: MessageSchema<KeyValue> = new MessageSchema<KeyValue>(
  {
    key: bytes(1),
    createRevision: int64(2),
    modRevision: int64(3),
    version: int64(4),
    value: bytes(5),
    lease: int64Id(6),
  },
  { zero: zeroKeyValue, merge: mergeKeyValue },
);

/** What happened to a key. */
export const EventType = { PUT: 0, DELETE: 1 } as const;

/** One change of one key. */
export interface Event {
  /** One of {@linkcode EventType}. */
  type: number;
  /** The key after the change. For a deletion it has only the key and the revision. */
  kv?: KeyValue;
  /** The key before the change, if the watch requested it. */
  prevKv?: KeyValue;
}
export const Event: MessageSchema<Event> = new MessageSchema<Event>(
  {
    type: enumeration(1, EventType),
    kv: message(2, () => KeyValue),
    prevKv: message(3, () => KeyValue),
  },
  { zero: zeroEvent, merge: mergeEvent },
);

// Specialized codecs: see `fast_codecs.ts`.

function zeroKeyValue(): KeyValue {
  return {
    key: EMPTY_BYTES,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: EMPTY_BYTES,
    lease: 0n,
  };
}

function mergeKeyValue(kv: KeyValue, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) kv.key = reader.bytes();
    else if (tag === 0x10) kv.createRevision = reader.int64();
    else if (tag === 0x18) kv.modRevision = reader.int64();
    else if (tag === 0x20) kv.version = reader.int64();
    else if (tag === 0x2a) kv.value = reader.bytes();
    else mergeField(KeyValue, kv, tag, reader);
  }
}

/** Reads a length-prefixed `KeyValue`. */
export function readKeyValue(reader: WireReader): KeyValue {
  const kv = zeroKeyValue();
  const outerEnd = reader.enter();
  mergeKeyValue(kv, reader);
  reader.leave(outerEnd);
  return kv;
}

/** Appends the fields of a key. */
export function writeKeyValueFields(kv: KeyValue, writer: ByteWriter): void {
  if (isStored(kv)) return kv.writeFields(writer);
  writeBytes(0x0a, kv.key, writer);
  writeNumber(0x10, kv.createRevision, writer);
  writeNumber(0x18, kv.modRevision, writer);
  writeNumber(0x20, kv.version, writer);
  writeBytes(0x2a, kv.value, writer);
  writeId(0x30, kv.lease, writer);
}

/** Appends a field with the given one-byte tag that holds a key, if there is one. */
export function writeKeyValue(tag: number, kv: KeyValue | undefined, writer: ByteWriter): void {
  if (kv === undefined) return;
  writer.byte(tag);
  if (isStored(kv)) {
    writer.varint(kv.fieldsBytes);
    return kv.writeFields(writer);
  }
  const bytesMin = kv.key.length + kv.value.length;
  const start = writer.beginPart(bytesMin);
  writeKeyValueFields(kv, writer);
  writer.endPart(start, bytesMin);
}

function zeroEvent(): Event {
  return { type: EventType.PUT };
}

function mergeEvent(event: Event, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x12 && event.kv === undefined) event.kv = readKeyValue(reader);
    else if (tag === 0x1a && event.prevKv === undefined) event.prevKv = readKeyValue(reader);
    else mergeField(Event, event, tag, reader);
  }
}
