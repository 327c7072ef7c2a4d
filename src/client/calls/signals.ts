/** A signal that follows other signals until it is released. */
export interface LinkedSignal {
  readonly signal: AbortSignal;
  abort(reason?: unknown): void;
  /** Detaches it from its sources. */
  release(): void;
}

/**
 * The reason for ending work whose outcome no caller sees. `abort()` without a reason creates an
 * error with a stack trace, which is slow.
 */
export const NO_REASON: Error = /* @__PURE__ */ new DOMException("No longer needed", "AbortError");

/** One listener per source, however many calls share it: Node warns from the eleventh on. */
const dependents = /* @__PURE__ */ new WeakMap<AbortSignal, Set<AbortController>>();

/** Why not `this`: a Worker leaves it unset before the compatibility date 2025-08-01. */
function onAbort({ target }: Event): void {
  const source = target as AbortSignal;
  for (const controller of dependents.get(source) ?? []) controller.abort(source.reason);
}

/**
 * Like `AbortSignal.any`, whose result stays in memory as long as it has a listener and a source
 * lives. The caller must release the result.
 */
export function linkSignals(...given: readonly (AbortSignal | null | undefined)[]): LinkedSignal {
  const controller = new AbortController();
  const sources = given.filter((source) => !!source);
  for (const source of sources) {
    if (source.aborted) controller.abort(source.reason);
    dependents.set(source, (dependents.get(source) ?? new Set()).add(controller));
    source.addEventListener("abort", onAbort);
  }
  return {
    signal: controller.signal,
    abort: (reason) => controller.abort(reason),
    release() {
      for (const source of sources) {
        const controllers = dependents.get(source);
        controllers?.delete(controller);
        if (controllers?.size === 0) source.removeEventListener("abort", onAbort);
      }
    },
  };
}

/** Runs a function with a signal that aborts when any of the sources does. */
export async function withSignals<T>(
  sources: readonly (AbortSignal | null | undefined)[],
  run: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  const linked = linkSignals(...sources);
  try {
    return await run(linked.signal);
  } finally {
    linked.release();
  }
}

/** Errors wrapped more deeply than this are not searched for an abort. */
const CAUSE_DEPTH_MAX = 8;
/** The names and codes that libraries give an abort, such as `AbortError` and `ERR_CANCELED`. */
const ABORT_NAME = /abort|cancel/i;

/** An error, and the errors that it wraps. */
function causesOf(error: unknown): unknown[] {
  const causes = [];
  for (; causes.length < CAUSE_DEPTH_MAX && error !== undefined; error = Object(error).cause) {
    causes.push(error);
  }
  return causes;
}

/** Whether an error is the reason of an aborted signal, or wraps it. */
export function isReasonOf(error: unknown, signal: AbortSignal): boolean {
  return signal.aborted && causesOf(error).includes(signal.reason);
}

/** Whether an error only reports that the signal has aborted, possibly in a library's own way. */
export function isAbortOf(error: unknown, signal: AbortSignal): boolean {
  if (isReasonOf(error, signal)) return true;
  return signal.aborted &&
    causesOf(error).map(Object).some(({ name, code }) => ABORT_NAME.test(`${name} ${code}`));
}
