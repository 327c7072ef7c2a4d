/**
 * Waits in real time, for a test that drives another process. Prefer `until()` or a manual clock.
 */
export function sleep(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs));
}
