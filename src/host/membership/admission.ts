import { equalBytes } from "../../base/bytes.ts";
import { formatId, type MemberId } from "../../base/ids.ts";
import type { MemberRecord } from "../../core/state_machine/member.ts";
import type { Roster } from "../../backend/member/membership/roster.ts";
import { CloseCode, type Refusal } from "../../net/peer/close_code.ts";
import type { Hello } from "../../net/peer/hello.ts";

/**
 * Decides which peers may connect, after they have proved their storage identity.
 *
 * A member that has published its storage ID must present that one. Until then it is trusted by
 * address: it is admitted on connections that this member dialled, and on inbound ones once a
 * dialled connection has shown the same storage.
 */
export class Admission {
  readonly #roster: Roster;
  /** Storage IDs seen on dialled connections, for members that have not published theirs yet. */
  readonly #dialledStorageIds = new Map<MemberId, Uint8Array>();

  constructor(roster: Roster) {
    this.#roster = roster;
  }

  /**
   * Why a peer of this cluster may not connect, or null.
   *
   * Safety: a member that lost its storage may have forgotten a vote or an acknowledgement, so it
   * must not return under its old member ID.
   */
  check(hello: Hello, isDialled: boolean): Refusal | null {
    const { from } = hello;
    const roster = this.#roster;
    if (roster.wasRemoved(from)) {
      const reason =
        `member ${formatId(from)} was removed from the cluster; delete its data and add ` +
        "it as a new one";
      return { code: CloseCode.RemovedMember, reason };
    }
    const member = roster.get(from);
    if (member === undefined) {
      roster.onUnknownPeer();
      const reason = `member ${formatId(from)} is unknown; add it, or list it in ` +
        "--initial-cluster";
      return { code: CloseCode.UnknownMember, reason };
    }
    return this.#checkStorage(hello, isDialled, member);
  }

  #checkStorage({ from, instanceId, formerId }: Hello, isDialled: boolean, member: MemberRecord) {
    const known = member.instanceId;
    if (equalBytes(known, instanceId)) {
      this.#dialledStorageIds.delete(from);
      return null;
    }
    if (known.length > 0 && !equalBytes(known, formerId)) return otherStorage(from);
    // A member without a URL is connected by the embedding program, which vouches for it.
    if (member.peerUrls.length === 0) return null;
    if (isDialled) this.#dialledStorageIds.set(from, instanceId);
    const dialledId = this.#dialledStorageIds.get(from);
    if (dialledId !== undefined && equalBytes(dialledId, instanceId)) return null;
    const reason = `member ${
      formatId(from)
    } is new and has not been reached yet at ${member.peerUrls.join()}`;
    return { code: CloseCode.NotDialledYet, reason };
  }
}

function otherStorage(member: MemberId): Refusal {
  const reason =
    `member ${formatId(member)} lost its data; remove it, delete its data directory and ` +
    "add it as a new one";
  return { code: CloseCode.WrongStorage, reason };
}
