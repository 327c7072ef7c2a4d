import type { Clock } from "../../base/clock.ts";

/** The least time between two reports of one problem. */
const REPEAT_MS = 60_000;
/** The most problems to report in that time. A peer can claim any number of IDs. */
const REPORTS_MAX = 32;

/** Tells the operator of a problem. Problems of the same `kind` count as repeats. */
export type Report = (problem: string, kind?: string) => void;

/** Wraps `onProblem` so that it skips a problem if the same kind was reported recently. */
export function withoutRepeats(clock: Clock, onProblem: (problem: string) => void): Report {
  const reportedAtMs = new Map<string, number>();
  return (problem, kind = problem) => {
    const nowMs = clock.nowMs();
    for (const [earlier, atMs] of reportedAtMs) {
      if (nowMs - atMs >= REPEAT_MS) reportedAtMs.delete(earlier);
    }
    if (reportedAtMs.has(kind) || reportedAtMs.size >= REPORTS_MAX) return;
    reportedAtMs.set(kind, nowMs);
    onProblem(problem);
  };
}
