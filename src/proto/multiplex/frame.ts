/**
 * The frames of Kvorum's WebSocket protocol, which multiplexes calls and streams on one channel. A
 * frame holds any number of items, each with the ID of its call or stream. See
 * docs/internals/websocket_protocol.md.
 */
import type { ByteWriter } from "../../base/byte_writer.ts";
import type { Delay } from "../../base/delay.ts";
import { concatBytes } from "../../base/bytes.ts";
import { encodeUtf8 } from "../../base/utf8.ts";
import { WireReader } from "../wire_reader.ts";
import {
  CALL,
  CANCEL,
  CREDIT,
  DELAY,
  END,
  ERROR,
  FOLLOW_DELAY,
  FRAME_ITEMS_MAX,
  HAS_AGE,
  HAS_DEADLINE,
  HAS_NO_TOKEN,
  HAS_SEQUENCE,
  IS_RELAYED,
  MESSAGE,
  OPEN,
  PART,
  PING_INTERVAL,
  REPEAT,
  REQUIRES_LEADER,
  RESPONSE,
} from "./numbers.ts";

/** The server's item types that have a body. */
const BODIES: Readonly<Record<number, "message" | "response" | "part" | undefined>> = {
  [MESSAGE]: "message",
  [RESPONSE]: "response",
  [PART]: "part",
};

/** The original client of a call or stream that a read replica relays. */
export interface Relayed {
  /** The client's ID, which deduplicates its writes; zero if it has none. */
  readonly client: bigint;
  /**
   * The client's token, or "" if it is anonymous. Null means that it runs inside the relay, with
   * the relay's rights.
   */
  readonly token: string | null;
}

/** A unary call. */
export interface CallItem {
  readonly type: "call";
  /** The call's ID, chosen by the client. */
  readonly id: number;
  readonly method: number;
  /** The write's sequence number, so that a retry is applied once; zero for none. */
  readonly sequence: number;
  /** For a retry of a write, the time since its first attempt. */
  readonly ageMs?: number;
  /** The client's timeout; zero for none. */
  readonly deadlineMs: number;
  /** Whether to fail at once while no leader is known. */
  readonly requireLeader: boolean;
  readonly relayed?: Relayed;
  readonly body: Uint8Array;
}

/** Opens a stream with its first message. */
export interface OpenItem {
  readonly type: "open";
  readonly id: number;
  readonly method: number;
  readonly requireLeader: boolean;
  readonly relayed?: Relayed | undefined;
  /** How many bytes of messages (their bodies) the server may send; see {@linkcode CreditItem}. */
  readonly creditBytes: number;
  readonly body: Uint8Array;
}

/** A message of a stream, from either side. */
export interface MessageItem {
  readonly type: "message";
  readonly id: number;
  readonly body: Uint8Array;
}

/** A message whose body is still that of the previous item. */
interface Repeat extends MessageItem {
  body: Uint8Array;
}

/** Allows the server to send `bytes` more on a stream. */
export interface CreditItem {
  readonly type: "credit";
  readonly id: number;
  readonly bytes: number;
}

/** Cancels a call or a stream. */
export interface CancelItem {
  readonly type: "cancel";
  readonly id: number;
}

/** Requests a {@linkcode DelayItem} whenever the server's delay changes. */
export interface FollowDelayItem {
  readonly type: "follow delay";
  /** It belongs to no call or stream, and has no ID on the wire. */
  readonly id: 0;
}

/** An item from a client. */
export type RequestItem =
  | CallItem
  | OpenItem
  | MessageItem
  | CreditItem
  | CancelItem
  | FollowDelayItem;

/** The response that completes a call. */
export interface ResponseItem {
  readonly type: "response";
  readonly id: number;
  readonly body: Uint8Array;
}

/**
 * One part of a large response or message, which lets other items interleave. The body has the
 * format of a channel message: a flags byte and the part.
 */
export interface PartItem {
  readonly type: "part";
  readonly id: number;
  readonly body: Uint8Array;
}

/** The silence after which a client that only watches should ping. */
export interface PingIntervalItem {
  readonly type: "ping interval";
  /** It belongs to no call or stream, and has no ID on the wire. */
  readonly id: 0;
  readonly intervalMs: number;
}

/** The server's new delay. */
export interface DelayItem {
  readonly type: "delay";
  /** It belongs to no call or stream, and has no ID on the wire. */
  readonly id: 0;
  readonly delay: Delay;
}

/** The error that ends a call or a stream. */
export interface ErrorItem {
  readonly type: "error";
  readonly id: number;
  /** A gRPC status code other than zero. */
  readonly code: number;
  readonly message: string;
}

