/**
 * The first revision of a cluster whose members were restored together. Their clocks differ, so
 * they cannot skip revisions when they are restored. Each proposes a revision when it starts, and
 * the first proposal in the log wins.
 */
import type { ByteReader } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { RESUME_LEVEL } from "../../base/level.ts";
import { BUMP_REVISION_MAX } from "../mvcc/skipped_revisions.ts";
import type { MvccStore } from "../mvcc/store.ts";
import type { SnapshotPart } from "./machine_snapshot.ts";

/** Leaves safe integers for later writes, whatever a faulty member proposes. */
const RESUMED_REVISION_MAX = 1.5 * BUMP_REVISION_MAX;

/** Records whether a restored store has yet to skip the old cluster's revisions. */
export class Resumption implements SnapshotPart {
  /** Whether a `Resume` command must precede every request. */
  isPending = false;

  /** Applies a `Resume` command. Only the first one skips revisions. */
  resume(store: MvccStore, revision: number): void {
    const count = Math.min(revision, RESUMED_REVISION_MAX) - store.revision;
    if (this.isPending && count > 0) store.skipRevisions(count);
    this.isPending = false;
  }

  /** A backup omits the flag, because its own restore decides how to skip. */
  snapshot(writer: ByteWriter, level: number, isBackup: boolean): void {
    if (level >= RESUME_LEVEL) writer.byte(this.isPending && !isBackup ? 1 : 0);
  }

  /** Reads what {@linkcode Resumption.snapshot} wrote. */
  restore(reader: ByteReader, level: number): void {
    this.isPending = level >= RESUME_LEVEL && reader.byte() === 1;
  }
}
