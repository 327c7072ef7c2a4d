/** The times at which a schedule runs. All times are in milliseconds since 1970. */
import { atLeast } from "../../client/calls/arguments.ts";
import { cronTimes } from "./cron.ts";

/** The search for a time that two rules share gives up after this many of their runs. */
const SHARED_STEPS_MAX = 1_000;

/** The options that say when a schedule runs. */
export interface RuleOptions {
  readonly cron?: string;
  readonly timeZone?: string;
  readonly everySeconds?: number;
}

/** A cron expression or an interval. */
export class ScheduleRule {
  /** Its options as JSON, which is how it is stored. */
  readonly text: string;
  /** The first run after a time. */
  readonly next: (afterMs: number) => number;

  /** @throws {TypeError} if an option is invalid */
  constructor({ cron, timeZone, everySeconds }: RuleOptions) {
    this.next = timesOf(cron, timeZone, everySeconds);
    this.text = JSON.stringify({ cron, timeZone, everySeconds });
  }

  /** The last run in a period, or null if it has none. */
  latest(afterMs: number, throughMs: number): number | null {
    let latestMs = this.next(afterMs);
    if (latestMs > throughMs) return null;
    // Invariant: no run lies after `endMs` within the period.
    for (let endMs = throughMs; this.next(latestMs) <= endMs;) {
      const middleMs = Math.floor((latestMs + endMs) / 2);
      const nextMs = this.next(middleMs);
      if (nextMs > endMs) endMs = middleMs;
      else latestMs = nextMs;
    }
    return latestMs;
  }

  /** The first run in a period that another rule has too, or null if there is none. */
  firstSharedWith(other: ScheduleRule, afterMs: number, throughMs: number): number | null {
    for (let step = 0; step < SHARED_STEPS_MAX; step++) {
      const ownMs = this.next(afterMs);
      if (ownMs > throughMs) break;
      const otherMs = other.next(ownMs - 1);
      if (otherMs === ownMs) return ownMs;
      afterMs = Math.max(ownMs, otherMs - 1);
    }
    return null;
  }
}

function timesOf(
  cron: string | undefined,
  timeZone: string | undefined,
  everySeconds: number | undefined,
): (afterMs: number) => number {
  if (cron !== undefined && everySeconds !== undefined) {
    throw new TypeError("Cannot schedule by both cron and everySeconds: use one");
  }
  if (cron !== undefined) return cronTimes(cron, timeZone);
  if (timeZone !== undefined) throw new TypeError("Cannot use timeZone without cron");
  // Rounded, since a stored time has whole milliseconds and a fraction would repeat the same run
  // forever.
  const everyMs = Math.round(1_000 * atLeast(0.001, everySeconds as number, "everySeconds"));
  return (afterMs) => (Math.floor(afterMs / everyMs) + 1) * everyMs;
}
