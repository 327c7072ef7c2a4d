/**
 * Runs tests, and ends with the line `N passed, M failed[, K skipped]`.
 *
 *     deno task test                the quick run
 *     deno task test PATH [FLAGS]   these files or folders, with the flags of `deno test`
 *     deno task test --filter=TEXT  the tests whose names contain TEXT
 *
 * With KVORUM_RUN=full, the named tests have their full size. See also `.ci/run --help`.
 */
import { statSync } from "node:fs";
import { quickJobs } from "./ci/quick.ts";
import { checkArguments, isHelp } from "./program.ts";
import { type Run, runJob, writeEntry } from "./run_job.ts";
import { conclude, runAll } from "./run_plan.ts";
import { print } from "./say.ts";
import { isUnitTest, testFiles } from "./test_files.ts";
import { unitJobs } from "./test_jobs.ts";

/** Passes `args` to one `deno test` process, with an entry in place of a folder's unit tests. */
function runArguments(args: readonly string[]): Promise<Run> {
  const statOf = (path: string) => statSync(path, { throwIfNoEntry: false });
  const isPath = (arg: string, at: number) => !arg.startsWith("-") && args[at - 1] !== "--filter";
  const paths = args.some(isPath) ? args.filter(isPath) : ["tests"];
  // An entry would hide its files from --ignore.
  const mayGroup = !args.some((arg) => arg.startsWith("--ignore"));
  const folders = paths.filter((path) =>
    mayGroup && /^tests\b/.test(path) && statOf(path)?.isDirectory()
  );
  const found = [...new Set(folders.flatMap(testFiles))];
  const files = [
    ...unitJobs(found).map(({ name, files }) => writeEntry(name, files)),
    ...found.filter((file) => !isUnitTest(file)),
  ];
  // Deno reports a folder without tests.
  const flags = files.length === 0
    ? args
    : args.filter((arg, at) => !(isPath(arg, at) && folders.includes(arg)));
  return runJob({ name: "", files, flags, env: {} }, print);
}

if (import.meta.main) {
  // All other flags belong to `deno test`.
  checkArguments(import.meta.url, Deno.args.filter(isHelp));
  const args = Deno.args.filter((arg) => arg !== "--no-check");
  const runs = args.length === 0 ? await runAll(quickJobs()) : [await runArguments(args)];
  Deno.exit(conclude(runs, { allowsSkips: true }));
}
