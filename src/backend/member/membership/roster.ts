import { ByteReader } from "../../../base/byte_reader.ts";
import type { MemberId } from "../../../base/ids.ts";
import { CommandKind, decodeStamp, kindBits, outlineBatch } from "../../../proto/command.ts";
import { attributesIn, type MemberRecord } from "../../../core/state_machine/member.ts";
import type { MembersTable } from "../../../core/state_machine/members.ts";
import {
  decodeMembershipChanges,
  type MembershipChange,
} from "../../../core/state_machine/membership_change.ts";
import { decodeConfigurationChange } from "../../../core/raft/configuration_change.ts";
import { type Entry, EntryKind } from "../../../core/raft/entry.ts";
import type { PeerAddress } from "../../../net/peer/peer_message.ts";

const ATTRIBUTES = kindBits(CommandKind.MemberAttributes);

/** A member record as of a log index that is not applied yet. */
interface UnappliedRecord {
  readonly member: MemberRecord;
  readonly index: number;
}

/**
 * The most recent membership that this member knows of, for deciding which peers to accept and
 * dial.
 *
 * The member table only reflects applied entries. But a restarted member applies nothing until it
 * has a leader, and one that was down may not know that leader at all. So the roster adds unapplied
 * log entries and member lists reported by known peers.
 */
export class Roster {
  readonly #table: MembersTable;
  readonly #unapplied = new Map<MemberId, UnappliedRecord>();
  /** The last entry that the table reflects. */
  #appliedIndex = 0;
  /**
   * Called when a peer makes contact that is unknown, or acts in a role that the roster does not
   * give it.
   */
  onUnknownPeer: () => void = () => {};

  constructor(table: MembersTable) {
    this.#table = table;
  }

  /**
   * Whether the member table is initialized. A joining member has none before its first snapshot.
   */
  get hasTable(): boolean {
    return this.#table.size > 0;
  }

  /** Whether the member's removal has been applied locally. */
  wasRemoved(id: MemberId): boolean {
    return this.#table.wasRemoved(id);
  }

  /** The most recent record of a member, or undefined if it is unknown or removed. */
  get(id: MemberId): MemberRecord | undefined {
    if (this.#table.wasRemoved(id)) return undefined;
    return this.#unapplied.get(id)?.member ?? this.#table.get(id);
  }

  /**
   * Whether a member is known to be a voter by `commitIndex`. Unlike `get`, it ignores a later
   * promotion, which a new leader may still overwrite.
   */
  isCommittedVoter(id: MemberId, commitIndex: number): boolean {
    const record = this.#unapplied.get(id);
    const isCommitted = record !== undefined && record.index <= commitIndex;
    return (isCommitted ? record.member : this.#table.get(id))?.isLearner === false;
  }

  /** All members. */
  list(): MemberRecord[] {
    const ids = new Set([...this.#table.list().map(({ id }) => id), ...this.#unapplied.keys()]);
    return [...ids].map((id) => this.get(id)).filter((member) => member !== undefined);
  }

  /** The peer URLs of all members. */
  addresses(): PeerAddress[] {
    return this.list().map(({ id, peerUrls }) => ({ id, urls: peerUrls }));
  }

  /** Reads the recovered entries after `appliedIndex`. */
  recover(entries: readonly Entry[], appliedIndex: number): void {
    this.#appliedIndex = appliedIndex;
    for (const entry of entries) {
      if (entry.index <= appliedIndex) continue;
      if (entry.kind === EntryKind.Configuration) this.noteConfiguration(entry);
      else if (entry.kind === EntryKind.Command) this.#noteAttributes(entry);
    }
  }

  /** Records a membership change that is in the log but not applied yet. */
  noteConfiguration({ data, index }: Entry): void {
    const { context } = decodeConfigurationChange(data);
    if (context.length === 0) return;
    for (const change of decodeMembershipChanges(context)) this.#noteChange(change, index);
  }

  #noteChange(change: MembershipChange, index: number): void {
    const { id } = change;
    const known = this.get(id);
    switch (change.kind) {
      case "add":
      case "addLearner": {
        const { peerUrls, instanceId } = change;
        const isLearner = change.kind === "addLearner";
        this.#record({ id, name: "", peerUrls, clientUrls: [], isLearner, instanceId }, index);
        break;
      }
      case "promote":
        if (known !== undefined) this.#record({ ...known, isLearner: false }, index);
        break;
      case "update":
        if (known !== undefined) this.#record({ ...known, peerUrls: change.peerUrls }, index);
        break;
      case "remove": // A departing member stays in the roster until its removal is applied.
    }
  }

  #noteAttributes({ data, index }: Entry): void {
    const reader = new ByteReader(data);
    decodeStamp(reader);
    const batch = data.subarray(reader.offset);
    if ((outlineBatch(reader).kinds & ATTRIBUTES) === 0) return;
    for (const { id, ...attributes } of attributesIn(batch)) {
      const known = this.get(id);
      if (known !== undefined) this.#record({ ...known, ...attributes }, index);
    }
  }

  #record(member: MemberRecord, index: number): void {
    const before = this.#unapplied.get(member.id);
    if (before === undefined || before.index <= index) {
      this.#unapplied.set(member.id, { member, index });
    }
  }

  /** Merges a peer's member list as of `index`, unless the local table is at least as recent. */
  merge(members: readonly MemberRecord[], index: number): void {
    if (index <= this.#appliedIndex) return;
    for (const member of members) this.#record(member, index);
  }

  /** Drops the records that the table has caught up with. */
  applied(index: number): void {
    this.#appliedIndex = index;
    for (const [id, record] of this.#unapplied) {
      if (record.index <= index) this.#unapplied.delete(id);
    }
  }
}
