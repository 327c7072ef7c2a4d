import type { StepBudget } from "../../../base/step_budget.ts";
import type { StoreView } from "../store_view.ts";
import { HistoryScan } from "./history_scan.ts";
import type { Watcher } from "./watcher.ts";

/**
 * Watchers share a scan if their distances from the current revision differ by less than this
 * factor. A watcher that is a little behind thus never waits for a scan of the whole history.
 */
const DISTANCE_FACTOR = 16;

/** A stream that has work to do in a time slice. */
export interface WaitingStream {
  /** Does the work, and charges it to the budget. */
  step(budget: StepBudget): void;
}

/**
 * The work of a hub's streams that runs in time slices: scans of history, and streams that found
 * no budget to read their own. However many watchers are behind, one slice does bounded work.
 */
export class Backlog {
  /** Called when work arrives. The owner must then call {@linkcode Backlog.step} until it ends. */
  onWork: () => void = () => {};
  readonly #store: StoreView;
  readonly #hashSeed: number;
  /** The scans by the order of magnitude of their distance, in the order of their next slices. */
  readonly #scans = new Map<number, HistoryScan>();
  readonly #streams = new Set<WaitingStream>();
  #isBusy = false;
  #servesStreams = false;

  constructor(store: StoreView, hashSeed: number) {
    this.#store = store;
    this.#hashSeed = hashSeed;
  }

  /** Whether there is work to do. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Has a shared scan find the watcher's events. */
  scanFor(watcher: Watcher): void {
    let magnitude = 0;
    const distance = this.#store.revision - watcher.nextRevision;
    while (DISTANCE_FACTOR ** (magnitude + 1) <= distance) magnitude++;
    const scan = this.#scans.get(magnitude) ?? new HistoryScan(this.#store, this.#hashSeed);
    this.#scans.set(magnitude, scan);
    scan.add(watcher);
    this.#start();
  }

  /** Removes a watcher from its scan, if it is in one. */
  forgetWatcher(watcher: Watcher): void {
    for (const scan of this.#scans.values()) scan.delete(watcher);
  }

  /** Calls the stream's `step` in a later slice. */
  schedule(stream: WaitingStream): void {
    this.#streams.add(stream);
    this.#start();
  }

  /** Removes a closed stream. */
  forgetStream(stream: WaitingStream): void {
    this.#streams.delete(stream);
  }

  #start(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.onWork();
  }

  /** Runs one slice, for the streams and a scan in turn. Returns whether all work is done. */
  step(budget: StepBudget): boolean {
    this.#servesStreams = this.#streams.size > 0 && (!this.#servesStreams || !this.#scans.size);
    if (this.#servesStreams) this.#stepStreams(budget);
    else this.#stepScan(budget);
    this.#isBusy = this.#streams.size + this.#scans.size > 0;
    return !this.#isBusy;
  }

  #stepStreams(budget: StepBudget): void {
    for (const stream of this.#streams) {
      this.#streams.delete(stream);
      stream.step(budget);
      if (budget.units <= 0) return;
    }
  }

  #stepScan(budget: StepBudget): void {
    const [next] = this.#scans;
    if (next === undefined) return;
    const [magnitude, scan] = next;
    if (!scan.isEmpty) scan.step(budget);
    this.#scans.delete(magnitude);
    if (!scan.isEmpty) this.#scans.set(magnitude, scan);
  }
}
