import { ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import type { MemberId } from "../../base/ids.ts";
import { STORAGE_ID_BYTES } from "../../base/storage_identity.ts";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.ts";
import { CommandKind, decodeBatch } from "../../proto/command.ts";

/** The replicated record of a cluster member. */
export interface MemberRecord {
  readonly id: MemberId;
  /** The name that the member publishes at startup; empty until then. */
  readonly name: string;
  /** The URLs at which peers reach it. */
  readonly peerUrls: readonly string[];
  /** The URLs at which clients reach it; empty until it starts. */
  readonly clientUrls: readonly string[];
  /** Whether it receives the log without a vote. */
  readonly isLearner: boolean;
  /** The ID of the member's storage; empty while unknown. */
  readonly instanceId: Uint8Array;
}

/** Whether the member has ever started and published its name. */
export function isStarted(member: MemberRecord): boolean {
  return member.name !== "";
}

/** The longest URL list accepted, as a guard against a corrupted count. */
const URLS_MAX = 1_024;

/** Encodes a member. */
export function writeMember(writer: ByteWriter, member: MemberRecord): void {
  writer.uint64(member.id);
  writeText(writer, member.name);
  writeTexts(writer, member.peerUrls);
  writeTexts(writer, member.clientUrls);
  writer.byte(member.isLearner ? 1 : 0);
  writer.bytes(member.instanceId);
}

/** Encodes a list of members. */
export function writeMembers(writer: ByteWriter, members: readonly MemberRecord[]): void {
  writer.varint(members.length);
  for (const member of members) writeMember(writer, member);
}

/** Reads what {@linkcode writeMembers} wrote. */
export function readMembers(reader: ByteReader): MemberRecord[] {
  const members: MemberRecord[] = [];
  for (let left = reader.varint(); left > 0; left--) members.push(readMember(reader));
  return members;
}

/** Reads what {@linkcode writeMember} wrote. */
export function readMember(reader: ByteReader): MemberRecord {
  return {
    id: reader.uint64(),
    name: readText(reader),
    peerUrls: readTexts(reader),
    clientUrls: readTexts(reader),
    isLearner: reader.byte() !== 0,
    instanceId: readInstanceId(reader),
  };
}

/** Encodes a string as length-prefixed UTF-8. */
function writeText(writer: ByteWriter, text: string): void {
  writer.bytes(encodeUtf8(text));
}

/** Reads what {@linkcode writeText} wrote. */
function readText(reader: ByteReader): string {
  return decodeUtf8(reader.bytes());
}

/** Encodes a list of strings. */
export function writeTexts(writer: ByteWriter, texts: readonly string[]): void {
  writer.varint(texts.length);
  for (const text of texts) writeText(writer, text);
}

/** Reads what {@linkcode writeTexts} wrote. */
export function readTexts(reader: ByteReader): string[] {
  const count = reader.varint();
  if (count > URLS_MAX) throw new MalformedBytesError(`Cannot read a list of ${count} addresses`);
  const texts: string[] = [];
  for (let i = 0; i < count; i++) texts.push(readText(reader));
  return texts;
}

/** Reads a storage ID, which is empty or 16 bytes long, and returns a copy. */
export function readInstanceId(reader: ByteReader): Uint8Array {
  const instanceId = reader.bytes();
  if (instanceId.length !== 0 && instanceId.length !== STORAGE_ID_BYTES) {
    throw new MalformedBytesError(`Cannot read an instance id of ${instanceId.length} bytes`);
  }
  return instanceId.slice();
}

/** The attributes that a member publishes at startup, in a MemberAttributes command. */
export interface MemberAttributes {
  readonly id: MemberId;
  readonly name: string;
  readonly clientUrls: readonly string[];
  /** The ID of the member's storage: 16 bytes. */
  readonly instanceId: Uint8Array;
}

const ATTRIBUTES_VERSION = 1;

/** Encodes the body of a MemberAttributes command. */
export function encodeMemberAttributes(attributes: MemberAttributes): Uint8Array {
  const writer = new ByteWriter();
  writer.byte(ATTRIBUTES_VERSION);
  writer.uint64(attributes.id);
  writeText(writer, attributes.name);
  writeTexts(writer, attributes.clientUrls);
  writer.bytes(attributes.instanceId);
  return writer.copy();
}

/** Reads what {@linkcode encodeMemberAttributes} wrote. */
export function decodeMemberAttributes(bytes: Uint8Array): MemberAttributes {
  const reader = new ByteReader(bytes);
  const version = reader.byte();
  if (version !== ATTRIBUTES_VERSION) {
    throw new MalformedBytesError(`Cannot read member attributes of version ${version}`);
  }
  return {
    id: reader.uint64(),
    name: readText(reader),
    clientUrls: readTexts(reader),
    instanceId: readInstanceId(reader),
  };
}

/**
 * Returns the member attributes in a batch. Malformed ones are skipped, since the machine rejects
 * them too.
 */
export function attributesIn(batch: Uint8Array): MemberAttributes[] {
  const found: MemberAttributes[] = [];
  for (const { kind, body } of decodeBatch(batch).commands) {
    if (kind !== CommandKind.MemberAttributes) continue;
    try {
      found.push(decodeMemberAttributes(body));
    } catch (error) {
      if (!(error instanceof MalformedBytesError)) throw error;
    }
  }
  return found;
}
