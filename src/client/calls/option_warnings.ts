/** Advice for the unknown options of calls that accept them. */
import { meantName, warnOfMistakes } from "../../platform/unknown_options.ts";

const USE_DEADLINE = "use deadlineMs";
const USE_RANGE = "pass { prefix } instead of the key";
const USE_TTL = "use ttlSeconds";
const USE_MISSING = "use when(compare.missing(key))";

/**
 * Advice for options that belong to another call or another library. Each group applies to the
 * calls that support the option that it is listed under.
 */
const HINTS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  // An operation has the field `wire`, as in `commit(op.put(key, value))`.
  deadlineMs: { timeout: USE_DEADLINE, timeoutMs: USE_DEADLINE, wire: "pass operations to do()" },
  ttlSeconds: { expireIn: USE_TTL, expiresIn: USE_TTL, EX: USE_TTL, PX: USE_TTL, ex: USE_TTL },
  keepLease: { NX: USE_MISSING, nx: USE_MISSING, ifNotExists: USE_MISSING },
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

/** Whether {@linkcode warnOfOptions} has advice for an unknown option. */
export function hasAdvice(name: string, names: readonly string[]): boolean {
  const all = ["signal", "deadlineMs", ...names];
  return !!meantName(name, all) || all.some((known) => Object.hasOwn(HINTS[known] ?? {}, name));
}
