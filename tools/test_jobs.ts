/** The jobs that test files become. Each job is one process. */
import { CONTRACT_TEST } from "./contract_runs.ts";
import { isSimulation, isUnitTest } from "./test_files.ts";

/** The work of one process. */
export interface Job {
  readonly name: string;
  readonly files: readonly string[];
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Runs in place of `deno test`. */
  readonly command?: readonly string[];
  /** Whether the job never waits in real time, so that it can run while the others wait. */
  readonly isBackground?: boolean;
}

/** The folders whose unit tests take long enough for a process of their own. */
const OWN_PROCESS = /^tests\/(?:api|backend|client|core|extras|host)(?=\/)/;

/** Collects garbage less often, and on one thread, because all cores are busy. */
function largeHeap(semiSpaceMib: number): string {
  const flags = [
    "--single-threaded-gc",
    `--min-semi-space-size=${semiSpaceMib}`,
    `--max-semi-space-size=${semiSpaceMib}`,
    "--initial-old-space-size=256",
  ];
  return `--v8-flags=${flags.join()}`;
}

/** The flag that selects the tests whose titles contain one of `texts`. */
export function filterFor(texts: readonly string[]): string {
  const patterns = texts.map((text) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return `--filter=/${[...new Set(patterns)].join("|")}/`;
}

/** The few jobs that the unit tests among `files` share, because each loads the product again. */
export function unitJobs(files: readonly string[]): Job[] {
  const nameOf = (file: string) =>
    `unit tests in ${OWN_PROCESS.exec(file)?.[0] ?? "other folders"}`;
  return [...Map.groupBy(files.filter(isUnitTest), nameOf)]
    .map(([name, files]) => ({ name, files, flags: [largeHeap(16)], env: {} }));
}

/** The job of one file, or of its tests whose titles contain one of `titles`. */
export function fileJob(file: string, titles?: readonly string[]): Job {
  const isBackground = isSimulation(file);
  const flags = [...titles ? [filterFor(titles)] : [], ...isBackground ? [largeHeap(64)] : []];
  return { name: file, files: [file], flags, env: {}, isBackground };
}

/** The job of one run of the contract suite. */
export function contractJob(run: string): Job {
  const flags = [`--filter=/^${run} keeps/`];
  return { name: `contract on ${run}`, files: [CONTRACT_TEST], flags, env: {} };
}

/** The job of a command. */
export function commandJob(name: string, ...command: string[]): Job {
  return { name, command, files: [], flags: [], env: {} };
}

/** Tells the jobs' tests which run they are part of. See `tests/support/size.ts`. */
export function inRun(run: "quick" | "gate" | "full", jobs: readonly Job[]): Job[] {
  return jobs.map((job) => ({ ...job, env: { ...job.env, KVORUM_RUN: run } }));
}
