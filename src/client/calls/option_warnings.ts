/** Advice for the unknown options of calls that accept them. */
import { warnOfMistakes } from "../../platform/unknown_options.ts";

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
  keepLease: { NX: USE_MISSING, nx: USE_MISSING, EX: USE_TTL, expireIn: USE_TTL },
  previous: { prefix: USE_RANGE },
  revision: { prefix: USE_RANGE },
};

/**
 * Warns once of each likely mistake.
 * @param names The options besides `signal` and `deadlineMs`.
 */
export function warnOfOptions(options: object | undefined, names: readonly string[]): void {
  const all = ["signal", "deadlineMs", ...names];
  warnOfMistakes(options, all, Object.assign({}, ...all.map((name) => HINTS[name])));
}
