import type { Watermark, WatermarkStore } from "../frame_log/medium.ts";
import { explainWebError } from "../web/web_error.ts";

const CACHE_NAME = "kvorum-watermarks";

/** The content of one cache entry. The higher generation was written later. */
interface Stored extends Watermark {
  /** Absent from entries that predate the second key. */
  readonly generation?: number;
}

/**
 * A watermark in the Cache API, which pages and all workers have and which shares no file with
 * IndexedDB. It is written in the background, so it lags the log by one write to the cache.
 *
 * Safety: writes alternate between two entries. Chromium deletes an entry before it stores the
 * replacement, so with only one entry a crash would often leave no watermark.
 */
export class CachedWatermark implements WatermarkStore {
  readonly description: string;
  /** Cache keys must be HTTP URLs. They are never fetched. */
  readonly #keys: readonly string[];
  /**
   * The newest entry's generation, as `read` found it. Its parity is the entry's index in `#keys`.
   */
  #generation = 0;
  #cache: Cache | null = null;
  #next: Watermark | null = null;
  #writing: Promise<void> | null = null;
  #failure: Error | null = null;

  constructor(databaseName: string) {
    this.description = `"${databaseName}" in the cache "${CACHE_NAME}"`;
    const query = new URLSearchParams({ databaseName });
    this.#keys = [`https://kvorum.invalid/?${query}`, `https://kvorum.invalid/odd?${query}`];
  }

  /**
   * Opens the cache. Returns log messages: a browser that forbids caches runs without a watermark.
   *
   * @param isNewDatabase Discards the watermark of a database that was deleted on purpose.
   */
  async open(isNewDatabase: boolean): Promise<string[]> {
    try {
      const cache = await caches.open(CACHE_NAME);
      if (isNewDatabase) await Promise.all(this.#keys.map((key) => cache.delete(key)));
      this.#cache = cache;
      return [];
    } catch (error) {
      return [`Lost writes cannot be detected: the Cache API is unavailable (${error})`];
    }
  }

  async read(): Promise<Watermark | "unreadable" | null> {
    const found = await Promise.all(this.#keys.map((key) => this.#readEntry(key)));
    const [newest] = found.filter((entry) => entry !== null && entry !== "unreadable")
      .sort((a, b) => (b.generation ?? 0) - (a.generation ?? 0));
    if (newest === undefined) return found.includes("unreadable") ? "unreadable" : null;
    const { generation = 0, ...watermark } = newest;
    this.#generation = generation;
    return watermark;
  }

  async #readEntry(key: string): Promise<Stored | "unreadable" | null> {
    try {
      const response = await this.#cache?.match(key);
      return response === undefined ? null : await response.json();
    } catch {
      // Without the other entry, recovery logs this and writes a new one.
      return "unreadable";
    }
  }

  // deno-lint-ignore require-await -- a failure is a rejection
  async write(watermark: Watermark): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    if (this.#cache === null) return;
    this.#next = watermark;
    this.#writing ??= this.#drain(this.#cache);
  }

  async #drain(cache: Cache): Promise<void> {
    try {
      for (let next; (next = this.#next) !== null;) {
        this.#next = null;
        const generation = ++this.#generation;
        const stored: Stored = { ...next, generation };
        await cache.put(this.#keys[generation % 2], new Response(JSON.stringify(stored)));
      }
    } catch (error) {
      this.#failure = explainWebError(error, this.description);
    }
    this.#writing = null;
  }

  /** Waits for the last write. */
  async close(): Promise<void> {
    await this.#writing;
  }
}
