/** Long enough for a heavily loaded machine. */
const TIMEOUT_MS = 60_000;

/** Yields to the event loop once. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 0));
}

/**
 * Polls until `condition` holds, at intervals that grow to 100 ms. Throws after a minute.
 *
 * @param intervalMs A fixed interval instead, for a condition that is costly to evaluate.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  intervalMs?: number,
): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  for (let pauseMs = 0; !await condition(); pauseMs = Math.min(pauseMs + 1, 100)) {
    if (performance.now() > endMs) throw new Error(`Timed out waiting for ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, intervalMs ?? pauseMs));
  }
}
