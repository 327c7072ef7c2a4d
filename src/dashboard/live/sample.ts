import type { Buckets, MemberMetrics } from "./metrics_text.ts";

/** The median and the 99th percentile of some durations; null if none was measured. */
export interface Latency {
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** The cluster's metrics at one time. Null means unknown. */
export interface Sample {
  /** Milliseconds since 1970. */
  readonly atMs: number;
  readonly readsPerS: number | null;
  readonly putsPerS: number | null;
  readonly deletesPerS: number | null;
  readonly txnsPerS: number | null;
  /** The latency of writes, as the members measure it. */
  readonly writes: Latency;
  /** The latency of fsync on the members' disks. */
  readonly syncs: Latency;
  readonly keys: number | null;
  readonly dbBytes: number | null;
  readonly watches: number | null;
  /** How often the leader changed since the page was opened. */
  readonly leaderChanges: number;
  /** How many entries each member has yet to apply, by its name. */
  readonly lag: ReadonlyMap<string, number>;
}

/** A member's latest scrape, and the one before. */
export interface ScrapePair {
  readonly metrics: MemberMetrics;
  readonly atMs: number;
  readonly before: { readonly metrics: MemberMetrics; readonly atMs: number };
}

/** The part of a sample that comes from the members' metrics. */
export type Measured = Omit<Sample, "atMs" | "lag" | "leaderChanges">;

/**
 * Combines the members' metrics. Every member applies every write, so sizes take the maximum, and
 * writes come from the member that was furthest ahead: one that catches up also applies old writes.
 * Reads, watches and latencies are per member, and are added up.
 */
export function measure(scrapes: readonly ScrapePair[]): Measured {
  const rates = (name: string, of = scrapes) =>
    of.map((one) => rateOf(one, name)).filter((rate) => rate !== null);
  const startOf = ({ before }: ScrapePair) =>
    before.metrics.value("etcd_debugging_mvcc_current_revision");
  const newest = max(scrapes.map(startOf));
  const ahead = scrapes.filter((one) => startOf(one) === newest);
  const values = (name: string) => scrapes.map(({ metrics }) => metrics.value(name));
  return {
    readsPerS: sum(rates("etcd_mvcc_range_total")),
    putsPerS: max(rates("etcd_mvcc_put_total", ahead)),
    deletesPerS: max(rates("etcd_mvcc_delete_total", ahead)),
    txnsPerS: max(rates("etcd_mvcc_txn_total", ahead)),
    writes: latencyOf(scrapes, "kvorum_write_duration_seconds"),
    syncs: latencyOf(scrapes, "etcd_disk_wal_fsync_duration_seconds"),
    keys: max(values("etcd_debugging_mvcc_keys_total")),
    dbBytes: max(values("etcd_mvcc_db_total_size_in_bytes")),
    watches: sum(values("etcd_debugging_mvcc_watcher_total")),
  };
}

/** A counter's increase per second, or null if a restart has reset it. */
function rateOf({ metrics, atMs, before }: ScrapePair, name: string): number | null {
  const growth = metrics.value(name) - before.metrics.value(name);
  return growth < 0 || atMs <= before.atMs ? null : 1_000 * growth / (atMs - before.atMs);
}

function latencyOf(scrapes: readonly ScrapePair[], name: string): Latency {
  const fresh = joined(
    scrapes.map(({ metrics, before }) =>
      added(before.metrics.buckets(name), metrics.buckets(name)) ?? []
    ),
  );
  const ms = (share: number) => {
    const seconds = quantile(fresh, share);
    return seconds === null ? null : 1_000 * seconds;
  };
  return { p50Ms: ms(0.5), p99Ms: ms(0.99) };
}

function sum(values: readonly number[]): number | null {
  return values.length === 0 ? null : values.reduce((a, b) => a + b);
}

function max(values: readonly number[]): number | null {
  return values.length === 0 ? null : Math.max(...values);
}

/** The increase of each bucket between two scrapes, or null if a restart has reset them. */
export function added(before: Buckets, after: Buckets): Buckets | null {
  const grown = after.map(({ bound, count }, i) => ({
    bound,
    count: count - (before[i]?.count ?? 0),
  }));
  return grown.some(({ count }) => count < 0) ? null : grown;
}

/** Adds up the buckets of several members, which all have the same bounds. */
export function joined(all: readonly Buckets[]): Buckets {
  const longest = all.find((buckets) => buckets.length > 0) ?? [];
  return longest.map(({ bound }, i) => ({
    bound,
    count: all.reduce((sum, buckets) => sum + (buckets[i]?.count ?? 0), 0),
  }));
}

/**
 * Estimates a quantile by linear interpolation within a bucket, as Prometheus does. Returns null
 * for an empty histogram.
 */
export function quantile(buckets: Buckets, share: number): number | null {
  const total = buckets.at(-1)?.count ?? 0;
  if (total === 0) return null;
  const rank = share * total;
  const at = buckets.findIndex(({ count }) => count >= rank);
  const below = buckets[at - 1] ?? { bound: 0, count: 0 };
  const { bound, count } = buckets[at];
  // The last bucket has no upper bound to interpolate to.
  if (bound === Infinity) return below.bound;
  return below.bound + (bound - below.bound) * (rank - below.count) / (count - below.count);
}
