import type { StepBudget } from "../../../base/step_budget.ts";
import { RECORD_HEADER_BYTES } from "../record.ts";
import type { Segment } from "../segment.ts";
import type { StoreView } from "../store_view.ts";
import type { FoundRevision, Watcher } from "./watcher.ts";
import { WatcherIndex } from "./watcher_index.ts";

/**
 * The most revisions that a scan finds for a watcher, about 12 kB. The watcher then leaves the
 * scan, and returns when its consumer has taken their events.
 */
const FOUND_REVISIONS_MAX = 256;
/** Budget units for a watcher to enter or leave a scan. */
const WATCHER_UNITS = 20;

/**
 * Reads the log once for many watchers that are behind, and finds the revisions that concern each.
 * The watchers read the events of those revisions themselves, at the pace of their consumers.
 *
 * A _pass_ runs from the oldest watcher's revision to the end of the log. A watcher that arrives
 * behind the pass waits for the next one, so that new arrivals cannot delay the others for ever.
 */
export class HistoryScan {
  readonly #store: StoreView;
  /** The watchers of this pass, with the revisions that it has found for each. */
  readonly #found = new Map<Watcher, FoundRevision[]>();
  readonly #index: WatcherIndex;
  /** The watchers that may still enter this pass. */
  readonly #arriving = new Set<Watcher>();
  readonly #nextPass = new Set<Watcher>();
  /** A scratch list of the watchers that match the current record. */
  readonly #matching: Watcher[] = [];
  /** The revision of the next record to read. */
  #main = 0;
  #sub = 0;
  /** Whether a page of this pass was unreadable. */
  #hasFailed = false;

  constructor(store: StoreView, hashSeed: number) {
    this.#store = store;
    this.#index = new WatcherIndex(hashSeed);
  }

  /** Whether the scan has no watchers. */
  get isEmpty(): boolean {
    return this.#found.size + this.#arriving.size + this.#nextPass.size === 0;
  }

  /** Adds a watcher. Its stream's `resume` is called when it leaves the scan. */
  add(watcher: Watcher): void {
    this.#arriving.add(watcher);
  }

  /** Removes a watcher, if present. */
  delete(watcher: Watcher): void {
    if (this.#found.delete(watcher)) this.#index.delete(watcher);
    this.#arriving.delete(watcher);
    this.#nextPass.delete(watcher);
  }

  /** Continues the scan, within the budget. */
  step(budget: StepBudget): void {
    if (this.#found.size === 0) this.#beginPass();
    for (const watcher of this.#arriving) {
      if (budget.units <= 0) return;
      budget.units -= WATCHER_UNITS;
      this.#admit(watcher);
    }
    this.#skipToOldest();
    const canRead = !this.#hasFailed && this.#main >= this.#store.compactRevision;
    if (canRead && !this.#tryToRead(budget)) return;
    for (const watcher of this.#found.keys()) {
      budget.units -= WATCHER_UNITS;
      this.#release(watcher);
      if (budget.units <= 0) return;
    }
  }

  #beginPass(): void {
    for (const watcher of this.#nextPass) this.#arriving.add(watcher);
    this.#nextPass.clear();
    this.#main = Infinity;
    this.#sub = 0;
    this.#hasFailed = false;
    for (const { nextRevision } of this.#arriving) this.#main = Math.min(this.#main, nextRevision);
  }

  #admit(watcher: Watcher): void {
    this.#arriving.delete(watcher);
    const firstWhole = this.#sub === 0 ? this.#main : this.#main + 1;
    if (watcher.nextRevision < firstWhole) return void this.#nextPass.add(watcher);
    this.#found.set(watcher, []);
    this.#index.add(watcher);
  }

  /** Skips the revisions that concern only watchers that have left the pass. */
  #skipToOldest(): void {
    let oldest = Infinity;
    for (const { nextRevision } of this.#found.keys()) {
      if (nextRevision <= this.#main) return;
      oldest = Math.min(oldest, nextRevision);
    }
    if (oldest === Infinity) return;
    this.#main = oldest;
    this.#sub = 0;
  }

  /** Returns whether the pass is over. */
  #tryToRead(budget: StepBudget): boolean {
    try {
      return this.#read(budget);
    } catch (error) {
      if (!this.#store.parts.isReadFailure(error)) throw error;
      return this.#hasFailed = true;
    }
  }

  /** Returns whether it has reached the end of the log. */
  #read(budget: StepBudget): boolean {
    const { log, parts, revision } = this.#store;
    for (const reader = log.readFrom(this.#main, this.#sub); reader.next();) {
      const { segment, offset } = reader;
      this.#main = segment.main(offset);
      this.#sub = segment.sub(offset);
      if (budget.units <= 0 || this.#found.size === 0) return false;
      budget.units -= 1 + segment.recordBytes(offset) / parts.bounds.unitBytes;
      this.#match(segment, offset, budget);
    }
    this.#main = revision + 1;
    this.#sub = 0;
    return true;
  }

  #match(segment: Segment, offset: number, budget: StepBudget): void {
    const start = offset + RECORD_HEADER_BYTES;
    const matching = this.#matching;
    this.#index.match(segment.bytes, start, start + segment.keyBytes(offset), matching);
    if (matching.length === 0) return;
    budget.units -= matching.length;
    const revision = this.#main;
    for (const watcher of matching) {
      if (watcher.nextRevision > revision || !watcher.wants(segment.isTombstone(offset))) continue;
      const found = this.#found.get(watcher)!;
      const last = found.at(-1);
      if (last?.revision === revision) last.lastSub = this.#sub;
      else if (found.length === FOUND_REVISIONS_MAX) this.#release(watcher);
      else found.push({ revision, firstSub: this.#sub, lastSub: this.#sub });
    }
    matching.length = 0;
  }

  /** Returns a watcher to its stream, with what the scan has found before the current revision. */
  #release(watcher: Watcher): void {
    const revisions = this.#found.get(watcher)!;
    this.delete(watcher);
    // Safety: the current revision may have further records for this watcher.
    if (revisions.at(-1)?.revision === this.#main) revisions.pop();
    const before = Math.max(watcher.nextRevision, this.#main);
    watcher.nextRevision = revisions[0]?.revision ?? before;
    watcher.found = revisions.length === 0 ? null : { revisions, before };
    // The watcher then reads on alone, so that only a consumer that needs the page gets the error.
    if (this.#hasFailed) watcher.skipsLeft = Infinity;
    watcher.stream.resume(watcher);
  }
}
