import { createHash } from "node:crypto";
import { formatId, NO_MEMBER } from "../../../base/ids.ts";
import { encodeSnapshotFile } from "../../../core/state_machine/snapshot_file.ts";
import { EntryKind } from "../../../core/raft/entry.ts";
import { cutLog } from "../../../storage/frame_log/cut_log.ts";
import { CommandError } from "../../../base/command_error.ts";
import { copyData, type DataLocation, findData } from "../../serve/data/data_directory.ts";
import { type StoredMember, summarize, withStoredMember } from "../../serve/data/stored_member.ts";
import type { LogFault } from "../../../host/membership/stored_state.ts";
import { booleanFlag, numberFlag, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import type { Json } from "../io/output.ts";
import { saveSnapshot } from "./save_snapshot.ts";

async function data(invocation: Invocation): Promise<number> {
  const place = await findData(invocation.args[0]);
  const cutFrom = invocation.flags.number("cut-from");
  const member = await withStoredMember(place, "inspect", (member) => member);
  const path = invocation.flags.get("snapshot");
  if (path !== "") {
    const savedBytes = await saveSnapshot(invocation, path, snapshotOf(member));
    invocation.printFields({ ...fieldsOf(place, member), savedTo: path, savedBytes });
    return 0;
  }
  if (cutFrom === 0) {
    invocation.printFields(fieldsOf(place, member));
    return member.fault === null ? 0 : 1;
  }
  const dropped = droppedBy(member, cutFrom);
  if (dropped.mayBeMissed && !invocation.flags.boolean("confirm")) {
    invocation.printFields(dropped.facts);
    throw new CommandError(`Nothing was changed. ${conditionFor(member, cutFrom)}`);
  }
  // The copy comes first: opening a database for repair discards its corrupted write-ahead log.
  const keptIn = await copyData(place);
  await withStoredMember(place, "repair", ({ stored }, medium) => {
    if (stored.meta?.incarnation !== member.stored.meta?.incarnation) {
      throw new CommandError("Nothing was changed: the member was started meanwhile. Retry");
    }
    return cutLog(medium, stored, cutFrom);
  });
  invocation.printFields({ ...dropped.facts, keptIn });
  return 0;
}

function fieldsOf(place: DataLocation, member: StoredMember): { readonly [name: string]: Json } {
  const { stored: { manifest }, log: { hardState }, identity, machine, entries, fault } = member;
  const members = machine.members.list();
  // Safety: quorum recovery ranks survivors by their last entry, which the snapshot may cover.
  const last = entries.at(-1) ?? manifest;
  return {
    ...place,
    cluster: formatId(identity.clusterId),
    member: formatId(identity.memberId),
    name: members.find(({ id }) => id === identity.memberId)?.name ?? "",
    members: members.map(({ id, name, isLearner }) =>
      `${name || formatId(id)}${isLearner ? " (learner)" : ""}`
    ).sort(),
    term: hardState.term,
    votedFor: hardState.vote === NO_MEMBER ? "none" : formatId(hardState.vote),
    snapshotIndex: manifest?.index ?? 0,
    revision: machine.store.revision,
    keys: machine.store.keyCount,
    firstEntry: entries[0]?.index ?? 0,
    lastEntry: last?.index ?? 0,
    lastTerm: last?.term ?? 0,
    committedThrough: hardState.commit,
    readableThrough: fault === null ? last?.index ?? 0 : fault.index - 1,
    ...(fault === null
      ? {}
      : { problem: problemOf(member, fault), advice: adviceFor(member, fault) }),
  };
}

/**
 * Encodes the readable data as a snapshot file. It includes entries that may never have been
 * committed: this is for recovery after losing the members that would know.
 */
async function* snapshotOf(member: StoredMember): AsyncGenerator<Uint8Array> {
  const { stored: { manifest }, identity: { clusterId }, machine, entries } = member;
  const { index = 0, term = 0 } = entries.at(-1) ?? manifest ?? {};
  const hash = createHash("sha256");
  const state = machine.snapshot({ isBackup: true });
  for (const part of encodeSnapshotFile({ clusterId, index, term, ...state })) {
    hash.update(part);
    yield part;
  }
  yield hash.digest();
}

/** Whether the cluster has other voters, from which this member could recover. */
function hasOthers({ machine }: StoredMember): boolean {
  return machine.members.list().filter(({ isLearner }) => !isLearner).length > 1;
}

function problemOf({ isSalvaged }: StoredMember, fault: LogFault): string {
  if (fault.isCorruption && isSalvaged) {
    return `the log is corrupted, but all entries through ${
      fault.index - 1
    } are intact: ${fault.reason}`;
  }
  return fault.isCorruption
    ? `the log is corrupted after entry ${fault.index - 1}: ${fault.reason}`
    : `this release cannot read entry ${fault.index}: ${fault.reason}`;
}

/** What to do about a fault. */
function adviceFor(member: StoredMember, fault: LogFault): string {
  const cut = `--cut-from ${fault.index}`;
  if (fault.isCorruption) {
    const salvage = "save the readable data with --snapshot FILE, and restore that file with " +
      `kvorum snapshot restore unless a backup has a revision above ${member.machine.store.revision}`;
    return hasOthers(member)
      ? "if the other members have a quorum, remove this member, move its data away and add it again; " +
        `if their data is lost too, ${salvage}`
      : salvage;
  }
  const newer = "start the release of Kvorum that wrote it, or a newer one";
  return hasOthers(member)
    ? `${newer}; or if no member can read it, stop them all and cut each of them, with ${cut}`
    : `${newer}; or discard the rest of the log with ${cut}`;
}

/** The precondition for a cut that may lose acknowledged entries. */
function conditionFor(member: StoredMember, cutFrom: number): string {
  return hasOthers(member)
    ? "The cluster relies on the entries that this member acknowledged. Pass --confirm only if all " +
      `members are stopped and cut from ${cutFrom}; otherwise remove this member, move its data ` +
      "away and add it again"
    : "These entries may have been acknowledged to clients. Pass --confirm to discard them";
}

/**
 * Describes the entries that a cut discards.
 * @throws {CommandError} if the cut is impossible
 */
function droppedBy(
  { stored, isSalvaged, entries, fault }: StoredMember,
  cutFrom: number,
): { readonly facts: { readonly [name: string]: Json }; readonly mayBeMissed: boolean } {
  if (isSalvaged) {
    throw new CommandError(
      "Nothing was changed: a cut would discard intact entries after the corruption. Save them with " +
        "--snapshot FILE, and restore that file",
    );
  }
  const first = (stored.manifest?.index ?? 0) + 1;
  const next = stored.log.shape.next;
  const isBehindCorruption = stored.corruption !== null;
  if (cutFrom < first || cutFrom > next || (cutFrom === next && !isBehindCorruption)) {
    throw new CommandError(
      first === next
        ? "There is nothing to cut: the snapshot covers all entries"
        : `--cut-from must be one of the entries ${first} to ${next - 1}: it is ${cutFrom}`,
    );
  }
  if (isBehindCorruption && fault !== null && cutFrom > fault.index) {
    throw new CommandError(`Entry ${fault.index} cannot be read: --cut-from must not be greater`);
  }
  const dropped = entries.filter(({ index }) => index >= cutFrom);
  const { kinds, ...summary } = summarize(dropped);
  return {
    facts: {
      droppedFrom: cutFrom,
      droppedThrough: isBehindCorruption ? "the end of the corrupted log" : next - 1,
      ...summary,
      kinds: Object.entries(kinds).map(([name, count]) => `${count} ${name}`),
    },
    mayBeMissed: isBehindCorruption || dropped.some(({ kind }) => kind !== EntryKind.Empty),
  };
}

/** `kvorum data`: inspects or repairs the data of a stopped member. */
export const DATA_COMMAND: Command = {
  name: "data",
  usage: "DIR",
  help: "Inspect or repair the data directory of a stopped member",
  description: "Without flags it changes nothing, and exits with 1 if part of the log is " +
    "unreadable. --cut-from first copies the data to a path ending in .before-cut-N.",
  examples: [
    ["Inspect a member", "kvorum data default.kvorum"],
    [
      "Save the readable data as a backup",
      "kvorum data default.kvorum --snapshot rescued.snapshot",
    ],
  ],
  flags: [
    textFlag("snapshot", "Save the readable data to this snapshot file."),
    numberFlag("cut-from", "Discard the log entries from this index on."),
    booleanFlag("confirm", "Allow --cut-from to discard entries that may have been acknowledged."),
  ],
  isOffline: true,
  run: data,
};
