/** Advice for the unknown options of calls that accept them. */
import { warnOfMistakes } from "../../platform/unknown_options.ts";

const USE_DEADLINE = "use deadlineMs";
const USE_RANGE = "pass { prefix } instead of the key";

/**
 * Advice for options that belong to another call or another library. Each group applies to the
 * calls that support the option that it is listed under.
 */
const HINTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  deadlineMs: { timeout: USE_DEADLINE, timeoutMs: USE_DEADLINE },
  previous: { prefix: USE_RANGE },
  revision: { prefix: USE_RANGE },
  jobId: {
    attempts: "pass it to work",
    backoff: "pass it to work",
    maxAttempts: "pass attempts to work",
    priority: "use a PriorityQueue",
    repeat: "use schedule",
    startAfter: "use delayMs or runAt",
    jobKey: "use jobId",
    singletonKey: "use jobId",
  },
};

/**
 * Warns once of each likely mistake.
 * @param names The options besides `signal` and `deadlineMs`.
 */
export function warnOfOptions(options: object | undefined, names: readonly string[]): void {
  const all = ["signal", "deadlineMs", ...names];
  warnOfMistakes(options, all, Object.assign({}, ...all.map((name) => HINTS[name])));
}
