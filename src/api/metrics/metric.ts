/**
 * Prometheus metrics: the `Counter`, gauge and `Histogram` types, and the `Metrics` registry that
 * renders them. The other files of this folder define the server's metrics.
 */
import { getOrInsert } from "../../base/maps.ts";

/** The labels of one sample. */
export type Labels = Readonly<Record<string, string>>;

/** A metric family. */
export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  /** The current samples, one line each: name, labels and value. */
  lines(): Iterable<string>;
}

/** One counter value, which its owner increments. */
export interface Cell {
  value: number;
}

/** A counter with one value per set of labels. */
export class Counter implements Metric {
  readonly type = "counter";
  readonly name: string;
  readonly help: string;
  readonly #cells = new Map<string, Cell>();

  constructor(name: string, help: string) {
    this.name = name;
    this.help = help;
  }

  /**
   * The value for a set of labels. Hot paths should keep the cell.
   *
   * Safety: cells are never removed, so labels must come from a small set, never directly from a
   * client.
   */
  cell(labels: Labels = {}): Cell {
    const key = labelText(labels);
    return getOrInsert(this.#cells, key, () => ({ value: 0 }));
  }

  *lines(): Iterable<string> {
    for (const [labels, { value }] of this.#cells) yield `${this.name}${labels} ${value}`;
  }
}

/** A gauge whose value is read at each scrape. */
export function gauge(name: string, help: string, read: () => number): Metric {
  return { name, help, type: "gauge", lines: () => [sample(name, {}, read())] };
}

/** Like {@linkcode gauge}, for a value that never decreases while the server runs. */
export function counterOf(name: string, help: string, read: () => number): Metric {
  return { ...gauge(name, help, read), type: "counter" };
}

/** A gauge with several labelled values, read at each scrape. */
export function gauges(
  name: string,
  help: string,
  read: () => Iterable<readonly [Labels, number]>,
): Metric {
  const lines = () => Array.from(read(), ([labels, value]) => sample(name, labels, value));
  return { name, help, type: "gauge", lines };
}

/** `count` bucket bounds, each twice the one before. */
export function doublings(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first * 2 ** i);
}

/** Counts observations in buckets, separately for each set of labels. */
export class Histogram implements Metric {
  readonly type = "histogram";
  readonly name: string;
  readonly help: string;
  readonly #bounds: readonly number[];
  readonly #series = new Map<string, Series>();
  readonly #plain: Series;

  /** @param bounds The upper bounds of the buckets, ascending. */
  constructor(name: string, help: string, bounds: readonly number[]) {
    this.name = name;
    this.help = help;
    this.#bounds = bounds;
    this.#plain = new Series({}, bounds);
  }

  /** Records a value without labels. */
  observe(value: number): void {
    this.#plain.observe(value);
  }

  /** The series for a set of labels, which must come from a small set. */
  series(labels: Labels): Pick<Histogram, "observe"> {
    const key = labelText(labels);
    return getOrInsert(this.#series, key, () => new Series(labels, this.#bounds));
  }

  *lines(): Iterable<string> {
    const all = this.#series.size === 0 ? [this.#plain] : this.#series.values();
    for (const series of all) yield* series.lines(this.name);
  }
}

class Series {
  readonly #labels: Labels;
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;
  #count = 0;

  constructor(labels: Labels, bounds: readonly number[]) {
    this.#labels = labels;
    this.#bounds = bounds;
    this.#counts = bounds.map(() => 0);
  }

  observe(value: number): void {
    this.#sum += value;
    this.#count++;
    const bucket = this.#bounds.findIndex((bound) => value <= bound);
    if (bucket !== -1) this.#counts[bucket]++;
  }

  *lines(name: string): Iterable<string> {
    let below = 0;
    for (const [i, bound] of this.#bounds.entries()) {
      below += this.#counts[i];
      yield sample(`${name}_bucket`, { ...this.#labels, le: String(bound) }, below);
    }
    yield sample(`${name}_bucket`, { ...this.#labels, le: "+Inf" }, this.#count);
    yield sample(`${name}_sum`, this.#labels, this.#sum);
    yield sample(`${name}_count`, this.#labels, this.#count);
  }
}

/** The registry of a server's metrics. */
export class Metrics {
  readonly #metrics: Metric[] = [];
  readonly #more: () => readonly Metric[];

  /** @param more Returns further metrics for each scrape. They cost nothing until then. */
  constructor(more: () => readonly Metric[] = () => []) {
    this.#more = more;
  }

  /** Registers metrics. */
  add(...metrics: readonly Metric[]): void {
    this.#metrics.push(...metrics);
  }

  /** The counter of this name, which is created on first use. */
  counter(name: string, help: string): Counter {
    const known = this.#metrics.find((metric) => metric.name === name);
    if (known instanceof Counter) return known;
    const counter = new Counter(name, help);
    this.add(counter);
    return counter;
  }

  /** Renders all metrics, sorted by name. Ref: Prometheus's text exposition format 0.0.4. */
  text(): string {
    let text = "";
    const sorted = [...this.#metrics, ...this.#more()].sort((a, b) => a.name < b.name ? -1 : 1);
    for (const metric of sorted) {
      const { name, help, type } = metric;
      text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
      for (const line of metric.lines()) text += `${line}\n`;
    }
    return text;
  }
}

function sample(name: string, labels: Labels, value: number): string {
  const text = value === Infinity ? "+Inf" : String(value);
  return `${name}${labelText(labels)} ${text}`;
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escaped(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
