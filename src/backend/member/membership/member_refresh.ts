import { ByteReader, MalformedBytesError } from "../../../base/byte_reader.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { MemberId } from "../../../base/ids.ts";
import {
  type MemberRecord,
  readMembers,
  writeMembers,
} from "../../../core/state_machine/member.ts";
import { MemberError } from "../../errors.ts";
import type { MemberContext } from "../context.ts";
import type { Roster } from "./roster.ts";

const CALL = "members/list";
/** Minimum interval between member-list refreshes triggered by unknown peers. */
const REFRESH_INTERVAL_MS = 1_000;
/** Timeout of a member-list request. */
const CALL_TIMEOUT_MS = 2_000;

/** What the refresh needs from its member. */
interface RefreshContext extends MemberContext {
  readonly roster: Roster;
  /** The index of the last entry that the state machine reflects. */
  appliedIndex(): number;
  /** Called after a response has been merged into the roster. */
  onRosterChanged(): void;
}

/**
 * Lets a member that was down learn of members added meanwhile, one of which may be the leader.
 * When an unknown peer makes contact, it requests the member list from the voters that it knows. It
 * also serves that request.
 */
export function refreshMembersOnUnknownPeer(context: RefreshContext): void {
  const { id, machine, roster, calls, nowMs, appliedIndex, onRosterChanged } = context;
  calls.handleAnywhere(CALL, () => encodeMembers(appliedIndex(), machine.members.list()));

  const refreshFrom = async (to: MemberId) => {
    const options = { to, deadlineAtMs: nowMs() + CALL_TIMEOUT_MS, isIdempotent: false };
    try {
      const { index, members } = decodeMembers(await calls.call(CALL, EMPTY_BYTES, options));
      roster.merge(members, index);
      onRosterChanged();
    } catch (error) {
      // Ignore unreachable peers and malformed responses; the next unknown peer triggers a retry.
      if (!(error instanceof MemberError || error instanceof MalformedBytesError)) throw error;
    }
  };

  let refreshedMs = -Infinity;
  roster.onUnknownPeer = () => {
    if (nowMs() - refreshedMs < REFRESH_INTERVAL_MS) return;
    refreshedMs = nowMs();
    for (const member of roster.list()) {
      if (member.id !== id && !member.isLearner) refreshFrom(member.id);
    }
  };
}

function encodeMembers(index: number, members: readonly MemberRecord[]): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(index);
  writeMembers(writer, members);
  return writer.copy();
}

function decodeMembers(bytes: Uint8Array): { index: number; members: MemberRecord[] } {
  const reader = new ByteReader(bytes);
  return { index: reader.varint(), members: readMembers(reader) };
}
