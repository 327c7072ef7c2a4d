import type { KvorumClient } from "@kvorum/kvorum";

/** The most keys that fit on the page. */
const KEYS_MAX = 40;
const REVISIONS_MAX = 500;

/** The values of the keys, as of one revision. */
export interface KeysAt {
  readonly revision: number;
  readonly values: ReadonlyMap<string, string>;
  /** The number of all keys. `values` has only the first ones if there are too many. */
  readonly count: number;
}

/**
 * Caches the keys at each revision that the page shows. A revision has the same data on every
 * member, so one read serves all columns, and seeking back on the timeline still finds it.
 */
export class PastKeys {
  /** In the order of revisions. */
  readonly #known: KeysAt[] = [];
  #isLoading = false;

  /** The keys at a revision, or at the newest cached revision before it. */
  at(revision: number): KeysAt | null {
    return this.#known.findLast((known) => known.revision <= revision) ?? null;
  }

  /** Reads a revision, unless it is cached or another read is running. */
  async load(revision: number, client: KvorumClient): Promise<void> {
    if (this.#isLoading || revision === 0 || this.at(revision)?.revision === revision) return;
    this.#isLoading = true;
    try {
      const options = { revision, serializable: true, limit: KEYS_MAX };
      const { kvs, count } = await client.range({ prefix: "" }, options);
      const values = new Map(kvs.map((kv) => [kv.name, kv.text()]));
      this.#known.push({ revision, values, count });
      this.#known.sort((a, b) => a.revision - b.revision);
      if (this.#known.length > REVISIONS_MAX) this.#known.shift();
    } finally {
      this.#isLoading = false;
    }
  }
}
