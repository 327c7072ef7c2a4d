import type { KvorumClient } from "../client.ts";
import { KvorumError } from "../errors.ts";
import { type ChangeListing, readChanges, type RecordedChange } from "./list_changes.ts";

const PAGE_CHANGES = 100;

type ReadOptions = Omit<Parameters<typeof readChanges>[2], "limit">;

/** Walks back through the recorded changes of one key. Without a journal, it finds none. */
export class JournalCursor {
  /** The journal has every change after this revision, as of the last page. */
  since = Infinity;
  readonly #read: (revision: number | undefined) => Promise<ChangeListing | null>;
  /** The changes that are read but not passed, newest first. */
  #changes: RecordedChange[] = [];
  /** The revision from which the next page starts, or null after the last page. */
  #nextRevision: number | undefined | null;

  constructor(client: KvorumClient, key: Uint8Array, options: ReadOptions) {
    this.#nextRevision = options.revision;
    this.#read = (revision) =>
      readChanges(client, key, { ...options, revision, limit: PAGE_CHANGES }).catch((error) => {
        // An older release has no journals.
        if (error instanceof KvorumError && error.code === "UNIMPLEMENTED") return null;
        throw error;
      });
  }

  /** Moves to a revision, and returns the key's change there if it is recorded. */
  async find(revision: number): Promise<RecordedChange | null> {
    for (let next; (next = await this.#peek()) !== null && next.revision >= revision;) {
      if (next.revision === revision) return next.cause === "too large" ? null : next;
      this.#changes.shift();
    }
    return null;
  }

  /** Yields the remaining changes, as far back as the journal is complete. */
  async *complete(): AsyncGenerator<RecordedChange> {
    for (let next; (next = await this.#peek()) !== null && next.revision > this.since;) {
      yield this.#changes.shift()!;
    }
  }

  async #peek(): Promise<RecordedChange | null> {
    if (this.#changes.length === 0 && this.#nextRevision !== null) {
      const page = await this.#read(this.#nextRevision);
      this.#changes = [...page?.changes ?? []];
      this.#nextRevision = page?.more ? page.changes.at(-1)!.revision - 1 : null;
      this.since = page?.since ?? Infinity;
    }
    return this.#changes[0] ?? null;
  }
}
