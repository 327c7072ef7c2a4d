/**
 * A member's snapshots. `SnapshotKeeper` saves them and truncates the log. `SnapshotExchange`
 * transfers them: `SnapshotSource` is the leader's side and `SnapshotFetch` the follower's.
 */
import type { Clock } from "../../../base/clock.ts";
import { pacerOf } from "../../../base/pacer.ts";
import type { Entry } from "../../../core/raft/entry.ts";
import { entryBytes } from "../../../core/raft/entry.ts";
import type { MachineSnapshot } from "../../../core/state_machine/machine_snapshot.ts";
import type { Segment, SnapshotManifest, SnapshotMeta } from "../../../core/raft/snapshot.ts";
import type { LogStore } from "../../../storage/log_store.ts";

/**
 * A snapshot is due after this many bytes of entries, however few: entries are held in memory and
 * replayed at each start. It also limits the entries retained for slow followers.
 */
const LOG_BYTES_MAX = 16 * 1_048_576;
/**
 * A lower threshold that applies once the last snapshot is `AGED_MS` old. It does not always apply,
 * because each snapshot rewrites its header and up to 1 MiB of the previous one.
 */
const AGED_BYTES_MAX = 4 * 1_048_576;
const AGED_MS = 5_000;
/**
 * Maximum bytes of entries retained for a follower that is fetching a snapshot, so that a slow one
 * cannot exhaust the leader's memory. A follower that falls further behind fetches another
 * snapshot, most of which it already has.
 */
const FETCHED_LOG_BYTES_MAX = 256 * 1_048_576;
/**
 * While a save is in progress, the log may grow by `LOG_BYTES_MAX` plus this share of the bytes
 * saved so far. Each save is then shorter than the last, and a long one slows writers without
 * stopping them.
 */
const GROWTH_PER_SAVED_BYTE = 0.25;
/** Writes up to this size, such as lease renewals, are never slowed on their own. */
const UNTHROTTLED_BYTES_MAX = 65_536;

/** What the keeper needs from the member's loop. */
interface KeeperListener {
  /** The index just before the newest entries up to `through` that fit in `bytesMax`, or 0. */
  indexBefore(through: number, bytesMax: number): number;
  /** The lowest index of a snapshot that a follower is fetching. */
  neededFrom(): number;
  /** The snapshot at `index` is durable, and entries up to `compactThrough` may be dropped. */
  onSaved(index: number, compactThrough: number, byteLength: number): void;
  onFailed(error: unknown): void;
}

/**
 * Bounds the log. It saves a snapshot after a number of entries or bytes, then drops the entries
 * that the snapshot covers, except for a tail that slow followers may need.
 */
export class SnapshotKeeper {
  readonly #storage: LogStore;
  readonly #clock: Clock;
  readonly #entriesMax: number;
  readonly #catchUpEntries: number;
  readonly #listener: KeeperListener;
  #lastIndex: number;
  #savedMs: number;
  #bytesSince = 0;
  #requestedIndex = 0;
  /** The bytes of new segments that the save in progress has reached. */
  #savedBytes = 0;
  /** The segments of the last save, which the next one does not write again. */
  #storedIds: ReadonlySet<string> = new Set();
  #saving: Promise<void> | null = null;

  /** @param lastIndex The index of the stored snapshot, or 0. */
  constructor(
    storage: LogStore,
    clock: Clock,
    lastIndex: number,
    limits: { snapshotEntries: number; snapshotCatchUpEntries: number },
    listener: KeeperListener,
  ) {
    this.#storage = storage;
    this.#clock = clock;
    this.#lastIndex = lastIndex;
    this.#savedMs = clock.nowMs();
    this.#entriesMax = limits.snapshotEntries;
    this.#catchUpEntries = limits.snapshotCatchUpEntries;
    this.#listener = listener;
  }

  /** Counts an applied entry. */
  onApplied(entry: Entry): void {
    this.#bytesSince += entryBytes(entry);
  }

