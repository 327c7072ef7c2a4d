import { keyAfter } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import { bytesOf, PageSizes } from "../../base/page_sizes.ts";
import type { RangeRequest } from "../../proto/kv.ts";
import { isTooMuchData } from "../errors.ts";
import { READ_AHEAD_BYTES_MAX } from "../limits.ts";
import type { ConnectionStatus } from "../transport/connection_status.ts";
import type { KeyValue } from "./key_value.ts";
import { PagePace } from "./page_pace.ts";
import type { RangeResult } from "./results.ts";

/** One page of a range. */
export interface PacedPage {
  readonly kvs: readonly KeyValue[];
  /** When to request the next page. */
  readonly next: "at once" | "on demand" | "never";
}

/** A slower page ends the reading ahead, because the loop's own calls would wait behind more. */
const QUICK_PAGE_MS_MAX = 250;

type Send = (request: RangeRequest) => Promise<RangeResult>;

/** The client that reads the pages. */
interface Reader {
  readonly clock: Clock;
  readonly status: ConnectionStatus;
}

/** Reads a range in pages, all at the revision of the first. */
export class RangePages {
  readonly #request: RangeRequest;
  readonly #sizes: PageSizes;
  readonly #pace: PagePace;
  readonly #status: ConnectionStatus;
  #leftCount: number;
  /** The keys that were read since the caller last had to demand a page, and their size. */
  #aheadCount = 0;
  #aheadBytes = 0;

  /** @param limit The most keys in all pages, or 0 for no limit. */
  constructor(request: RangeRequest, pageSize: number, limit: number, { clock, status }: Reader) {
    this.#request = request;
    this.#sizes = new PageSizes(pageSize);
    this.#pace = new PagePace(clock);
    this.#status = status;
    this.#leftCount = limit || Infinity;
  }

  /** Reads the next page. After an error, the next call reads the same page. */
  async read(send: Send): Promise<PacedPage> {
    const request = this.#request;
    const wantedCount = this.#sizes.keyCount;
    request.limit = Math.min(wantedCount, this.#leftCount);
    let page: RangeResult;
    try {
      page = await this.#pace.read(request, send);
    } catch (error) {
      if (isTooMuchData(error) && this.#sizes.shrink()) return this.read(send);
      throw error;
    }
    const { kvs, more, revision } = page;
    this.#sizes.adaptTo(page);
    this.#leftCount -= kvs.length;
    if (!more || kvs.length === 0 || this.#leftCount <= 0) return { kvs, next: "never" };
    request.revision ||= revision;
    // The next page starts at the last key followed by a zero byte.
    request.key = keyAfter(kvs[kvs.length - 1].key);
    this.#aheadCount += kvs.length;
    this.#aheadBytes += bytesOf(page);
    // The request after a short page does not wait for the caller's loop, during which the
    // revision could be compacted.
    const hasRoom = this.#aheadCount < wantedCount && this.#aheadBytes < READ_AHEAD_BYTES_MAX;
    // The wait for a connection says nothing about its speed.
    const tookMs = Math.min(this.#pace.lastMs, this.#status.connectedMs);
    if (hasRoom && tookMs <= QUICK_PAGE_MS_MAX) return { kvs, next: "at once" };
    this.#aheadCount = this.#aheadBytes = 0;
    return { kvs, next: "on demand" };
  }
}
