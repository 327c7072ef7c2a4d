/**
 * The two policies for options that a call does not support: reject them, or warn of likely
 * mistakes. A call that accepted unknown options in a release must only warn.
 */
import { warnOnce } from "./warnings.ts";

/** Shorter names differ by one letter too often to call that a typo. */
const TYPO_LENGTH_MIN = 5;

/**
 * Rejects an unknown option.
 * @param hints Advice by option name, for options that belong to another call or another library.
 * @throws {TypeError} if an option is not one of `names`
 */
export function rejectUnknownOptions(
  options: object | undefined,
  names: readonly string[],
  hints: Readonly<Record<string, string>> = {},
): void {
  const name = Object.keys(options ?? {}).find((name) => !names.includes(name));
  if (name === undefined) return;
  const advice = Object.hasOwn(hints, name) ? `; ${hints[name]}` : "";
  throw new TypeError(`Unknown option ${name}: expected ${names.join(", ")}${advice}`);
}

/**
 * Warns once of each unknown option that is probably a mistake: a misspelling of a supported one,
 * or one of `hints`. Other unknown options are silent, because programs pass larger objects, such
 * as a job for its `signal` or a shared configuration. Values are never logged.
 *
 * @param names The supported options.
 * @param hints Advice by option name, for options that belong to another call or another library.
 */
export function warnOfMistakes(
  options: object | undefined,
  names: readonly string[],
  hints: Readonly<Record<string, string>> = {},
): void {
  for (const name in options) {
    if (names.includes(name)) continue;
    const meant = meantName(name, names);
    const advice = Object.hasOwn(hints, name) ? hints[name] : meant && `did you mean ${meant}?`;
    if (advice !== undefined) warnOnce(`Unknown option ${name} is ignored: ${advice}`);
  }
}

/** The supported name that an unknown one is a misspelling of, if any. */
export function meantName(name: string, names: readonly string[]): string | undefined {
  return names.find((known) => isMisspelling(stemOf(name), stemOf(known)));
}

/** A name without its case, separators and unit, so that `delay` matches `delayMs`. */
function stemOf(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, "").replace(/(ms|seconds|bytes)$/, "");
}

/** Whether two names are equal but for one added, dropped, changed or swapped letter. */
function isMisspelling(given: string, known: string): boolean {
  if (given === known) return true;
  if (Math.max(given.length, known.length) < TYPO_LENGTH_MIN) {
    return [...given].sort().join() === [...known].sort().join();
  }
  let start = 0;
  while (given[start] === known[start]) start++;
  const [a, b] = [given.slice(start), known.slice(start)];
  const isSwapped = a[0] === b[1] && a[1] === b[0] && a.slice(2) === b.slice(2);
  return a.slice(1) === b || a === b.slice(1) || a.slice(1) === b.slice(1) || isSwapped;
}
