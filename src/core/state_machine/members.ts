import { assert } from "../../base/assert.ts";
import { type ByteReader, MalformedBytesError } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { formatId, type MemberId } from "../../base/ids.ts";
import { sortedIds } from "../raft/configuration.ts";
import { type MemberAttributes, type MemberRecord, readMembers, writeMembers } from "./member.ts";
import type { MembershipChange } from "./membership_change.ts";
import type { Reason } from "./result.ts";

/**
 * The cluster's members, with their names and URLs. Raft's configuration decides who votes; this
 * table is what the API lists and what peers dial. The same log entries change both.
 *
 * Invariant: a removed ID is remembered forever and never reused, because the removed member may
 * still hold votes and entries under it.
 */
export class MembersTable {
  readonly #members = new Map<MemberId, MemberRecord>();
  readonly #removed = new Set<MemberId>();

  /** The number of members. */
  get size(): number {
    return this.#members.size;
  }

  /** All members, by ascending ID. */
  list(): MemberRecord[] {
    return sortedIds(this.#members.keys()).map((id) => this.#members.get(id)!);
  }

  /** The member with this ID. */
  get(id: MemberId): MemberRecord | undefined {
    return this.#members.get(id);
  }

  /** Whether a member with this ID was removed. */
  wasRemoved(id: MemberId): boolean {
    return this.#removed.has(id);
  }

  /** Sets the members of a new cluster. */
  bootstrap(members: readonly MemberRecord[]): void {
    assert(this.#members.size === 0, "MembersTable can be bootstrapped only while it is empty");
    for (const member of members) this.#set(member);
  }

  /** Clears the members and the removed IDs. */
  clear(): void {
    this.#members.clear();
    this.#removed.clear();
  }

  /** Returns why `change` is invalid now, or null if it is valid. */
  check(change: MembershipChange): Reason | null {
    switch (change.kind) {
      case "add":
      case "addLearner":
        return this.#checkAdd(change);
      case "remove":
        return this.#checkKnown(change.id);
      case "promote":
        return this.#checkKnown(change.id) ??
          (this.#members.get(change.id)?.isLearner === true ? null : "not a learner");
      case "update":
        return this.#checkKnown(change.id) ?? this.#checkUrls(change.id, change.peerUrls);
    }
  }

  /**
   * Returns why `changes` are invalid together, or null if they are valid. A removed member stays
   * until the joint configuration ends, so its URLs still count as taken.
   */
  checkAll(changes: readonly MembershipChange[]): Reason | null {
    const trial = new MembersTable();
    for (const member of this.#members.values()) trial.#set(member);
    for (const id of this.#removed) trial.#removed.add(id);
    for (const change of changes) {
      const isRemoval = change.kind === "remove";
      const reason = isRemoval ? trial.check(change) : trial.apply(change);
      if (reason !== null) return reason;
    }
    return null;
  }

  /** Applies `change`. If it returns a reason, nothing changed. */
  apply(change: MembershipChange): Reason | null {
    const reason = this.check(change);
    if (reason !== null) return reason;
    const known = this.#members.get(change.id);
    if (change.kind === "remove") {
      this.#members.delete(change.id);
      this.#removed.add(change.id);
    } else if (change.kind === "add" || change.kind === "addLearner") {
      const { id, peerUrls, instanceId } = change;
      const isLearner = change.kind === "addLearner";
      this.#set({ id, name: "", peerUrls, clientUrls: [], isLearner, instanceId });
    } else if (known !== undefined) {
      const isUpdate = change.kind === "update";
      this.#set(
        isUpdate ? { ...known, peerUrls: change.peerUrls } : { ...known, isLearner: false },
      );
    }
    return null;
  }

  /** Records the attributes that a member published at startup. */
  setAttributes({ id, name, clientUrls, instanceId }: MemberAttributes): Reason | null {
    const member = this.#members.get(id);
    if (member === undefined) return "member not found";
    this.#set({ ...member, name, clientUrls, instanceId });
    return null;
  }

  #set(member: MemberRecord): void {
    this.#members.set(member.id, member);
  }

  #checkKnown(id: MemberId): Reason | null {
    return this.#members.has(id) ? null : "member not found";
  }

  #checkAdd(change: MembershipChange & { kind: "add" | "addLearner" }): Reason | null {
    // Ref: etcd membership/cluster.go, which reports "member not found" for a removed ID.
    if (this.#removed.has(change.id)) return "member not found";
    if (this.#members.has(change.id)) return "member exists";
    const reason = this.#checkUrls(change.id, change.peerUrls);
    if (reason !== null || change.kind === "add") return reason;
    // Learners with and without peer URLs are limited separately. Those without join automatically
    // from browsers, and must not use up the slot of one that an operator wants to promote.
    const isDialled = change.peerUrls.length > 0;
    let learners = 0;
    for (const { isLearner, peerUrls } of this.#members.values()) {
      if (isLearner && peerUrls.length > 0 === isDialled) learners++;
    }
    return learners < change.learnersMax ? null : "too many learners";
  }

  #checkUrls(id: MemberId, peerUrls: readonly string[]): Reason | null {
    for (const member of this.#members.values()) {
      if (member.id !== id && member.peerUrls.some((url) => peerUrls.includes(url))) {
        return "peer url exists";
      }
    }
    return null;
  }

  /** Writes the whole table, by ascending ID. */
  snapshot(writer: ByteWriter): void {
    writeMembers(writer, this.list());
    const removed = sortedIds(this.#removed);
    writer.varint(removed.length);
    for (const id of removed) writer.uint64(id);
  }

  /** Replaces the table with what `snapshot` wrote. */
  restore(reader: ByteReader): void {
    this.clear();
    for (const member of readMembers(reader)) {
      if (this.#members.has(member.id)) {
        throw new MalformedBytesError(
          `Cannot restore member ${formatId(member.id)}: duplicate ID`,
        );
      }
      this.#set(member);
    }
    for (let left = reader.varint(); left > 0; left--) this.#removed.add(reader.uint64());
  }
}
