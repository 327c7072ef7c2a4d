/**
 * Runs CI's jobs, and ends with the line `N passed, M failed`.
 *
 *     .ci/run [WORD...]                the gate, or its jobs whose names contain a word
 *     .ci/run full [WORD...]           the full run, without the jobs that have passed on this tree
 *     .ci/run changed BASE [WORD...]   the part of the full run for the files changed since BASE
 *     .ci/run measure [WORD...]        the gate, one job at a time; rewrites cpu_seconds.json
 *     --minutes N                      start no job after N minutes; exit with 3 if any remain
 *     --list                           print the jobs instead of running them
 */
import { checkArguments, flag, refuse } from "../program.ts";
import { conclude, runAll } from "../run_plan.ts";
import { say } from "../say.ts";
import type { Job } from "../test_plan.ts";
import { jobsForChanges } from "./changed.ts";
import { measure } from "./cpu_seconds.ts";
import { changedSince, isCheckedOut, treeHash } from "./git.ts";
import { passesOn, recordPass } from "./pass_record.ts";
import { fullJobs, gateJobs } from "./plans.ts";

function named(jobs: readonly Job[], words: readonly string[]): readonly Job[] {
  const unknown = words.find((word) => !jobs.some(({ name }) => name.includes(word)));
  if (unknown !== undefined) refuse(`No job's name contains "${unknown}": see --list`);
  if (words.length === 0) return jobs;
  return jobs.filter(({ name }) => words.some((word) => name.includes(word)));
}

/** Runs or lists jobs, and returns the exit code. */
async function run(jobs: readonly Job[], onPass: (job: Job) => void = () => {}): Promise<number> {
  const minutes = flag("minutes", "Infinity");
  if (!(Number(minutes) >= 0)) refuse(`--minutes must be 0 or more: it is "${minutes}"`);
  if (Deno.args.includes("--list")) {
    for (const { name } of jobs) say(name);
    return 0;
  }
  const runs = await runAll(jobs, { limitMs: Number(minutes) * 60_000, onPass });
  const elapsed = (performance.now() / 60_000).toFixed(1);
  say(`\nRan ${runs.length} of ${jobs.length} jobs in ${elapsed} minutes`);
  return conclude(runs) || (runs.length < jobs.length ? 3 : 0);
}

/** Runs the full run, or with `base` only its jobs for the files changed since that commit. */
function runFull(words: readonly string[], base?: string): Promise<number> {
  const tree = treeHash();
  const all = named(fullJobs(parseInt(tree.slice(0, 7), 16)), words);
  const jobs = base === undefined ? all : jobsForChanges(all, changedSince(base));
  if (!isCheckedOut(tree)) {
    say("The checkout has uncommitted changes, so this run skips no job and records no pass");
    return run(jobs);
  }
  const passes = passesOn(tree);
  const remaining = jobs.filter(({ name }) => !passes.has(name));
  say(`${jobs.length - remaining.length} of ${jobs.length} jobs have passed on tree ${tree}`);
  return run(remaining, ({ name }) => recordPass(tree, name));
}

function main(words: readonly string[]): Promise<number> {
  const [mode, ...rest] = words;
  switch (mode) {
    case "full":
      return runFull(rest);
    case "changed":
      return runFull(rest.slice(1), rest[0] ?? refuse("Name a commit: .ci/run changed BASE"));
    case "measure":
      return (Deno.args.includes("--list") ? run : measure)(named(gateJobs(), rest));
    default:
      return run(named(gateJobs(), words));
  }
}

checkArguments(import.meta.url);
const words = Deno.args.filter((arg, i) =>
  !arg.startsWith("-") && Deno.args[i - 1] !== "--minutes"
);
Deno.exit(await main(words));
