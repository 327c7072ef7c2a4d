/**
 * Parses a member's metrics in the Prometheus text format. Why no library: the common ones only
 * write this format, and the subset that Kvorum writes takes a few lines to read.
 */
import { getOrInsert } from "../../base/maps.ts";

/** `name{label="value",…} number`, without a timestamp, as Kvorum writes it. */
const SAMPLE = /^(\w+)(?:\{(.*)\})? (\S+)$/gm;
const UPPER_BOUND = /\ble="([^"]+)"/;

/** Cumulative histogram buckets in ascending order. The last bound is infinite. */
export type Buckets = readonly { readonly bound: number; readonly count: number }[];

/** One scrape of one member. */
export class MemberMetrics {
  /** Samples that differ by their labels are added up. */
  readonly #sums = new Map<string, number>();
  readonly #buckets = new Map<string, { bound: number; count: number }[]>();

  constructor(text: string) {
    for (const [, name, labels = "", value] of text.matchAll(SAMPLE)) {
      const number = numberOf(value);
      this.#sums.set(name, (this.#sums.get(name) ?? 0) + number);
      const bound = UPPER_BOUND.exec(labels);
      if (bound === null) continue;
      getOrInsert(this.#buckets, name, () => []).push({ bound: numberOf(bound[1]), count: number });
    }
  }

  /** The value of a metric, or zero if it is missing. */
  value(name: string): number {
    return this.#sums.get(name) ?? 0;
  }

  /** The buckets of a histogram, or none if it is missing. */
  buckets(name: string): Buckets {
    return this.#buckets.get(`${name}_bucket`) ?? [];
  }
}

function numberOf(text: string): number {
  return text === "+Inf" ? Infinity : Number(text);
}
