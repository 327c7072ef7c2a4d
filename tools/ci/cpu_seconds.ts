/** Measures and reads the committed CPU time of each job of the gate. */
import { readFileSync, writeFileSync } from "node:fs";
import { refuse } from "../program.ts";
import { conclude, runAll } from "../run_plan.ts";
import { say } from "../say.ts";
import type { Job } from "../test_plan.ts";
import { BUILD, gateJobs } from "./plans.ts";

/** The gate's budget. Two cores finish this much in 15 minutes. */
export const GATE_CPU_SECONDS_MAX = 24 * 60;

const PATH = new URL("cpu_seconds.json", import.meta.url);

/** The committed seconds, by the job's name. */
export function readCpuSeconds(): Record<string, number> {
  return JSON.parse(readFileSync(PATH, "utf8"));
}

/** The sum of the committed seconds. */
export function totalCpuSeconds(): number {
  return Object.values(readCpuSeconds()).reduce((sum, seconds) => sum + seconds, 0);
}

/** Gives a command empty caches in `directory`. A cache would hide most of a build or a check. */
function uncached(job: Job, directory: string): Job {
  if (job.command === undefined) return job;
  return { ...job, env: { ...job.env, XDG_CACHE_HOME: directory, DENO_DIR: `${directory}/deno` } };
}

/** Runs jobs one at a time, records the time of each that passes, and returns the exit code. */
export async function measure(jobs: readonly Job[]): Promise<number> {
  if (Deno.build.os !== "linux") refuse("Only Linux reports the CPU time of a job");
  const caches = Deno.makeTempDirSync({ prefix: "kvorum-measure-" });
  addEventListener("unload", () => Deno.removeSync(caches, { recursive: true }));
  // The first test would otherwise pay for the build.
  const warmUp = jobs.some(({ files }) => files.length > 0) ? [{ ...BUILD, name: "warm-up" }] : [];
  const measured = jobs.map((job, at) => uncached(job, `${caches}/${at}`));
  const runs = await runAll([...warmUp, ...measured], { isSerial: true });
  const times = readCpuSeconds();
  for (const { job, failed, cpuSeconds } of runs) {
    if (failed === 0) times[job.name] = Math.ceil(cpuSeconds!);
  }
  // The list of keys sorts the file, and drops the jobs that have left the gate.
  const names = gateJobs().map(({ name }) => name).sort();
  writeFileSync(PATH, `${JSON.stringify(times, names, 2)}\n`);
  say(`\nThe gate takes ${totalCpuSeconds()} of its ${GATE_CPU_SECONDS_MAX} CPU seconds`);
  return conclude(runs);
}
