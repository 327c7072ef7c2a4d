import { assert } from "../../base/assert.ts";
import { concatBytes } from "../../base/bytes.ts";
import { StorageCorruptedError } from "../errors.ts";
import {
  type ChainPoint,
  type Checksum,
  follows,
  type Frame,
  frameBytes,
  lastRun,
  pointBefore,
  readFrame,
  readFrameHeader,
} from "../frame_log/frame.ts";
import type { FrameLogContents } from "../frame_log/medium.ts";
import { corruptionError } from "../frame_log/object_record.ts";
import type { FencedKv } from "./fenced_kv.ts";
import { COMMIT_PAGES_MAX, COMMIT_REMOVALS_MAX, pagesOf, VALUE_BYTES_MAX } from "./kv_limits.ts";

/** The stored pages of one frame. */
interface StoredFrame {
  readonly sequence: number;
  /** The first page that has not been removed. */
  readonly firstPage: number;
  readonly pages: readonly Uint8Array[];
}

/** The key and size of a stored page. */
interface PageRef {
  readonly sequence: number;
  readonly page: number;
  readonly byteLength: number;
}

/**
 * The frame log in Deno KV. Each frame is split into pages under `[..., sequence, page]`. A large
 * frame takes several commits, and is valid only once its last page is stored.
 */
export class KvFrameLog {
  readonly #kv: FencedKv;
  readonly #prefix: Deno.KvKey;
  #pages: PageRef[] = [];
  #leftovers: PageRef[] = [];
  #byteLength = 0;

  constructor(kv: FencedKv, prefix: Deno.KvKey) {
    this.#kv = kv;
    this.#prefix = prefix;
  }

  /** Reads all frames up to the first corruption. */
  async read(crc32: Checksum): Promise<FrameLogContents> {
    const frames: Frame[] = [];
    try {
      const notes = await this.#readInto(frames, crc32);
      return { frames, notes, corruption: null };
    } catch (error) {
      if (!(error instanceof StorageCorruptedError)) throw error;
      return { frames, notes: [], corruption: error };
    }
  }

