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
import { type Job, runsAlone, runsInBackground } from "./test_plan.ts";

/** Options of {@linkcode runAll}. */
export interface PlanOptions {
  /** Whether to print every test and its output. */
  readonly isVerbose?: boolean;
  /** Whether to run one job at a time, in the given order. */
  readonly isSerial?: boolean;
  /** No job starts after this time. Running jobs finish. */
  readonly limitMs?: number;
  /** Receives each job that has passed. */
  readonly onPass?: (job: Job) => void;
}

/** How many of the slowest processes are listed again at the end. */
const SLOWEST_COUNT = 10;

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
 * server or a page. Long simulations fill the remaining gaps.
 */
export async function runAll(jobs: readonly Job[], options: PlanOptions): Promise<Run[]> {
  const { isVerbose = false, isSerial = false, limitMs = Infinity, onPass } = options;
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
      if (finished.failed === 0 && unexpectedSkips([finished]).length === 0) onPass?.(job);
      if (isVerbose) say(finished.output);
      // CI may end a run before its summary.
      else if (finished.failed > 0 && Deno.env.has("CI")) say(failuresIn(finished.output));
      say(timeLine(finished));
    }
  };
  const pool = (waiting: Iterable<Job>) =>
    Promise.all(Array.from({ length: navigator.hardwareConcurrency + 1 }, () => worker(waiting)));
  if (isSerial) await worker(jobs);
  else {
    const simulations = jobs.filter(runsInBackground).values();
    const background = worker(simulations, true);
    await worker(jobs.filter(runsAlone));
    await pool(jobs.filter((job) => !runsAlone(job) && !runsInBackground(job)).values());
    await Promise.all([pool(simulations), background]);
  }
  Deno.removeSignalListener("SIGTERM", stop);
  if (runs.length > SLOWEST_COUNT) {
    const slowest = runs.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_COUNT);
    say(["\nThe slowest processes:", ...slowest.map(timeLine)].join("\n"));
  }
  for (const { job, failed, output } of runs) {
    if (failed === 0) continue;
    const commands = replayCommands(job, output).map((command) => `  ${command}`);
    say([`\nFailed in ${job.name}:`, ...commands, failuresIn(output)].join("\n"));
  }
  return runs;
}

function timeLine(run: Run): string {
  const cpu = run.cpuSeconds === null ? "" : `${run.cpuSeconds.toFixed(0).padStart(5)} s CPU`;
  return `${run.seconds.toFixed(0).padStart(5)} s ${cpu}  ${run.job.name.padEnd(60)} ${
    tallyLine(run)
  }`;
}

function unexpectedSkips(runs: readonly Run[]): string[] {
  if (!Deno.env.has("CI")) return [];
  const expected = Deno.env.get("KVORUM_EXPECTED_SKIPS");
  return runs.flatMap(({ output }) => skippedIn(output))
    .filter((name) => !expected || !new RegExp(expected).test(name));
}

/** Prints the tally and returns the exit code. */
export function conclude(runs: readonly Run[]): number {
  const skips = unexpectedSkips(runs);
  for (const name of skips) say(`Skipped in CI, which counts as a failure: ${name}`);
  const sum = (key: keyof Tally) => runs.reduce((total, each) => total + each[key], 0);
  const failed = sum("failed") + skips.length;
  const skipped = Math.max(0, sum("skipped") - skips.length);
  say(tallyLine({ passed: sum("passed"), failed, skipped }));
  return failed === 0 ? 0 : 1;
}