/** The normal end of a stream. */
export interface EndItem {
  readonly type: "end";
  readonly id: number;
}

/** An item from a server. */
export type ServerItem =
  | PingIntervalItem
  | DelayItem
  | ResponseItem
  | PartItem
  | ErrorItem
  | MessageItem
  | EndItem;

/** Begins a call. Its body follows with `beginPart` and `endPart` of the writer. */
export function writeCallHead(
  id: number,
  method: number,
  sequence: number,
  deadlineMs: number,
  requireLeader: boolean,
  writer: ByteWriter,
  relayed?: Relayed,
  ageMs = 0,
  type = CALL,
): void {
  const relayFlags = !relayed ? 0 : relayed.token === null ? IS_RELAYED | HAS_NO_TOKEN : IS_RELAYED;
  begin(type, id, writer);
  writer.byte(method);
  writer.byte(
    (sequence && HAS_SEQUENCE) | (deadlineMs && HAS_DEADLINE) | (ageMs && HAS_AGE) |
      (requireLeader ? REQUIRES_LEADER : 0) | relayFlags,
  );
  if (sequence > 0) writer.varint(sequence);
  if (deadlineMs > 0) writer.varint(deadlineMs);
  if (ageMs > 0) writer.varint(ageMs);
  if (relayed === undefined) return;
  writer.uint64(relayed.client);
  if (relayed.token !== null) writer.bytes(encodeUtf8(relayed.token));
}

/** Opens a stream. Its first message follows as a part. */
export function writeOpenHead(
  id: number,
  method: number,
  requireLeader: boolean,
  creditBytes: number,
  writer: ByteWriter,
  relayed?: Relayed,
): void {
  writeCallHead(id, method, 0, 0, requireLeader, writer, relayed, 0, OPEN);
  writer.varint(creditBytes);
}

/** Begins an item. */
function begin(type: number, id: number, writer: ByteWriter): void {
  writer.byte(type);
  writer.varint(id);
}

/** Begins a message of a stream, which follows as a part. */
export function writeMessageHead(id: number, writer: ByteWriter): void {
  begin(MESSAGE, id, writer);
}

/** Sends the previous item of the frame, which must be a message, on another stream too. */
export function writeRepeat(id: number, writer: ByteWriter): void {
  begin(REPEAT, id, writer);
}

/** Appends a credit item. */
export function writeCredit(id: number, bytes: number, writer: ByteWriter): void {
  begin(CREDIT, id, writer);
  writer.varint(bytes);
}

/** Cancels a call or a stream. */
export function writeCancel(id: number, writer: ByteWriter): void {
  begin(CANCEL, id, writer);
}

/** Begins a response. The message follows as a part. */
export function writeResponseHead(id: number, writer: ByteWriter): void {
  begin(RESPONSE, id, writer);
}

/** Begins a part item, whose body follows as a part of the writer. */
export function writePartHead(id: number, writer: ByteWriter): void {
  begin(PART, id, writer);
}

/** Fails a call or a stream. */
export function writeError(id: number, code: number, message: string, writer: ByteWriter): void {
  begin(ERROR, id, writer);
  writer.byte(code);
  writer.bytes(encodeUtf8(message));
}

/** Tells a client how often to ping while it only watches. */
export function writePingInterval(intervalMs: number, writer: ByteWriter): void {
  writer.byte(PING_INTERVAL);
  writer.varint(intervalMs);
}

/** Appends a server's delay after `tag`: as an item, or as the end of its hello. */
export function writeDelay(delay: Delay, writer: ByteWriter, tag: number = DELAY): void {
  writer.byte(tag);
  writer.varint(delay.currentMs);
  writer.varint(delay.recentMs);
}

/** Reads a server's delay after its tag. */
export function readDelay(reader: WireReader): Delay {
  return { currentMs: reader.uint64(), recentMs: reader.uint64() };
}

/** Ends a stream. */
export function writeEnd(id: number, writer: ByteWriter): void {
  begin(END, id, writer);
}

/**
 * The items of a client's frame. Bodies are views into `frame`.
 * @throws {MalformedBytesError} if it is not such a frame
 */
export function decodeRequests(frame: Uint8Array): RequestItem[] {
  return decodeItems(frame, readRequest);
}

/**
 * The items of a server's frame. Bodies are views into `frame`, except those of repeats.
 * @throws {MalformedBytesError} if it is not such a frame
 */
