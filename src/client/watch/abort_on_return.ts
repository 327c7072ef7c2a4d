import { linkSignals, NO_REASON } from "../calls/signals.ts";

/**
 * Wraps a generator so that `return()` interrupts its wait. Why: a plain generator ends only after
 * its next value, which may never come, as when the reader of a `ReadableStream.from` cancels.
 *
 * @param generate Must stop waiting when its first signal aborts. The second aborts only on
 * `return()`, and tells it that a value it has already taken has no consumer.
 */
export function abortOnReturn<T>(
  { signal }: { readonly signal?: AbortSignal | null | undefined },
  generate: (signal: AbortSignal, returned: AbortSignal) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const returned = new AbortController();
  const values = (async function* () {
    const linked = linkSignals(returned.signal, signal);
    try {
      yield* generate(linked.signal, returned.signal);
    } catch (error) {
      if (!returned.signal.aborted) throw error;
    } finally {
      linked.release();
    }
  })();
  const originalReturn = values.return;
  values.return = (value) => {
    returned.abort(NO_REASON);
    return originalReturn.call(values, value);
  };
  return values;
}