  /**
   * Appends the intact frames to `frames`, and returns notes on what it discarded.
   * @throws
   * {StorageCorruptedError}
   */
  async #readInto(frames: Frame[], crc32: Checksum): Promise<string[]> {
    let point: ChainPoint | null = null;
    let torn: StoredFrame | null = null;
    for await (const stored of this.#storedFrames()) {
      const place = `${this.#kv.description}: record ${stored.sequence}`;
      if (torn !== null) {
        throw corruptionError(`${this.#kv.description}: record ${torn.sequence}`);
      }
      // Pages are removed oldest first, so the oldest frame may have lost its first pages.
      if (stored.firstPage > 0 && point === null) {
        this.#leftovers.push(...refsOf(stored));
        continue;
      }
      const bytes = stored.pages.length === 1 ? stored.pages[0] : concatBytes(stored.pages);
      const frame = stored.firstPage === 0 ? readFrame(bytes, 0, crc32) : null;
      if (frame === null) {
        if (!isTorn(stored, bytes)) throw corruptionError(place);
        torn = stored;
        continue;
      }
      if (frame.sequence !== stored.sequence || !follows(frame, point ?? pointBefore(frame))) {
        throw corruptionError(`${place}: it does not follow the one before it`);
      }
      point = frame;
      frames.push(frame);
      this.#remember(refsOf(stored));
    }
    if (torn === null) return [];
    this.#leftovers.push(...refsOf(torn));
    return [`Discarded the incomplete record ${torn.sequence}`];
  }

  /** Reads the last run of consecutive intact frames, up to the first unreadable database page. */
  readLastIntactFrames(crc32: Checksum): Promise<Frame[]> {
    return lastRun(this.#intactFrames(crc32));
  }

  async *#intactFrames(crc32: Checksum): AsyncGenerator<Frame> {
    try {
      for await (const { pages } of this.#storedFrames()) {
        const frame = readFrame(concatBytes(pages), 0, crc32);
        if (frame !== null) yield frame;
      }
    } catch (error) {
      // `read` has reported the corruption, and nothing after this point can be listed.
      if (!(error instanceof StorageCorruptedError)) throw error;
    }
  }

  /** Removes everything after the frames that were read, newest first. */
  async truncateCorruption(): Promise<void> {
    const last = this.#pages.at(-1)?.sequence ?? -1;
    const keys: Deno.KvKey[] = [];
    for await (const { key } of this.#kv.list(this.#prefix)) {
      const sequence = key.at(-2);
      if (typeof sequence !== "number" || sequence > last) keys.push(key);
    }
    keys.reverse();
    for (let from = 0; from < keys.length; from += COMMIT_REMOVALS_MAX) {
      await this.#kv.commit((operation) => {
        for (const key of keys.slice(from, from + COMMIT_REMOVALS_MAX)) operation.delete(key);
      });
    }
  }

  async *#storedFrames(): AsyncGenerator<StoredFrame> {
    let pages: Uint8Array[] = [];
    let sequence = -1;
    let firstPage = 0;
    for await (const { key, value } of this.#kv.list(this.#prefix)) {
      const [nextSequence, page] = key.slice(-2);
      if (
        typeof nextSequence !== "number" || typeof page !== "number" ||
        !(value instanceof Uint8Array)
      ) {
        throw corruptionError(`${this.#kv.description}: invalid page in the log`);
      }
      if (nextSequence !== sequence) {
        if (pages.length > 0) yield { sequence, firstPage, pages };
        [sequence, firstPage, pages] = [nextSequence, page, []];
      }
      if (page !== firstPage + pages.length) {
        throw corruptionError(`${this.#kv.description}: record ${sequence}: a page is missing`);
      }
      pages.push(value);
    }
    if (pages.length > 0) yield { sequence, firstPage, pages };
  }

  /** Removes what an interrupted write or removal left. */
  async removeLeftovers(): Promise<void> {
    await this.#remove(this.#leftovers);
    this.#leftovers = [];
  }

  /** Makes a frame durable. */
  async append(sequence: number, frame: Uint8Array): Promise<void> {
    const pages = pagesOf(frame);
    const refs = refsOf({ sequence, firstPage: 0, pages });
    for (let from = 0; from < pages.length; from += COMMIT_PAGES_MAX) {
      await this.#kv.commit((operation) => {
        for (let page = from; page < Math.min(pages.length, from + COMMIT_PAGES_MAX); page++) {
          operation.set([...this.#prefix, sequence, page], pages[page]);
        }
      });
    }
    this.#remember(refs);
  }

  #remember(refs: readonly PageRef[]): void {
    for (const ref of refs) {
      this.#pages.push(ref);
      this.#byteLength += ref.byteLength;
    }
  }

  /** Removes all frames below `sequence`, oldest first, a few at a time. */
  async dropBefore(sequence: number): Promise<void> {
    let count = this.#pages.findIndex((ref) => ref.sequence >= sequence);
    if (count === -1) count = this.#pages.length;
    const dropped = this.#pages.slice(0, count);
    this.#pages = this.#pages.slice(count);
    await this.#remove(dropped);
    for (const ref of dropped) this.#byteLength -= ref.byteLength;
  }

  async #remove(refs: readonly PageRef[]): Promise<void> {
    for (let from = 0; from < refs.length; from += COMMIT_REMOVALS_MAX) {
      await this.#kv.commit((operation) => {
        for (const { sequence, page } of refs.slice(from, from + COMMIT_REMOVALS_MAX)) {
          operation.delete([...this.#prefix, sequence, page]);
        }
      });
    }
    assert(this.#byteLength >= 0, "KvFrameLog removed more bytes than it held");
  }

  /** How many bytes the frames occupy. */
  byteLength(): number {
    return this.#byteLength;
  }
}

function refsOf({ sequence, firstPage, pages }: StoredFrame): PageRef[] {
  return pages.map((bytes, i) => ({ sequence, page: firstPage + i, byteLength: bytes.length }));
}

/**
 * Whether the frame is a prefix that ends at a commit boundary, as an interrupted append leaves it.
 */
function isTorn(stored: StoredFrame, bytes: Uint8Array): boolean {
  const header = readFrameHeader(bytes, 0);
  return header !== null && stored.firstPage === 0 &&
    bytes.length < frameBytes(header.payloadBytes) &&
    bytes.length % (COMMIT_PAGES_MAX * VALUE_BYTES_MAX) === 0;
}
