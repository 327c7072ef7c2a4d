/** The jobs of the gate and of the full run. */
import { type Job, jobsOf, slowestFirst } from "../test_plan.ts";
import { gateTestJobs } from "./gate.ts";

/** The sweep and the mutants are split into jobs of a few minutes, so that a run can resume. */
const SWEEP_JOB_COUNT = 5;
const SEEDS_PER_SWEEP_JOB = 5;
const MUTANT_JOB_COUNT = 30;

function commandJob(name: string, line: string): Job {
  return { name, command: line.split(" "), files: [], flags: [], env: {} };
}

/** Builds the package and the command, which most other jobs need. */
export const BUILD: Job = commandJob("build", "deno run -A --no-check tools/ci/build.ts");

/** The jobs that the gate and the full run have in common. */
export const SHARED_JOBS: readonly Job[] = [
  commandJob("fresh", "bash .ci/fresh npx -y deno@2.9.11 task test"),
  commandJob("checks", "deno task ok checks"),
  BUILD,
  commandJob("test files", "deno run -A --no-check tools/load_tests.ts"),
];

/** The gate: the README's command, the checks, and the tests of `gate.ts`. */
export function gateJobs(): Job[] {
  return [...SHARED_JOBS, ...slowestFirst(gateTestJobs())];
}

/** The full run: every file in its long form, a sweep from `firstSeed`, and the mutants. */
export function fullJobs(firstSeed: number): Job[] {
  const tests = (["soak", "slow", "node", "bun", "sized"] as const).flatMap(jobsOf);
  const sweeps = Array.from({ length: SWEEP_JOB_COUNT }, (_, i) => {
    const seeds = `--runs ${SEEDS_PER_SWEEP_JOB} --seed ${firstSeed + i * SEEDS_PER_SWEEP_JOB}`;
    return commandJob(`sweep ${i + 1}/${SWEEP_JOB_COUNT}`, `deno task sweep --jobs 1 ${seeds}`);
  });
  const mutants = Array.from({ length: MUTANT_JOB_COUNT }, (_, i) => {
    const part = `${i + 1}/${MUTANT_JOB_COUNT}`;
    return commandJob(`mutants ${part}`, `deno task sim:mutants --part ${part}`);
  });
  return [...SHARED_JOBS, ...slowestFirst(tests), ...sweeps, ...mutants];
}
