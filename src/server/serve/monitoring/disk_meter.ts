import { doublings, Histogram } from "../../../api/metrics/metric.ts";
import type { LogStore } from "../../../storage/log_store.ts";
import { SLOW_FSYNC_MS } from "./diagnose.ts";

/** From 1 ms to 8 s, as in etcd. */
const BOUNDS_SECONDS = doublings(0.001, 14);
/** A slow write counts as recent for this long. */
const RECENT_MS = 60_000;

/** Times log writes, for the metrics and the health model. */
export class DiskMeter {
  /** The log is also the storage backend, so both of etcd's histograms measure the same writes. */
  readonly histograms: readonly Histogram[] = [
    new Histogram(
      "etcd_disk_wal_fsync_duration_seconds",
      "Time to write and fsync a batch of log entries, in seconds.",
      BOUNDS_SECONDS,
    ),
    new Histogram(
      "etcd_disk_backend_commit_duration_seconds",
      "Time to commit a batch to storage, in seconds; equal to the log fsync time.",
      BOUNDS_SECONDS,
    ),
  ];
  /** The unfinished writes, oldest first. */
  readonly #pending = new Set<{ readonly startMs: number }>();
  #slow = { durationMs: 0, endMs: 0 };

  /** How long the oldest unfinished write has been pending, or 0. */
  get pendingMs(): number {
    const [oldest] = this.#pending;
    return oldest === undefined ? 0 : performance.now() - oldest.startMs;
  }

  /** The duration of the latest slow write, or 0 if there was none in the last minute. */
  get recentSlowMs(): number {
    return performance.now() - this.#slow.endMs < RECENT_MS ? this.#slow.durationMs : 0;
  }

  /** Runs and times one write. */
  async time(write: () => Promise<void>): Promise<void> {
    const pending = { startMs: performance.now() };
    this.#pending.add(pending);
    try {
      await write();
    } finally {
      this.#pending.delete(pending);
    }
    const endMs = performance.now();
    const durationMs = endMs - pending.startMs;
    for (const histogram of this.histograms) histogram.observe(durationMs / 1_000);
    if (durationMs >= SLOW_FSYNC_MS) this.#slow = { durationMs, endMs };
  }
}

/** A storage whose appends are timed. */
export function meteredLogStore(store: LogStore, meter: DiskMeter): LogStore {
  return {
    append: (batch) => meter.time(() => store.append(batch)),
    open: (incarnationMin) => store.open(incarnationMin),
    saveIdentity: (identity) => store.saveIdentity(identity),
    saveSnapshot: (...args) => store.saveSnapshot(...args),
    compact: (throughIndex) => store.compact(throughIndex),
    checkOwnership: () => store.checkOwnership(),
    defragment: async () => await store.defragment?.(),
    byteLength: () => store.byteLength(),
    close: () => store.close(),
  };
}
