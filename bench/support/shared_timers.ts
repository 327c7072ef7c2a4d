import type { Clock } from "../../src/base/clock.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";

const TICK_MS = 50;

const dueByTick = new Map<number, Set<() => void>>();

function dueAt(tick: number): Set<() => void> {
  const known = dueByTick.get(tick);
  if (known !== undefined) return known;
  const due = new Set<() => void>();
  dueByTick.set(tick, due);
  setTimeout(() => {
    dueByTick.delete(tick);
    for (const run of due) run();
  }, Math.max(0, tick * TICK_MS - performance.now()));
  return due;
}

/**
 * A clock whose timers share one of the runtime's per tick. Each client sets four timers a second,
 * and those of 10,000 clients would take all of one process's time.
 */
export const SHARED_TIMERS: Clock = {
  ...PLATFORM_CLOCK,
  after(delayMs, fn) {
    const due = dueAt(Math.round((performance.now() + delayMs) / TICK_MS));
    due.add(fn);
    return { stop: () => void due.delete(fn) };
  },
};
