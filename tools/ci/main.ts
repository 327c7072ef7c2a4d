/**
 * Runs CI's jobs, and ends with the line `N passed, M failed`.
 *
 *     .ci/run [WORD...]        the gate, or its jobs whose names contain a word
 *     .ci/run full [WORD...]   the full run, without the jobs that have passed on this tree
 *     --minutes N              start no job after N minutes; exit with 3 if any remain
 *     --list                   print the jobs instead of running them
 *
 * A skipped test counts as a failure, because .ci/install provides every program.
 */
import { checkArguments, flag, refuse } from "../program.ts";
import { conclude, runAll } from "../run_plan.ts";
import { say } from "../say.ts";
import type { Job } from "../test_jobs.ts";
import { fullJobs } from "./full.ts";
import { gateJobs } from "./gate.ts";
import { isCheckedOut, treeHash } from "./git.ts";
import { passesOn, recordPass } from "./pass_record.ts";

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
  return conclude(runs, { allowsSkips: false }) || (runs.length < jobs.length ? 3 : 0);
}

function runFull(words: readonly string[]): Promise<number> {
  const tree = treeHash();
  const jobs = named(fullJobs(parseInt(tree.slice(0, 7), 16)), words);
  if (!isCheckedOut(tree)) {
    say("The checkout has uncommitted changes, so this run skips no job and records no pass");
    return run(jobs);
  }
  const passes = passesOn(tree);
  const remaining = jobs.filter(({ name }) => !passes.has(name));
  say(`${jobs.length - remaining.length} of ${jobs.length} jobs have passed on tree ${tree}`);
  return run(remaining, ({ name }) => recordPass(tree, name));
}

checkArguments(import.meta.url);
const words = Deno.args.filter((arg, i) =>
  !arg.startsWith("-") && Deno.args[i - 1] !== "--minutes"
);
Deno.exit(await (words[0] === "full" ? runFull(words.slice(1)) : run(named(gateJobs(), words))));
