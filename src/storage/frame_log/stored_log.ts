import type { SegmentRef, SnapshotManifest } from "../../core/raft/snapshot.ts";
import type { StorageCorruptedError } from "../errors.ts";
import { replayAcrossGap, replayWithoutOlder } from "./log_gap.ts";
import type { FrameLogContents, Medium, Watermark } from "./medium.ts";
import {
  corruptionError,
  decodeManifest,
  decodeMeta,
  decodeSegment,
  MANIFEST,
  META,
  type Meta,
  mismatchError,
  segmentName,
} from "./object_record.ts";
import { replay, type ReplayedLog } from "./replay.ts";

/** The log, snapshot manifest and metadata in a medium. */
export interface StoredLog extends Pick<FrameLogContents, "frames" | "notes"> {
  /** Why the frame log could not be read to its acknowledged end, or null. */
  readonly corruption: StorageCorruptedError | null;
  /** Null if it is missing or unreadable. */
  readonly watermark: Watermark | null;
  /** Null for a storage that was never used. */
  readonly meta: Meta | null;
  /** The newest snapshot, if there is one. */
  readonly manifest: SnapshotManifest | null;
  /** The result of replaying `frames`. */
  readonly log: ReplayedLog;
}

/**
 * Reads a locked medium without changing it. The frame log is read up to its first corruption.
 * @throws {StorageCorruptedError} for corruption outside the frame log
 */
export async function readStoredLog(medium: Medium): Promise<StoredLog> {
  const place = medium.description;
  // Safety: first, because a previous owner may still be advancing both the log and the watermark.
  const storedMark = await medium.watermark?.read() ?? null;
  const watermark = storedMark === "unreadable" ? null : storedMark;
  const metaBytes = await medium.readObject(META);
  const meta = metaBytes === null ? null : decodeMeta(metaBytes, place);
  const manifestBytes = await medium.readObject(MANIFEST);
  const manifest = manifestBytes === null ? null : decodeManifest(manifestBytes, place);
  const contents = await medium.readLog((older, newer) =>
    replayWithoutOlder(older, newer, { snapshot: manifest, watermark }) !== null
  );
  const { frames, lastFile = place } = contents;
  let corruption = contents.corruption ?? null;
  if (meta === null && (manifest !== null || frames.length > 0 || storedMark !== null)) {
    throw corruption ?? corruptionError(`${place}: "${META}" is missing`);
  }
  const notes = [...contents.notes];
  if (storedMark === "unreadable") {
    notes.push(`Ignored the corrupted watermark ${medium.watermark?.description}`);
  } else if (watermark !== null) {
    const found = {
      incarnation: meta?.incarnation ?? 0,
      sequence: frames.at(-1)?.sequence ?? 0,
      snapshotIndex: manifest?.index ?? 0,
    };
    corruption ??= findLoss(watermark, found, place, lastFile);
  }
  try {
    const log = replay(frames, manifest, place);
    return { frames, notes, corruption, watermark, meta, manifest, log };
  } catch (error) {
    throw corruption ?? error;
  }
}

/**
 * Reads past a corruption that destroyed no entry that the log still needs, such as one that the
 * snapshot covers.
 *
 * @returns The log including the entries after the corruption, or null if those cannot be used.
 */
export async function salvageLog(
  medium: Medium,
  { corruption, frames, manifest, watermark }: StoredLog,
): Promise<ReplayedLog | null> {
  if (corruption === null || medium.readLastIntactFrames === undefined) return null;
  const newer = await medium.readLastIntactFrames();
  return replayAcrossGap(frames, newer, { snapshot: manifest, watermark });
}

/** Returns the error for a log that is older than its watermark. */
function findLoss(
  acknowledged: Watermark,
  found: Watermark,
  place: string,
  lastFile: string,
): StorageCorruptedError | null {
  if (found.sequence < acknowledged.sequence) {
    return mismatchError(
      `${lastFile}: the log ends at record ${found.sequence}, but record ` +
        `${acknowledged.sequence} was acknowledged`,
    );
  }
  if (found.snapshotIndex < acknowledged.snapshotIndex) {
    return mismatchError(
      `${place}: the "${MANIFEST}" of the snapshot at index ${acknowledged.snapshotIndex} is missing`,
    );
  }
  return found.incarnation < acknowledged.incarnation
    ? mismatchError(`${place}: "${META}" is older than the last start`)
    : null;
}

/**
 * Reads a segment of a snapshot, or null if it is not there.
 * @throws {StorageCorruptedError}
 */
export async function readStoredSegment(
  medium: Medium,
  { id, byteLength }: SegmentRef,
): Promise<Uint8Array | null> {
  const name = segmentName(id);
  const bytes = await medium.readObject(name);
  if (bytes === null) return null;
  const payload = decodeSegment(name, bytes, medium.description, medium.crc32);
  if (payload.length === byteLength) return payload;
  throw corruptionError(
    `${medium.description}: "${name}" has ${payload.length} bytes, not ${byteLength}`,
  );
}
