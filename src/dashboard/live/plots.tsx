import type { VNode } from "preact";
import { formatBytes } from "../../base/format_bytes.ts";
import { Plot, type PlotProps, type PlotSeries } from "./plot.tsx";
import type { Latency, Sample } from "./sample.ts";
import { formatCount, formatMs } from "../ui/units.ts";

/** Reads one value off a sample. */
type Reading = (sample: Sample) => number | null;

/** The cluster's metrics over the last five minutes. */
export function Plots({ samples }: { readonly samples: readonly Sample[] }): VNode {
  // One sample has no time axis.
  if (samples.length < 2) return <p class="hint" role="status">Collecting metrics…</p>;
  const times = samples.map(({ atMs }) => atMs / 1_000);
  return (
    <section class="plots" aria-label="Metrics for the last five minutes">
      {plotsOf(samples).map((plot) => <Plot key={plot.title} times={times} {...plot} />)}
    </section>
  );
}

function plotsOf(samples: readonly Sample[]): Omit<PlotProps, "times">[] {
  const plot = (title: string, format: PlotProps["format"], readings: Record<string, Reading>) => {
    const lines = Object.entries(readings).map(([name, read]): PlotSeries => ({
      name,
      values: samples.map(read),
    }));
    return { title, format, lines };
  };
  const latency = (title: string, read: (sample: Sample) => Latency) => ({
    ...plot(title, formatMs, {
      p50: (sample) => read(sample).p50Ms,
      p99: (sample) => read(sample).p99Ms,
    }),
    // Latencies are unknown while there are no writes.
    spansGaps: true,
  });
  const members = [...samples.at(-1)!.lag.keys()];
  return [
    plot("Requests per second", formatCount, {
      puts: ({ putsPerS }) => putsPerS,
      reads: ({ readsPerS }) => readsPerS,
      deletes: ({ deletesPerS }) => deletesPerS,
      transactions: ({ txnsPerS }) => txnsPerS,
    }),
    latency("Write latency", ({ writes }) => writes),
    latency("Fsync latency", ({ syncs }) => syncs),
    plot(
      "Replication lag (entries)",
      formatCount,
      Object.fromEntries(members.map((name) => [name, ({ lag }) => lag.get(name) ?? null])),
    ),
    plot("Keys", formatCount, { "": ({ keys }) => keys }),
    plot("Store size", formatBytes, { "": ({ dbBytes }) => dbBytes }),
    plot("Watchers", formatCount, { "": ({ watches }) => watches }),
    plot("Leader changes", formatCount, { "": ({ leaderChanges }) => leaderChanges }),
  ];
}
