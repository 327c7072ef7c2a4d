import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import UPlot from "uplot";
import { Palette } from "../picture/palette.ts";

/** The colours of a plot's lines, in order. */
const COLORS = ["--series-0", "--series-1", "--series-2", "--series-3", "--series-4"];
/**
 * Every second line is dashed, so that lines also differ without colour and show through each
 * other.
 */
const DASH_PX = [6, 4];

/** One line of a plot. */
export interface PlotSeries {
  /** Empty for the only line of a plot. */
  readonly name: string;
  /** One per time; null if unknown. */
  readonly values: readonly (number | null)[];
}

/** The data of a {@linkcode Plot}. */
export interface PlotProps {
  readonly title: string;
  /** Seconds since 1970, ascending. */
  readonly times: readonly number[];
  readonly lines: readonly PlotSeries[];
  /** Whether a line continues across unknown values. */
  readonly spansGaps?: boolean;
  /** Writes a value with its unit. */
  readonly format: (value: number) => string;
}

const HEIGHT_PX = 120;
const AXIS_PX = 56;
/** The redraw interval for users who prefer reduced motion. */
const REDUCED_MOTION_MS = 10_000;

/** Lines over time. The legend has their latest values, or those under the pointer. */
export function Plot(props: PlotProps): VNode {
  const { title, times, lines, format } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const drawnMs = useRef(-Infinity);
  /** The index of the sample under the pointer. */
  const [cursor, setCursor] = useState<number | null>(null);
  const names = lines.map(({ name }) => name).join();

  useEffect(() => {
    const element = holder.current!;
    plot.current = new UPlot(
      {
        ...optionsOf(element.clientWidth, props, new Palette(element)),
        hooks: { setCursor: [({ cursor }) => setCursor(cursor.idx ?? null)] },
      },
      undefined,
      element,
    );
    drawnMs.current = -Infinity;
    const observer = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT_PX })
    );
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.current?.destroy();
    };
  }, [names]);

  useEffect(() => {
    const isReduced = matchMedia("(prefers-reduced-motion: reduce)").matches;
    const nowMs = performance.now();
    if (isReduced && nowMs - drawnMs.current < REDUCED_MOTION_MS) return;
    drawnMs.current = nowMs;
    plot.current?.setData([[...times], ...lines.map(({ values }) => [...values])]);
  }, [times, names]);

  return (
    <figure class="plot">
      <figcaption>
        <strong>{title}</strong>
        {cursor !== null && <small>{clock(times[cursor] ?? 0)}</small>}
        <ul class="plot-legend">
          {lines.map(({ name, values }, i) => (
            <li key={name}>
              <i
                style={{ borderTop: `3px ${i % 2 === 0 ? "solid" : "dashed"} var(${colorOf(i)})` }}
              />
              {`${name} ${formatAt(values, cursor ?? -1, format)}`.trim()}
            </li>
          ))}
        </ul>
      </figcaption>
      <div ref={holder} aria-hidden="true" />
    </figure>
  );
}

function formatAt(
  values: PlotSeries["values"],
  index: number,
  format: PlotProps["format"],
): string {
  const value = values.at(index) ?? null;
  return value === null ? "–" : format(value);
}

function colorOf(line: number): string {
  return COLORS[line % COLORS.length];
}

/** Colours are resolved at each draw, so that they follow the colour scheme. */
function optionsOf(
  width: number,
  { lines, format, spansGaps = false }: PlotProps,
  palette: Palette,
): UPlot.Options {
  const color = (name: string) => () => palette.get(name);
  const axis = {
    stroke: color("--muted"),
    grid: { stroke: color("--line"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui",
  };
  return {
    width,
    height: HEIGHT_PX,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: false } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(max * 1.1, 1)] } },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: 24,
        space: 80,
        values: (_plot, splits) => splits.map(clock),
      },
      { ...axis, size: AXIS_PX, values: (_plot, splits) => splits.map(format) },
    ],
    series: [
      {},
      ...lines.map(({ name }, i) => ({
        label: name,
        stroke: color(colorOf(i)),
        dash: i % 2 === 0 ? [] : DASH_PX,
        width: 2,
        points: { show: false },
        spanGaps: spansGaps,
      })),
    ],
  };
}

/** Formats Unix time in seconds as the local time of day. */
function clock(seconds: number): string {
  return new Date(1_000 * seconds).toTimeString().slice(0, 8);
}
