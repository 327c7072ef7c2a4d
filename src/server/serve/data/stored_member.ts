import { operationOf } from "../../../core/state_machine/footprint.ts";
import { applyAll, loadSnapshot, type LogFault } from "../../../host/membership/stored_state.ts";
import { watchedMachine } from "../memory_limits.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import { type Command, CommandKind, decodeEntry } from "../../../proto/command.ts";
import { operationsOf } from "../../../proto/keys.ts";
import { type Entry, EntryKind } from "../../../core/raft/entry.ts";
import { whyUnreadable } from "../../../backend/member/validation/entry_check.ts";
import {
  type MemberIdentity,
  storedIdentity,
} from "../../../backend/member/membership/identity.ts";
import type { Medium } from "../../../storage/frame_log/medium.ts";
import { withoutRecoverySteps } from "../../../storage/frame_log/object_record.ts";
import type { ReplayedLog } from "../../../storage/frame_log/replay.ts";
import {
  readStoredLog,
  readStoredSegment,
  salvageLog,
  type StoredLog,
} from "../../../storage/frame_log/stored_log.ts";
import { CommandError } from "../../../base/command_error.ts";
import { type DataLocation, mediumAt } from "./data_directory.ts";

/** The state of a stopped member, read from its storage. */
export interface StoredMember {
  readonly stored: StoredLog;
  /** As much of the log as can be read. */
  readonly log: ReplayedLog;
  /** Whether `log` includes entries after a corruption, which `stored.log` lacks. */
  readonly isSalvaged: boolean;
  readonly identity: MemberIdentity;
  /** The state after applying every readable entry, committed or not. */
  readonly machine: Machine;
  /** The entries that the snapshot does not cover. */
  readonly entries: readonly Entry[];
  readonly fault: LogFault | null;
}

/** Locks and reads a stopped member's data, and keeps the lock while `use` runs. */
export async function withStoredMember<T>(
  location: DataLocation,
  purpose: "inspect" | "repair",
  use: (member: StoredMember, medium: Medium) => T | Promise<T>,
): Promise<T> {
  const medium = await mediumAt(location, purpose);
  try {
    await medium.lock();
    return await use(await readStoredMember(medium), medium);
  } finally {
    await medium.close();
  }
}

/**
 * Reads a member's data without changing it.
 * @param medium Must be locked.
 * @throws {CommandError} if it holds no member data or lacks a part of its snapshot.
 * @throws {StorageError} for corruption outside the journal, or a snapshot of a newer release.
 */
async function readStoredMember(medium: Medium): Promise<StoredMember> {
  const stored = await readStoredLog(medium);
  const identity = storedIdentity(stored.meta?.identity ?? null);
  if (identity === null) {
    throw new CommandError(`${medium.description} holds no member data`);
  }
  const machine = watchedMachine();
  await loadSnapshot(machine, stored.manifest, async (segment) => {
    const bytes = await readStoredSegment(medium, segment);
    if (bytes !== null) return bytes;
    throw new CommandError(
      `The snapshot in ${medium.description} lacks segment ${segment.id}, so its keys cannot be read. ` +
        "If this is a copy of a running member, stop that member and copy it again; otherwise use " +
        "another member or a backup",
    );
  });
  const salvaged = await salvageLog(medium, stored);
  const log = salvaged ?? stored.log;
  const snapshotIndex = stored.manifest?.index ?? 0;
  const entries = log.entries.filter(({ index }) => index > snapshotIndex);
  const { corruption } = stored;
  const fault = applyAll(machine, entries) ?? (corruption &&
    { index: log.shape.next, isCorruption: true, reason: withoutRecoverySteps(corruption) });
  return { stored, log, isSalvaged: salvaged !== null, identity, machine, entries, fault };
}

/** A summary of log entries that reveals no keys or values. */
export interface EntrySummary {
  readonly entries: number;
  readonly terms: readonly number[];
  /** The number of commands of each kind, and of entries without commands. */
  readonly kinds: Readonly<Record<string, number>>;
  /** The number of distinct keys written. */
  readonly keys: number;
}

const KIND_NAMES = new Map<number, string>(
  Object.entries(CommandKind).map(([name, kind]) => [
    kind,
    name.replace(/\B[A-Z]/g, (letter) => ` ${letter}`).toLowerCase(),
  ]),
);

/** Summarizes entries. Those that this release cannot decode count as unreadable. */
export function summarize(entries: readonly Entry[]): EntrySummary {
  const kinds: Record<string, number> = {};
  const keys = new Set<string>();
  const count = (name: string) => kinds[name] = (kinds[name] ?? 0) + 1;
  for (const entry of entries) {
    if (whyUnreadable(entry) !== null) count("unreadable");
    else if (entry.kind === EntryKind.Configuration) count("membership change");
    else if (entry.kind === EntryKind.Empty) count("empty");
    else {
      for (const command of decodeEntry(entry.data).commands) {
        count(KIND_NAMES.get(command.kind) ?? "unreadable");
        for (const key of keysOf(command)) keys.add(key.toHex());
      }
    }
  }
  const terms = [...new Set(entries.map(({ term }) => term))];
  return { entries: entries.length, terms, kinds, keys: keys.size };
}

/** The keys that a command may put. */
function keysOf(command: Command): readonly Uint8Array[] {
  try {
    const op = operationOf(command) ?? {};
    const operations = op.requestTxn ? operationsOf(op.requestTxn) : [op];
    return operations.flatMap(({ requestPut }) => requestPut ? [requestPut.key] : []);
  } catch {
    // The state machine rejects a malformed body, so it writes no key.
    return [];
  }
}
