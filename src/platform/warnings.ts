/** Warnings about the arguments of calls that proceed anyway. */

/** The warnings that {@linkcode warnOnce} has logged. */
const logged = /* @__PURE__ */ new Set<string>();
/** Bounds that set. A program with more distinct mistakes sees the first ones. */
const WARNINGS_MAX = 100;

/** Logs a problem, unless this process has logged it before. */
export function warnOnce(problem: string): void {
  if (logged.has(problem) || logged.size >= WARNINGS_MAX) return;
  logged.add(problem);
  // deno-lint-ignore no-console -- the call proceeds, so there is no error to carry the warning
  console.warn("kvorum: %s", problem);
}

/** Lets each warning be logged again, for tests that share a process. */
export function forgetWarnings(): void {
  logged.clear();
}