export function decodeResponses(frame: Uint8Array): ServerItem[] {
  const repeats: Repeat[] = [];
  const items = decodeItems<ServerItem>(
    frame,
    (reader, last) => readResponse(reader, last, repeats),
  );
  if (repeats.length === 0) return items;
  // Each watcher may change the bytes that it receives, so each gets a copy. They share one buffer,
  // because a new buffer costs as much as decoding a message.
  const copies = concatBytes(repeats.map(({ body }) => body));
  let end = 0;
  for (const repeat of repeats) repeat.body = copies.subarray(end, end += repeat.body.length);
  return items;
}

function decodeItems<T>(frame: Uint8Array, read: (reader: WireReader, last?: T) => T): T[] {
  const reader = new WireReader(frame);
  const items: T[] = [];
  while (reader.hasMore) {
    if (items.length === FRAME_ITEMS_MAX) {
      throw reader.malformed(`the frame has too many items; the limit is ${FRAME_ITEMS_MAX}`);
    }
    items.push(read(reader, items.at(-1)));
  }
  return items;
}

const CALL_FLAGS = HAS_SEQUENCE | HAS_DEADLINE | HAS_AGE | REQUIRES_LEADER;
/** The flags of a relayed call. */
const RELAY_FLAGS = IS_RELAYED | HAS_NO_TOKEN;

function readRequest(reader: WireReader): RequestItem {
  const type = reader.byte();
  if (type === FOLLOW_DELAY) return { type: "follow delay", id: 0 };
  const id = readId(reader);
  switch (type) {
    case CALL:
      return readCall(id, reader);
    case OPEN: {
      const method = reader.byte();
      const flags = readFlags(REQUIRES_LEADER | RELAY_FLAGS, reader);
      const requireLeader = (flags & REQUIRES_LEADER) !== 0;
      const relayed = readRelayed(flags, reader);
      const creditBytes = reader.uint64();
      const open = { type: "open", id, method, requireLeader, creditBytes } as const;
      const body = reader.bytes();
      return relayed === undefined ? { ...open, body } : { ...open, relayed, body };
    }
    case MESSAGE:
      return { type: "message", id, body: reader.bytes() };
    case CREDIT:
      return { type: "credit", id, bytes: reader.uint64() };
    case CANCEL:
      return { type: "cancel", id };
    default:
      throw reader.malformed(`a request of unknown type ${type}`);
  }
}

function readCall(id: number, reader: WireReader): CallItem {
  const method = reader.byte();
  const flags = readFlags(CALL_FLAGS | RELAY_FLAGS, reader);
  const sequence = (flags & HAS_SEQUENCE) === 0 ? 0 : reader.uint64();
  const deadlineMs = (flags & HAS_DEADLINE) === 0 ? 0 : reader.uint64();
  const ageMs = (flags & HAS_AGE) === 0 ? 0 : reader.uint64();
  const requireLeader = (flags & REQUIRES_LEADER) !== 0;
  const relayed = readRelayed(flags, reader);
  const body = reader.bytes();
  let call: CallItem = { type: "call", id, method, sequence, deadlineMs, requireLeader, body };
  if (ageMs > 0) call = { ...call, ageMs };
  return relayed === undefined ? call : { ...call, relayed };
}

function readRelayed(flags: number, reader: WireReader): Relayed | undefined {
  if ((flags & IS_RELAYED) === 0) return undefined;
  const client = reader.fixed(8).getBigUint64(0, true);
  return { client, token: (flags & HAS_NO_TOKEN) === 0 ? reader.string() : null };
}

function readFlags(known: number, reader: WireReader): number {
  const flags = reader.byte();
  if ((flags & ~known) !== 0) throw reader.malformed(`unknown flags ${flags}`);
  return flags;
}

function readResponse(
  reader: WireReader,
  last: ServerItem | undefined,
  repeats: Repeat[],
): ServerItem {
  const type = reader.byte();
  if (type === DELAY) return { type: "delay", id: 0, delay: readDelay(reader) };
  if (type === PING_INTERVAL) return { type: "ping interval", id: 0, intervalMs: reader.uint64() };
  const id = readId(reader);
  if (type === ERROR) {
    return { type: "error", id, code: reader.byte(), message: reader.string() };
  }
  if (type === END) return { type: "end", id };
  if (type === REPEAT && last?.type === "message") {
    const repeat: Repeat = { type: "message", id, body: last.body };
    repeats.push(repeat);
    return repeat;
  }
  const name = BODIES[type];
  if (name === undefined) throw reader.malformed(`a response of unknown type ${type}`);
  return { type: name, id, body: reader.bytes() };
}

function readId(reader: WireReader): number {
  const id = reader.uint64();
  if (id === 0) throw reader.malformed("call IDs must start at 1");
  return id;
}
