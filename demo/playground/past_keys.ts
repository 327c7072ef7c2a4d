import { CompactedError, type KvorumClient } from "@kvorum/kvorum";
import { ignoreOutage } from "./outage.ts";

/** The most keys that fit on the page. */
const KEYS_MAX = 40;
const REVISIONS_MAX = 500;
/** A read from a member that has just been killed delays all columns by this long. */
const READ_DEADLINE_MS = 2_000;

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
  #unreadableThrough = 0;
  #isLoading = false;

  /** The keys at a revision, or at the newest cached revision before it. */
  at(revision: number): KeysAt | null {
    return this.#known.findLast((known) => known.revision <= revision) ?? null;
  }

  /** Reads those of the shown revisions that are not cached, unless an earlier call still runs. */
  async load(shown: readonly number[], client: KvorumClient): Promise<void> {
    if (this.#isLoading) return;
    const missing = [...new Set(shown)].filter((revision) =>
      revision > this.#unreadableThrough && this.at(revision)?.revision !== revision
    );
    this.#isLoading = true;
    try {
      await Promise.all(missing.map((revision) => this.#read(revision, client)));
    } finally {
      this.#isLoading = false;
    }
    // A stopped member's column needs its revision, however old that gets.
    const inUse = new Set(shown.map((revision) => this.at(revision)));
    while (this.#known.length > REVISIONS_MAX) {
      this.#known.splice(this.#known.findIndex((known) => !inUse.has(known)), 1);
    }
  }

  async #read(revision: number, client: KvorumClient): Promise<void> {
    const options = { revision, serializable: true, limit: KEYS_MAX, deadlineMs: READ_DEADLINE_MS };
    try {
      const { kvs, count } = await client.range({ prefix: "" }, options);
      const values = new Map(kvs.map((kv) => [kv.name, kv.text()]));
      this.#known.push({ revision, values, count });
      this.#known.sort((a, b) => a.revision - b.revision);
    } catch (error) {
      if (error instanceof CompactedError) {
        this.#unreadableThrough = Math.max(this.#unreadableThrough, revision);
      } else ignoreOutage(error);
    }
  }
}
