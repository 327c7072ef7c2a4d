/** Returns null instead of throwing, for probes whose failure means "not available". */
export function attempt<T>(probe: () => T): T | null {
  try {
    return probe();
  } catch {
    return null;
  }
}
