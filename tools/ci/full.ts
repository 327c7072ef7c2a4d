/** The full run: every check, every test at its full size, new seeds and the mutants. */
import { CONTRACT_RUNS, CONTRACT_TEST } from "../contract_runs.ts";
import { isFile } from "../source_files.ts";
import { isUnitTest, testFiles } from "../test_files.ts";
import { commandJob, contractJob, fileJob, inRun, type Job, unitJobs } from "../test_jobs.ts";
import { FIRST_JOBS } from "./gate.ts";

/** The sweep and the mutants are split into jobs of a few minutes, so that a run can resume. */
const SWEEP_JOB_COUNT = 5;
const SEEDS_PER_SWEEP_JOB = 5;
const MUTANT_JOB_COUNT = 30;

/** The server tests that `tests/runtimes/on_RUNTIME.txt` lists, with servers on that runtime. */
function jobsOn(runtime: string): Job[] {
  const list = `tests/runtimes/on_${runtime}.txt`;
  const files = isFile(".", list) ? Deno.readTextFileSync(list).trim().split("\n") : [];
  const env = { KVORUM_TEST_RUNTIME: runtime };
  return files.map((file) => ({ ...fileJob(file), name: `${file} on ${runtime}`, env }));
}

/** The jobs of the full run, whose sweep starts at `firstSeed`. */
export function fullJobs(firstSeed: number): Job[] {
  const files = testFiles("tests");
  const tests = [
    ...unitJobs(files),
    ...CONTRACT_RUNS.map(contractJob),
    ...files.filter((file) => !isUnitTest(file) && file !== CONTRACT_TEST)
      .map((file) => fileJob(file)),
    ...["node", "bun"].flatMap(jobsOn),
  ];
  const sweeps = Array.from({ length: SWEEP_JOB_COUNT }, (_, i) => {
    const seeds = [
      `--runs=${SEEDS_PER_SWEEP_JOB}`,
      `--seed=${firstSeed + i * SEEDS_PER_SWEEP_JOB}`,
    ];
    const name = `sweep ${i + 1}/${SWEEP_JOB_COUNT}`;
    return commandJob(name, "deno", "task", "sweep", "--jobs=1", ...seeds);
  });
  const mutants = Array.from({ length: MUTANT_JOB_COUNT }, (_, i) => {
    const part = `${i + 1}/${MUTANT_JOB_COUNT}`;
    return commandJob(`mutants ${part}`, "deno", "task", "sim:mutants", "--part", part);
  });
  const checks = commandJob("checks", "deno", "task", "ok", "checks");
  return [...FIRST_JOBS, checks, ...inRun("full", tests), ...sweeps, ...mutants];
}
