/** Runs a list of jobs, several at a time, and reports their results. */
import { installBundler } from "./bundler.ts";
import { replayCommands } from "./replay_commands.ts";
import { type Run, runJob, writeEntry } from "./run_job.ts";
import { say } from "./say.ts";
import {
  failedIn,
  failuresIn,
  skippedIn,
  type Tally,
  tallyLine,
  withoutSlowNotices,
} from "./tally.ts";
import type { Job } from "./test_jobs.ts";

/** Options of {@linkcode runAll}. */
export interface PlanOptions {
  /** No job starts after this time. Running jobs finish. */
  readonly limitMs?: number;
  /** Receives each job that has passed. */
  readonly onPass?: (job: Job) => void;
}

/** How many of the slowest jobs are listed again at the end. */
const SLOWEST_COUNT = 10;

/** The rolling upgrade allows no failed call, although its leases last only 2 s. */
function runsAlone({ files }: Job): boolean {
  return files.includes("tests/upgrade/upgrade_test.ts");
}

/** Returns a reader of a job's output that names each failed test at once. */
function failureReporter(job: string): (text: string) => void {
  let rest = "";
  return (text) => {
    rest = withoutSlowNotices(rest + text);
    const end = rest.lastIndexOf("\n") + 1;
    for (const test of failedIn(rest.slice(0, end))) say(`FAILED in ${job}: ${test}`);
    rest = rest.slice(end);
  };
}

/**
 * Runs one more job at a time than there are cores: tests spend much of their time waiting for a
 * server or a page. Background jobs fill the remaining gaps.
 */
export async function runAll(jobs: readonly Job[], options: PlanOptions = {}): Promise<Run[]> {
  const { limitMs = Infinity, onPass } = options;
  await installBundler();
  let endMs = performance.now() + limitMs;
  const stop = () => endMs = 0;
  Deno.addSignalListener("SIGTERM", stop);
  const runs: Run[] = [];
  const worker = async (waiting: Iterable<Job>, isBackground = false): Promise<void> => {
    for (const job of waiting) {
      if (performance.now() >= endMs) return;
      const files = job.files.length > 1 ? [writeEntry(job.name, job.files)] : job.files;
      const finished = await runJob({ ...job, files }, failureReporter(job.name), isBackground);
      runs.push({ ...finished, job });
      if (finished.failed === 0 && finished.skipped === 0) onPass?.(job);
      // CI may end a run before its summary.
      if (finished.failed > 0 && Deno.env.has("CI")) say(failuresIn(finished.output));
      say(timeLine(finished));
    }
  };
  const pool = (waiting: Iterable<Job>) =>
    Promise.all(Array.from({ length: navigator.hardwareConcurrency + 1 }, () => worker(waiting)));
  const fillers = jobs.filter((job) => job.isBackground).values();
  const background = worker(fillers, true);
  await worker(jobs.filter(runsAlone));
  await pool(jobs.filter((job) => !runsAlone(job) && !job.isBackground).values());
  await Promise.all([pool(fillers), background]);
  Deno.removeSignalListener("SIGTERM", stop);
  if (runs.length > SLOWEST_COUNT) {
    const slowest = runs.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_COUNT);
    say(["\nThe slowest jobs:", ...slowest.map(timeLine)].join("\n"));
  }
  for (const { job, failed, output } of runs) {
    if (failed === 0) continue;
    const commands = replayCommands(job, output).map((command) => `  ${command}`);
    say([`\nFailed in ${job.name}:`, ...commands, failuresIn(output)].join("\n"));
  }
  const cpuSeconds = runs.reduce((total, run) => total + (run.cpuSeconds ?? 0), 0);
  const cpu = cpuSeconds === 0 ? "" : `, with ${cpuSeconds.toFixed(0)} s of CPU time`;
  const seconds = (performance.now() / 1_000).toFixed(0);
  say(`\nRan ${runs.length} of ${jobs.length} jobs in ${seconds} s${cpu}`);
  return runs;
}

function timeLine(run: Run): string {
  const cpu = run.cpuSeconds === null ? "" : `${run.cpuSeconds.toFixed(0).padStart(5)} s CPU`;
  return `${run.seconds.toFixed(0).padStart(5)} s ${cpu}  ${run.job.name.padEnd(60)} ${
    tallyLine(run)
  }`;
}

/** Prints the tally and returns the exit code. */
export function conclude(runs: readonly Run[], { allowsSkips }: { allowsSkips: boolean }): number {
  const sum = (key: keyof Tally) => runs.reduce((total, each) => total + each[key], 0);
  const [passed, failed, skipped] = [sum("passed"), sum("failed"), sum("skipped")];
  const skipping = allowsSkips ? [] : runs.filter((run) => run.skipped > 0);
  for (const { job, output } of skipping) {
    say(`A skip counts as a failure: ${[job.name, ...skippedIn(output)].join(": ")}`);
  }
  const tally = allowsSkips
    ? { passed, failed, skipped }
    : { passed, failed: failed + skipped, skipped: 0 };
  say(tallyLine(tally));
  return tally.failed === 0 ? 0 : 1;
}
