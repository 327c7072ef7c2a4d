import type { SliceScheduler } from "../base/slice_scheduler.ts";
import type { WatchHub } from "../core/mvcc/watch/watch_hub.ts";
import type { Backend } from "./backend.ts";

/**
 * Serves watchers in time slices: those that were too many to notify during apply, and those that
 * read history.
 * @param fail Receives an error that ends the delivery. It has no effect once the backend has
 * stopped.
 */
export function deliverInSlices(
  { machine: { watches }, slices }: Pick<Backend, "machine" | "slices">,
  fail: (error: unknown) => void,
): void {
  watches.onLate = async () => {
    try {
      while (watches.isLate) await slices.finish((budget) => watches.deliver(budget) || null);
    } catch (error) {
      fail(error);
    }
  };
  runBacklogInSlices(watches, slices, fail);
}

/** Runs a hub's backlog in time slices, whenever it has work. */
export function runBacklogInSlices(
  { backlog }: WatchHub,
  slices: SliceScheduler,
  fail: (error: unknown) => void,
): void {
  backlog.onWork = () => void slices.finish((budget) => backlog.step(budget) || null).catch(fail);
}
