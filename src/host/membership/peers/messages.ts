/** The messages of the `peers` protocol. A reader ignores bytes after the fields that it knows. */
import { ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import type { ClusterId, MemberId } from "../../../base/ids.ts";
import {
  type MemberRecord,
  readMember,
  readMembers,
  readTexts,
  writeMember,
  writeMembers,
  writeTexts,
} from "../../../core/state_machine/member.ts";

/** The cluster ID that a member with empty storage reports until it has chosen a cluster. */
export const NO_CLUSTER: ClusterId = 0n;

const STATES = [
  // The process's storage belongs to no cluster.
  "empty",
  // The storage holds a new one-member cluster that has not started, as after a restore.
  "prepared",
  "member",
] as const;

const KINDS = [
  // Requests the receiver's profile, or responds with it.
  "profile",
  // Requests that the receiver's cluster add the sender. The kinds below are its responses.
  "admit",
  "admitted",
  // The cluster made one membership change for the sender, which repeats its request at once.
  "progress",
  // A member with the sender's ID has already run, so the sender's storage is an outdated copy. The
  // sender must generate a new identity key.
  "used",
  "refused",
] as const;

/** The description of itself that a process sends to its peers. */
export interface Profile {
  readonly state: typeof STATES[number];
  /** The process's member ID and storage ID, and its configured name and peer URLs. */
  readonly self: MemberRecord;
  /**
   * The ID of the process's cluster. With empty storage, the cluster that it plans to form or join.
   */
  readonly clusterId: ClusterId;
  /** The URLs in the process's `peers`, canonical and sorted. Empty if `peers` is a function. */
  readonly list: readonly string[];
  /** The highest feature level that the process's release supports. */
  readonly levelMax: number;
  readonly leader: MemberId;
  /** The applied index that `members` reflects. */
  readonly index: number;
  readonly members: readonly MemberRecord[];
  /**
   * The cluster's initial members, if this process is among them. Only members that have started
   * have a storage ID.
   */
  readonly founders: readonly MemberRecord[];
  /** The process's cluster token, in canonical form. */
  readonly token: string;
}

/** A request or a response. */
export interface Message {
  readonly kind: typeof KINDS[number];
  /** A request's random challenge, or the cause of a refusal. */
  readonly text: string;
  readonly profile: Profile;
}

/** Encodes a message. */
export function encodeMessage({ kind, text, profile }: Message): Uint8Array {
  const writer = new ByteWriter();
  writeTexts(writer, [kind, text, profile.state]);
  writeMember(writer, profile.self);
  writer.uint64(profile.clusterId);
  writeTexts(writer, profile.list);
  writer.varint(profile.levelMax);
  writer.uint64(profile.leader);
  writer.varint(profile.index);
  writeMembers(writer, profile.members);
  writeMembers(writer, profile.founders);
  writeTexts(writer, [profile.token]);
  return writer.copy();
}

/**
 * Decodes a message.
 *
 * @throws {MalformedBytesError} if the bytes are not a valid message
 */
export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new ByteReader(bytes);
  const [kind, text, state] = readTexts(reader);
  const profile: Profile = {
    state: oneOf(STATES, state),
    self: readMember(reader),
    clusterId: reader.uint64(),
    list: readTexts(reader),
    levelMax: reader.varint(),
    leader: reader.uint64(),
    index: reader.varint(),
    members: readMembers(reader),
    founders: readMembers(reader),
    token: readTexts(reader)[0] ?? "",
  };
  return { kind: oneOf(KINDS, kind), text, profile };
}

function oneOf<T extends string>(known: readonly T[], text: string): T {
  const found = known.find((one) => one === text);
  if (found === undefined) throw new MalformedBytesError("Unknown kind of peer message");
  return found;
}
