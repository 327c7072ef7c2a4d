/**
 * The messages of KV Connect, the protocol of `Deno.openKv("https://…")`.
 * Ref: denoland/denokv, proto/schema/datapath.proto.
 */
import type { ByteWriter } from "../base/byte_writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { mergeField, readMessage, writeFields } from "./codec.ts";
import { isEncoded, writeBytes, writeNumber } from "./fast_codecs.ts";
import {
  bool,
  bytes,
  defineMessage,
  enumeration,
  int64,
  int64Clamped,
  message,
  type MessageOf,
  MessageSchema,
  repeated,
  uint32,
} from "./schema.ts";
import type { WireReader } from "./wire_reader.ts";

/** The encoding of a value. */
export const ValueEncoding = {
  UNSPECIFIED: 0,
  /** V8's serialization of a JavaScript value. */
  V8: 1,
  /** A `Deno.KvU64`: eight bytes, little-endian. */
  LE64: 2,
  /** Plain bytes. */
  BYTES: 3,
} as const;

/** What a mutation does. */
export const MutationType = {
  UNSPECIFIED: 0,
  SET: 1,
  DELETE: 2,
  SUM: 3,
  MAX: 4,
  MIN: 5,
  /** Sets a key with the write's own versionstamp appended. */
  SET_SUFFIX_VERSIONSTAMPED_KEY: 9,
} as const;

/** The status of a read. */
export const SnapshotReadStatus = { UNSPECIFIED: 0, SUCCESS: 1, READ_DISABLED: 2 } as const;

/** The status of a write. */
export const AtomicWriteStatus = {
  UNSPECIFIED: 0,
  SUCCESS: 1,
  CHECK_FAILURE: 2,
  WRITE_DISABLED: 5,
} as const;

/** Reads up to `limit` entries of a key range. */
export interface ReadRange {
  start: Uint8Array;
  end: Uint8Array;
  limit: number;
  /** Reads in descending order. */
  reverse: boolean;
}
export const ReadRange: MessageSchema<ReadRange> = /* @__PURE__ */ new MessageSchema<ReadRange>(
  () => ({
    start: bytes(1),
    end: bytes(2),
    limit: int64(3),
    reverse: bool(4),
  }),
);

/** Reads all its ranges at one revision. */
export const SnapshotRead = /* @__PURE__ */ defineMessage(() => ({
  ranges: repeated(message(1, () => ReadRange)),
}));
export type SnapshotRead = MessageOf<typeof SnapshotRead>;

/** One entry of a database. */
export interface KvEntry {
  key: Uint8Array;
  value: Uint8Array;
  /** One of {@linkcode ValueEncoding}. */
  encoding: number;
  versionstamp: Uint8Array;
}
export const KvEntry: MessageSchema<KvEntry> = /* @__PURE__ */ new MessageSchema<KvEntry>(() => ({
  key: bytes(1),
  value: bytes(2),
  encoding: enumeration(3, ValueEncoding),
  versionstamp: bytes(4),
}), { write: writeEntry });

/** The entries of one range. */
export interface ReadRangeOutput {
  values: KvEntry[];
}
export const ReadRangeOutput: MessageSchema<ReadRangeOutput> = /* @__PURE__ */ new MessageSchema<
  ReadRangeOutput
>(() => ({
  values: repeated(message(1, () => KvEntry)),
}));

/** The response to a {@linkcode SnapshotRead}. */
export const SnapshotReadOutput = /* @__PURE__ */ defineMessage(() => ({
  ranges: repeated(message(1, () => ReadRangeOutput)),
  readDisabled: bool(2),
  readIsStronglyConsistent: bool(4),
  status: enumeration(8, SnapshotReadStatus),
}));

/** Requires an entry to have this versionstamp, or to be absent if that is empty. */
export interface Check {
  key: Uint8Array;
  versionstamp: Uint8Array;
}
export const Check: MessageSchema<Check> = /* @__PURE__ */ new MessageSchema<Check>(() => ({
  key: bytes(1),
  versionstamp: bytes(2),
}));

/** A value. */
export interface KvValue {
  data: Uint8Array;
  encoding: number;
}
export const KvValue: MessageSchema<KvValue> = /* @__PURE__ */ new MessageSchema<KvValue>(() => ({
  data: bytes(1),
  encoding: enumeration(2, ValueEncoding),
}), { zero: zeroValue, merge: mergeValue });

