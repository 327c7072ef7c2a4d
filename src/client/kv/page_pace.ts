import type { Clock } from "../../base/clock.ts";
import { bytesOf } from "../../base/page_sizes.ts";
import type { RangeRequest } from "../../proto/kv.ts";
import type { RangeResult } from "./results.ts";

/** The size of the first page, and of the smallest. It takes 0.7 s at 0.8 Mbit/s. */
const PAGE_BYTES_MIN = 65_536;
const PAGE_BYTES_MAX = 1_073_741_824;
/** A page should take this much longer than the fastest. Other responses wait behind it. */
const EXTRA_MS = 1_000;
/** About what a server counts for each key, beside that key and its value. */
const PAGE_BYTES_PER_KEY = 48;

/** Fits the pages of a range to the link: they start small, and grow while they arrive quickly. */
export class PagePace {
  /** How long the last page took. */
  lastMs = 0;
  readonly #clock: Clock;
  #bytesMax = PAGE_BYTES_MIN;
  #fastestMs = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Reads the next page with `send`. The result may have fewer keys than the request's limit. */
  async read(
    request: RangeRequest,
    send: (request: RangeRequest) => Promise<RangeResult>,
  ): Promise<RangeResult> {
    if (request.rangeEnd.length === 0) return await send(request);
    const startMs = this.#clock.nowMs();
    const page = await send({ ...request, page: { bytesMax: this.#bytesMax } });
    const tookMs = this.lastMs = Math.max(1, this.#clock.nowMs() - startMs);
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const bytesPerMs = (bytesOf(page) + PAGE_BYTES_PER_KEY * page.kvs.length) / tookMs;
    const bytes = Math.round(bytesPerMs * (this.#fastestMs + EXTRA_MS));
    this.#bytesMax = Math.max(PAGE_BYTES_MIN, Math.min(bytes, PAGE_BYTES_MAX));
    return page;
  }
}
