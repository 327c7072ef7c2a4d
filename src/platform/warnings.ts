/** The library's warnings, and where they go. */

/** Every copy of the library shares the handler, because a bundler may include it twice. */
const HANDLER = /* @__PURE__ */ Symbol.for("kvorum.warningHandler");

/** The warnings that {@linkcode warnOnce} has logged. */
const logged = /* @__PURE__ */ new Set<string>();
/** Bounds that set. A program with more distinct mistakes sees the first ones. */
const WARNINGS_MAX = 100;

/**
 * Passes the library's warnings to a function instead of the console, for the whole process, page
 * or worker. It also receives the warnings of a store without `onEvent`, and of an embedded member
 * without `onError`.
 *
 * If the handler throws or rejects, the warning and that error go to the console, and the call that
 * warned is unaffected.
 *
 * @param handler Receives the text of each warning. `null` restores the console.
 * @throws {TypeError} if it is neither a function nor `null`
 *
 * @example Log warnings as JSON
 * ```ts
 * import { setWarningHandler } from "@kvorum/kvorum";
 *
 * setWarningHandler((message) => console.log(JSON.stringify({ level: "warn", message })));
 * setWarningHandler(null);
 * ```
 */
export function setWarningHandler(handler: ((message: string) => void) | null): void {
  if (handler !== null && typeof handler !== "function") {
    throw new TypeError(`Invalid handler: expected a function or null, got ${typeof handler}`);
  }
  Reflect.set(globalThis, HANDLER, handler);
}

/**
 * Passes a warning to the program's handler.
 * @param log Logs the warning if there is no handler, or if the handler fails.
 */
export function warn(problem: string, log: (problem: string) => void = logWarning): void {
  const handler = Reflect.get(globalThis, HANDLER);
  if (!handler) return log(problem);
  new Promise((resolve) => resolve(handler(problem))).catch((error) => {
    log(problem);
    // deno-lint-ignore no-console -- the handler has failed, and its error must not reach the call
    console.error("kvorum: The warning handler failed:", error);
  });
}

/** Warns of a problem, unless this process has done so before. */
export function warnOnce(problem: string): void {
  if (logged.has(problem) || logged.size >= WARNINGS_MAX) return;
  logged.add(problem);
  warn(problem);
}

/** Logs a failure that has no caller to receive it. */
export function logError(error: unknown): void {
  // deno-lint-ignore no-console -- failures must be visible
  console.error("kvorum:", error);
}

function logWarning(problem: string): void {
  // deno-lint-ignore no-console -- the call proceeds, so there is no error to carry the warning
  console.warn("kvorum: %s", problem);
}

/** Lets each warning be logged again, for tests that share a process. */
export function forgetWarnings(): void {
  logged.clear();
}
