import type { HealthProblem } from "../../../proto/maintenance.ts";
import type { Logger } from "./log.ts";

/**
 * A problem is logged once it has lasted this long, so elections and restarts stay out of the log.
 */
const GRACE_MS = 3_000;
/** A lasting problem is logged again after this long. */
const REPEAT_MS = 300_000;

interface Tracked {
  problem: HealthProblem;
  dueMs: number;
  isLogged: boolean;
}

/** Logs each problem when it begins, while it lasts and when it is resolved. */
export class ProblemLog {
  readonly #logger: Logger;
  #tracked = new Map<string, Tracked>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Takes the complete list of current problems. */
  update(problems: readonly HealthProblem[], nowMs: number): void {
    const before = this.#tracked;
    this.#tracked = new Map();
    for (const problem of problems) {
      const { kind, severity, memberId, message, advice } = problem;
      // One member can have several certificates; other messages contain changing numbers.
      const key = [kind, severity, memberId, kind === "certificate" ? message : ""].join();
      const tracked = before.get(key) ?? { problem, dueMs: nowMs + GRACE_MS, isLogged: false };
      before.delete(key);
      this.#tracked.set(key, Object.assign(tracked, { problem }));
      if (nowMs < tracked.dueMs) continue;
      Object.assign(tracked, { dueMs: nowMs + REPEAT_MS, isLogged: true });
      const level = severity === "critical" ? "error" : "warn";
      this.#logger.log(level, "server/health", "health problem", {
        kind,
        problem: message,
        advice,
      });
    }
    for (const { problem: { kind, message }, isLogged } of before.values()) {
      if (!isLogged) continue;
      this.#logger.log("info", "server/health", "health problem ended", { kind, problem: message });
    }
  }
}