  /** Makes a snapshot at `index` or later due. Returns whether the storage holds one already. */
  request(index: number): boolean {
    this.#requestedIndex = Math.max(this.#requestedIndex, index);
    return this.#lastIndex >= index;
  }

  /** Whether a snapshot should be saved now. */
  isDue(appliedIndex: number): boolean {
    if (this.#saving !== null) return false;
    if (this.#lastIndex < this.#requestedIndex) return true;
    const isAged = this.#clock.nowMs() - this.#savedMs >= AGED_MS;
    return appliedIndex - this.#lastIndex >= this.#entriesMax ||
      this.#bytesSince >= (isAged ? AGED_BYTES_MAX : LOG_BYTES_MAX);
  }

  /**
   * Whether a write of this size should wait for the save in progress. Without this backpressure,
   * writers that outpace the snapshots make the log grow without bound, in memory and on disk.
   */
  shouldThrottle(writeBytes: number): boolean {
    return this.#saving !== null && writeBytes > UNTHROTTLED_BYTES_MAX &&
      this.#bytesSince > LOG_BYTES_MAX + GROWTH_PER_SAVED_BYTE * this.#savedBytes;
  }

  /** Starts saving a snapshot in the background. The state machine must be at `meta.index`. */
  save(meta: SnapshotMeta, { header, segments }: MachineSnapshot): void {
    const manifest = manifestOf(meta, header, segments);
    const wantedThrough = Math.max(
      meta.index - this.#catchUpEntries,
      this.#listener.indexBefore(meta.index, LOG_BYTES_MAX),
    );
    const dueThrough = this.#listener.indexBefore(meta.index, FETCHED_LOG_BYTES_MAX);
    this.#bytesSince = 0;
    this.#savedBytes = 0;
    this.#savedMs = this.#clock.nowMs();
    this.#saving = this.#run(manifest, segments, wantedThrough, dueThrough);
  }

  /** Records that the leader's snapshot at `index` was installed. */
  onInstalled(index: number): void {
    this.#lastIndex = index;
    this.#bytesSince = 0;
  }

  /** Resolves when no save is in progress. */
  async idle(): Promise<void> {
    await this.#saving;
  }

  *#counted(segments: readonly Segment[]): Generator<Segment> {
    for (const segment of segments) {
      yield segment;
      if (!this.#storedIds.has(segment.id)) this.#savedBytes += segment.byteLength;
    }
  }

  async #run(
    manifest: SnapshotManifest,
    segments: readonly Segment[],
    wantedThrough: number,
    dueThrough: number,
  ): Promise<void> {
    try {
      await this.#storage.saveSnapshot(manifest, inSteps(this.#counted(segments), this.#clock));
      this.#storedIds = new Set(segments.map(({ id }) => id));
      const neededFrom = Math.max(dueThrough, this.#listener.neededFrom());
      const compactThrough = Math.min(wantedThrough, neededFrom);
      if (compactThrough > 0) await this.#storage.compact(compactThrough);
      this.#saving = null;
      this.#lastIndex = Math.max(this.#lastIndex, manifest.index);
      this.#listener.onSaved(manifest.index, compactThrough, byteLengthOf(segments));
    } catch (error) {
      this.#saving = null;
      this.#listener.onFailed(error);
    }
  }
}

/**
 * Yields the segments, pausing for the event loop in between. Otherwise a storage without real I/O
 * would save a large store in one blocking step.
 */
export async function* inSteps(
  segments: Iterable<Segment>,
  clock: Clock,
): AsyncGenerator<Segment> {
  const pace = pacerOf(clock);
  for (const segment of segments) {
    const resting = pace();
    if (resting !== null) await resting;
    yield segment;
  }
}

/** Builds a snapshot's manifest. */
export function manifestOf(
  meta: SnapshotMeta,
  header: Uint8Array,
  segments: readonly Segment[],
): SnapshotManifest {
  return {
    index: meta.index,
    term: meta.term,
    configuration: meta.configuration,
    header,
    segments: segments.map(({ id, byteLength }) => ({ id, byteLength })),
  };
}

function byteLengthOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, segment) => sum + segment.byteLength, 0);
}
