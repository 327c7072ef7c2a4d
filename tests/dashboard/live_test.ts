import { assertAlmostEquals, assertEquals } from "@std/assert";
import { formatBytes } from "../../src/base/format_bytes.ts";
import { MemberMetrics } from "../../src/dashboard/live/metrics_text.ts";
import { shortNames } from "../../src/dashboard/live/member_view.ts";
import { added, joined, measure, quantile } from "../../src/dashboard/live/sample.ts";
import { formatCount, formatMs } from "../../src/dashboard/ui/units.ts";
import { Counter, gauge, Histogram, Metrics } from "../../src/api/metrics/metric.ts";

/** The metrics of a member with `puts` puts and the given fsync durations. */
function metricsOf(puts: number, syncSeconds: readonly number[] = []): MemberMetrics {
  const metrics = new Metrics();
  const calls = new Counter("etcd_mvcc_put_total", "Puts.");
  calls.cell({ kind: 'a "b" {c}' }).value = puts - 1;
  calls.cell({ kind: "d" }).value = 1;
  const syncs = new Histogram("etcd_disk_wal_fsync_duration_seconds", "Syncs.", [0.01, 0.02, 0.04]);
  for (const seconds of syncSeconds) syncs.observe(seconds);
  metrics.add(calls, syncs, gauge("quota", "A limit.", () => Infinity));
  return new MemberMetrics(metrics.text());
}

Deno.test("MemberMetrics reads what a server writes", () => {
  const metrics = metricsOf(7, [0.005, 0.015, 0.1]);
  assertEquals(metrics.value("etcd_mvcc_put_total"), 7, "samples that differ by labels are one");
  assertEquals([metrics.value("quota"), metrics.value("unknown")], [Infinity, 0]);
  assertEquals(metrics.buckets("etcd_disk_wal_fsync_duration_seconds"), [
    { bound: 0.01, count: 1 },
    { bound: 0.02, count: 2 },
    { bound: 0.04, count: 2 },
    { bound: Infinity, count: 3 },
  ]);
});

Deno.test("quantile() spreads values evenly within a bucket", () => {
  const buckets = [
    { bound: 1, count: 10 },
    { bound: 2, count: 30 },
    { bound: Infinity, count: 40 },
  ];
  assertEquals([0.25, 0.5, 0.75, 0.99].map((share) => quantile(buckets, share)), [1, 1.5, 2, 2]);
  assertEquals(quantile([], 0.5), null);
  assertEquals(quantile([{ bound: 1, count: 0 }, { bound: Infinity, count: 0 }], 0.5), null);
});

Deno.test("added() subtracts scrapes and joined() adds up members", () => {
  const before = [{ bound: 1, count: 1 }, { bound: Infinity, count: 2 }];
  const after = [{ bound: 1, count: 4 }, { bound: Infinity, count: 6 }];
  assertEquals(added(before, after)?.map(({ count }) => count), [3, 4]);
  assertEquals(added(after, before), null, "the member was started again");
  assertEquals(joined([[], before, after]).map(({ count }) => count), [5, 8]);
});

Deno.test("measure() reports rates, and ignores a member that restarted", () => {
  const reports = (before: MemberMetrics, metrics: MemberMetrics) => {
    return { metrics, atMs: 3_000, before: { metrics: before, atMs: 1_000 } };
  };
  const one = reports(metricsOf(100, [1]), metricsOf(300, [1, 0.005, 0.005]));
  const restarted = reports(metricsOf(900, [1, 1]), metricsOf(10));
  const { putsPerS, syncs, writes } = measure([one, restarted]);
  assertEquals(putsPerS, 100);
  assertAlmostEquals(syncs.p50Ms ?? 0, 5);
  assertEquals(writes, { p50Ms: null, p99Ms: null });
  assertEquals(measure([restarted]).putsPerS, null);
});

Deno.test("measure() does not count a member's catching up as traffic", () => {
  const at = (count: number) =>
    new MemberMetrics(
      `etcd_mvcc_put_total ${count}\netcd_debugging_mvcc_current_revision ${count}\n`,
    );
  const grown = (from: number, to: number) => {
    return { metrics: at(to), atMs: 1_000, before: { metrics: at(from), atMs: 0 } };
  };
  assertEquals(measure([grown(100, 905), grown(900, 905)]).putsPerS, 5);
});

Deno.test("shortNames() gives every member a unique name", () => {
  const names = shortNames([
    { id: 1n, name: "n1" },
    { id: 0xabcdefn, name: "" },
    { id: 3n, name: "coordination-1" },
    { id: 4n, name: "coordination-2" },
    { id: 5n, name: "n1" },
  ]);
  assertEquals([...names.values()], ["n1", "abcd", "…ion-1", "…ion-2", "n1 2"]);
});

Deno.test("formatCount() gives a rate at most one decimal", () => {
  const rates = [0.974, 0.33, 12.34, 1_234];
  assertEquals(rates.map(formatCount), ["1", "0.3", "12.3", "1.23K"]);
});

Deno.test("formatMs() and formatBytes() choose a unit", () => {
  assertEquals([0.25, 4, 1_500].map(formatMs), ["0.25 ms", "4 ms", "1.5 s"]);
  assertEquals([12, 1_234, 5e6, 2e9].map(formatBytes), ["12 B", "1.2 kB", "5.0 MB", "2.0 GB"]);
});
