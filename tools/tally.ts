/** Parses the output of `deno test`. */

/** The result of a test run. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** The last line that Deno prints: `ok | 3 passed (2 steps) | 0 failed | 1 ignored (12ms)`. */
const SUMMARY =
  /^(?:ok|FAILED) \| (\d+) passed.*? \| (\d+) failed(?:.*? \| (\d+) ignored)?.*\(.*\)$/gm;

/**
 * Counts the tests in `output`. A run that exited with an error has at least one failure, even
 * without a summary: a missing module stops it before the first test.
 */
export function tallyOf(output: string, ok: boolean): Tally {
  const summary = [...output.matchAll(SUMMARY)].at(-1);
  const [passed, failed, ignored] = [1, 2, 3].map((group) => Number(summary?.[group] ?? 0));
  // The summary's number omits the skipped steps.
  const skipped = Math.max(ignored, skippedIn(output).length);
  return { passed, failed: ok ? failed : Math.max(failed, 1), skipped };
}

/** Reads the last {@linkcode tallyLine} of a command. A command without one counts as one test. */
export function tallyOfCommand(output: string, ok: boolean): Tally {
  const line = [...output.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm)].at(-1);
  if (line === undefined) return { passed: ok ? 1 : 0, failed: ok ? 0 : 1, skipped: 0 };
  const [passed, failed, skipped] = [1, 2, 3].map((group) => Number(line[group] ?? 0));
  return { passed, failed: ok ? failed : Math.max(failed, 1), skipped };
}

/** The names of the skipped tests and steps in `output`. */
export function skippedIn(output: string): string[] {
  return [...output.matchAll(/^ *(.*) \.\.\. ignored \(.*\)$/gm)].map(([, name]) => name);
}

/** Removes the notices of slow tests, which Deno prints between a test's name and its result. */
export function withoutSlowNotices(output: string): string {
  return output.replace(/(?<= \.\.\.)(?:'.*' has been running for over \(.*\)\n)+/g, "");
}

/** The names of the failed tests and steps in `output`. */
export function failedIn(output: string): string[] {
  return [...output.matchAll(/^ *(.*) \.\.\. FAILED\b.*$/gm)].map(([, name]) => name);
}

/** The last line of a run, which CI reads. */
export function tallyLine({ passed, failed, skipped }: Tally): string {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
}

/** The failed tests of `output` and then their errors; all of it if the run did not finish. */
export function failuresIn(output: string): string {
  // Each directory runs in its own process and has its own list.
  const found = [...output.matchAll(/^ ERRORS $(.*?)^ FAILURES $(.*?)(?:^FAILED \| |(?![^]))/gms)];
  return found.length === 0
    ? output.replace(/^Check .*\n/gm, "")
    : found.map(([, why, which]) => `${which.trim()}\n\n${why.trim()}`).join("\n\n");
}