/** One change of an atomic write. */
export interface Mutation {
  key: Uint8Array;
  value?: KvValue;
  /** One of {@linkcode MutationType}. */
  mutationType: number;
  /** The expiry as Unix time by the client's clock; zero and -1 mean never. */
  expireAtMs: number;
  /** The lower bound of a sum, V8-serialized; empty for none. */
  sumMin: Uint8Array;
  sumMax: Uint8Array;
  /** Whether a sum outside its bounds is clamped instead of rejected. */
  sumClamp: boolean;
}
export const Mutation: MessageSchema<Mutation> = /* @__PURE__ */ new MessageSchema<Mutation>(
  () => ({
    key: bytes(1),
    value: message(2, () => KvValue),
    mutationType: enumeration(3, MutationType),
    expireAtMs: int64Clamped(4),
    sumMin: bytes(5),
    sumMax: bytes(6),
    sumClamp: bool(7),
  }),
  { zero: zeroMutation, merge: mergeMutation },
);

/** A message for a queue, which remote databases do not have. */
export const Enqueue = /* @__PURE__ */ defineMessage(() => ({ payload: bytes(1) }));
export type Enqueue = MessageOf<typeof Enqueue>;

/** Mutations that are applied atomically if all checks pass. */
export interface AtomicWrite {
  checks: Check[];
  mutations: Mutation[];
  enqueues: Enqueue[];
}
export const AtomicWrite: MessageSchema<AtomicWrite> = /* @__PURE__ */ new MessageSchema<
  AtomicWrite
>(() => ({
  checks: repeated(message(1, () => Check)),
  mutations: repeated(message(2, () => Mutation)),
  enqueues: repeated(message(3, () => Enqueue)),
}), { write: writeAtomicWrite });

/** The response to an {@linkcode AtomicWrite}. */
export const AtomicWriteOutput = /* @__PURE__ */ defineMessage(() => ({
  status: enumeration(1, AtomicWriteStatus),
  versionstamp: bytes(2),
  /** The indexes of the failed checks. */
  failedChecks: repeated(uint32(4)),
}));

/** A key to watch. */
export const WatchKey = /* @__PURE__ */ defineMessage(() => ({ key: bytes(1) }));
export type WatchKey = MessageOf<typeof WatchKey>;

/** Requests the entries of some keys, now and whenever they change. */
export const Watch = /* @__PURE__ */ defineMessage(() => ({
  keys: repeated(message(1, () => WatchKey)),
}));
export type Watch = MessageOf<typeof Watch>;

/** The state of one watched key. */
export const WatchKeyOutput = /* @__PURE__ */ defineMessage(() => ({
  changed: bool(1),
  entryIfChanged: message(2, () => KvEntry),
}));
export type WatchKeyOutput = MessageOf<typeof WatchKeyOutput>;

/** All watched keys at one revision, in the order of the request. */
export const WatchOutput = /* @__PURE__ */ defineMessage(() => ({
  status: enumeration(1, SnapshotReadStatus),
  keys: repeated(message(2, () => WatchKeyOutput)),
}));
export type WatchOutput = MessageOf<typeof WatchOutput>;

// Specialized codecs: see `fast_codecs.ts`.

function writeEntry(entry: KvEntry, writer: ByteWriter): void {
  writeBytes(0x0a, entry.key, writer);
  writeBytes(0x12, entry.value, writer);
  writeNumber(0x18, entry.encoding, writer);
  writeBytes(0x22, entry.versionstamp, writer);
}

function zeroValue(): KvValue {
  return { data: EMPTY_BYTES, encoding: 0 };
}

function mergeValue(value: KvValue, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) value.data = reader.bytes();
    else if (tag === 0x10) value.encoding = reader.enum();
    else mergeField(KvValue, value, tag, reader);
  }
}

function zeroMutation(): Mutation {
  return {
    key: EMPTY_BYTES,
    mutationType: 0,
    expireAtMs: 0,
    sumMin: EMPTY_BYTES,
    sumMax: EMPTY_BYTES,
    sumClamp: false,
  };
}

function mergeMutation(mutation: Mutation, reader: WireReader): void {
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === 0x0a) mutation.key = reader.bytes();
    else if (tag === 0x12) mutation.value = readMessage(KvValue, reader, mutation.value);
    else if (tag === 0x18) mutation.mutationType = reader.enum();
    else mergeField(Mutation, mutation, tag, reader);
  }
}

/** Reuses the client's encoding of a write, if it is attached. */
function writeAtomicWrite(write: AtomicWrite, writer: ByteWriter): void {
  if (isEncoded(write)) writer.raw(write.encoded);
  else writeFields(AtomicWrite, write, writer);
}
