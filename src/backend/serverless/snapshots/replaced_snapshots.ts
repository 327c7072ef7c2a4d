/**
 * How long replaced snapshots stay in the database, with the log after them. An instance that is
 * loading one needs both until it has caught up, and a larger store takes longer.
 *
 * No instance lives long enough to keep a schedule. The writer of each snapshot therefore leaves a
 * _note_ about the one that it replaces. The note's name holds all of its content, so one listing
 * reads them all.
 */
import type { SnapshotPointer } from "../database.ts";

/** A replaced snapshot stays this long, plus the time to load the store at `SLOW_BYTES_PER_MS`. */
const KEPT_MS_BASE = 30_000;
const SLOW_BYTES_PER_MS = 1_000;
/**
 * Replaced data takes at most this many times the store's size. One compaction can replace all
 * segments.
 */
const KEPT_STORES_MAX = 2;
/**
 * In a local file, replaced snapshots may take this fraction of the store's size. The limit is low
 * because instances load a local snapshot quickly, and the file never shrinks after a cleanup.
 */
const LOCAL_KEPT_STORES_MAX = 1 / 4;
/** The replaced manifest's name, then `atMs` and `byteLength`. */
const NOTE = /^(\d+\/manifest-[0-9a-f]{1,16})-replaced-(\d+)-(\d+)$/;

/** The replacement of a snapshot by its successor. */
export interface Replacement {
  /** The manifest of the replaced snapshot. */
  readonly manifest: string;
  /** The lease clock of the successor. */
  readonly atMs: number;
  /** The size of the objects that the successor dropped, and of the log between the two. */
  readonly byteLength: number;
}

/** The most bytes of old snapshots and log entries to keep. `storeBytes` includes the history. */
export function keptBytesMaxOf(storeBytes: number, isLocal: boolean): number {
  return storeBytes * (isLocal ? LOCAL_KEPT_STORES_MAX : KEPT_STORES_MAX);
}

/**
 * The name of the note about a replacement, or null if it is too large to outlive the next
 * snapshot.
 */
export function noteOf(
  { manifest, atMs, byteLength }: Replacement,
  keptBytesMax: number,
): string | null {
  if (byteLength >= keptBytesMax) return null;
  return `${manifest}-replaced-${Math.floor(atMs)}-${byteLength}`;
}

/** Whether an object is a note. */
export function isNote(name: string): boolean {
  return NOTE.test(name);
}

/**
 * The oldest snapshot to keep. The one that `latest` replaces always stays. A missing note ends the
 * search, because a writer that leaves none also deletes the earlier snapshots.
 */
export function oldestKept(
  latest: Replacement,
  objects: Iterable<string>,
  storeBytes: number,
  keptBytesMax: number,
): Pick<SnapshotPointer, "generation" | "manifest"> {
  const byGeneration = new Map<number, Replacement>();
  for (const name of objects) {
    const [, manifest, atMs, byteLength] = NOTE.exec(name) ?? [];
    if (manifest === undefined) continue;
    byGeneration.set(parseInt(name), {
      manifest,
      atMs: Number(atMs),
      byteLength: Number(byteLength),
    });
  }
  const sinceMs = latest.atMs - KEPT_MS_BASE - storeBytes / SLOW_BYTES_PER_MS;
  let freeBytes = keptBytesMax - latest.byteLength;
  let { manifest } = latest;
  for (let generation = parseInt(manifest);; generation--) {
    const earlier = byGeneration.get(generation - 1);
    if (earlier === undefined || earlier.atMs < sinceMs || earlier.byteLength > freeBytes) {
      return { generation, manifest };
    }
    freeBytes -= earlier.byteLength;
    manifest = earlier.manifest;
  }
}
