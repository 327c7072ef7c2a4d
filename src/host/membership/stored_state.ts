/** Rebuilds a stopped member's state from its snapshot and log, without Raft. */
import { whyUnreadable } from "../../backend/member/validation/entry_check.ts";
import { messageOf } from "../../base/error_message.ts";
import { decodeConfigurationChange } from "../../core/raft/configuration_change.ts";
import { type Entry, EntryKind } from "../../core/raft/entry.ts";
import type { SegmentRef, SnapshotManifest } from "../../core/raft/snapshot.ts";
import type { Machine } from "../../core/state_machine/machine.ts";
import { decodeMembershipChanges } from "../../core/state_machine/membership_change.ts";
import { StorageVersionError } from "../../storage/errors.ts";

/** Why a log cannot be read to its end. */
export interface LogFault {
  /** The first entry that cannot be read. */
  readonly index: number;
  /** True for corruption; false for an intact entry that this release does not support. */
  readonly isCorruption: boolean;
  readonly reason: string;
}

/** Restores an empty state machine from a stored snapshot. */
export async function loadSnapshot(
  machine: Machine,
  manifest: SnapshotManifest | null,
  readSegment: (segment: SegmentRef) => Promise<Uint8Array>,
): Promise<void> {
  if (manifest === null) return;
  const segments = [];
  for (const segment of manifest.segments) segments.push({ bytes: await readSegment(segment) });
  try {
    machine.restore(manifest.header, segments);
  } catch (error) {
    throw new StorageVersionError(`This release cannot read the snapshot: ${messageOf(error)}`);
  }
}

/** Applies entries in order, and returns the fault that stopped it, if any. */
export function applyAll(machine: Machine, entries: readonly Entry[]): LogFault | null {
  for (const entry of entries) {
    const reason = whyUnreadable(entry) ?? apply(machine, entry);
    if (reason !== null) return { index: entry.index, isCorruption: false, reason };
  }
  return null;
}

/** Applies an entry. Returns why that failed, or null. */
function apply(machine: Machine, { kind, data }: Entry): string | null {
  try {
    if (kind === EntryKind.Command) machine.apply(data);
    else if (kind === EntryKind.Configuration) {
      const { context } = decodeConfigurationChange(data);
      const changes = context.length === 0 ? [] : decodeMembershipChanges(context);
      for (const change of changes) machine.applyMembershipChange(change);
    }
    return null;
  } catch (error) {
    return messageOf(error);
  }
}
