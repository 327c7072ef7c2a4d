import type { KvorumClient } from "../../../client/client.ts";
import { CompactedError } from "../../../client/errors.ts";
import { HistoryChangedError } from "../../../client/watch/watch_history.ts";
import type { Watch, WatchBatch } from "../../../client/watch/watch.ts";
import { itemIdOf, type JobKeys } from "../layout/keys.ts";
import { isItemId } from "../layout/queue_items.ts";
import type { IdleWatch } from "./claimer.ts";

/** Beyond this many unclaimed items, the watch stops tracking them one by one. */
const TRACKED_MAX = 1_000;
/** Reasons to read the queue that are not one item. */
const MANY_ITEMS = "many";
const JOB_RETURNED = "returned";

/**
 * Watches the queue for an idle worker, and records the reasons to read it again. An item that
 * another worker claims stops being one, so a worker that waits a little sends no request for it.
 */
export class JobWatch implements IdleWatch {
  readonly isExclusive = false;
  hasEnded = false;
  failure: { readonly error: unknown } | null = null;
  wake: () => void = () => {};
  readonly #client: KvorumClient;
  readonly #keys: JobKeys;
  readonly #watches: readonly Watch[];
  /** Oldest first. */
  readonly #reasons = new Map<string, { revision: number; readonly atMs: number }>();
  /**
   * The earliest due time of the jobs that were scheduled since the last read, and their last
   * revision.
   */
  #scheduled: { readonly dueMs: number; readonly revision: number } | null = null;
  #readRevision = 0;
  #scannedRevision = 0;

  constructor(client: KvorumClient, keys: JobKeys, startRevision: number) {
    this.#client = client;
    this.#keys = keys;
    const fail = (error: unknown) => {
      this.failure ??= { error };
      this.wake();
    };
    const items = client.watch(keys.items.range, { startRevision });
    const jobs = client.watch({ prefix: keys.prefix }, { startRevision, without: "puts" });
    const records = client.watch({ prefix: keys.retry }, { startRevision, without: "deletes" });
    this.#watches = [items, jobs, records];
    this.#follow(records, (batch) => this.#onRecords(batch)).catch(fail);
    this.#follow(items, (batch) => this.#onItems(batch)).catch(fail);
    this.#follow(jobs, (batch) => this.#onJobs(batch)).catch(fail);
  }

  get sinceMs(): number {
    const [oldest] = this.#reasons.values();
    return oldest?.atMs ?? Infinity;
  }

  get dueMs(): number {
    return this.#scheduled?.dueMs ?? Infinity;
  }

  get mustScan(): boolean {
    return this.#reasons.has(JOB_RETURNED);
  }

  read(revision: number, isScanned: boolean): void {
    this.#readRevision = revision;
    if ((this.#scheduled?.revision ?? 0) <= revision) this.#scheduled = null;
    if (isScanned) this.#scannedRevision = revision;
    for (const [name, reason] of this.#reasons) {
      if (reason.revision <= this.#coveredRevision(name)) this.#reasons.delete(name);
    }
  }

  async close(): Promise<void> {
    for (const watch of this.#watches) await watch.close();
  }

  #coveredRevision(name: string): number {
    return name === JOB_RETURNED ? this.#scannedRevision : this.#readRevision;
  }

  async #follow(watch: Watch, onBatch: (batch: WatchBatch) => void): Promise<void> {
    try {
      for await (const batch of watch) onBatch(batch);
    } catch (error) {
      if (!(error instanceof CompactedError || error instanceof HistoryChangedError)) throw error;
      this.hasEnded = true;
      this.wake();
    }
  }

  #onItems({ revision, events }: WatchBatch): void {
    for (const { type, kv } of events) {
      const id = this.#keys.items.idOf(kv);
      if (!this.#keys.items.accepts(id)) continue;
      if (type === "delete") this.#reasons.delete(id);
      else this.#add(this.#reasons.size < TRACKED_MAX ? id : MANY_ITEMS, revision);
    }
  }

  #onRecords({ revision, events }: WatchBatch): void {
    if (revision <= this.#readRevision) return;
    const before = this.dueMs;
    for (const { kv } of events) {
      const dueMs = this.#keys.dueMsOf(kv);
      if (dueMs > 0) this.#scheduled = { dueMs: Math.min(dueMs, this.dueMs), revision };
      else this.#add(this.#reasons.size < TRACKED_MAX ? kv.name : MANY_ITEMS, revision);
    }
    if (this.dueMs < before) this.wake();
  }

  /** A claim or a dead letter that goes while the job's value stays means the job is back. */
  #onJobs({ revision, events }: WatchBatch): void {
    const keys = this.#keys;
    const deleted = new Set(events.map(({ kv }) => kv.name));
    for (const name of deleted) {
      this.#reasons.delete(name);
      const prefix = [keys.claims, keys.dead].find((prefix) => name.startsWith(prefix));
      if (prefix === undefined) continue;
      const id = name.slice(prefix.length);
      const isGone = deleted.has(keys.partOf(id, 0));
      if (!isGone && isItemId(itemIdOf(id))) this.#add(JOB_RETURNED, revision);
    }
  }

  #add(name: string, revision: number): void {
    if (revision <= this.#coveredRevision(name)) return;
    const known = this.#reasons.get(name);
    if (known !== undefined) known.revision = revision;
    else this.#reasons.set(name, { revision, atMs: this.#client.clock.nowMs() });
    if (this.#reasons.size === 1) this.wake();
  }
}
