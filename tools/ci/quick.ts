/** The quick run, which is the README's test command. It may need only Node.js and git. */
import { isFile } from "../source_files.ts";
import { isUnitTest, testFiles } from "../test_files.ts";
import { fileJob, inRun, type Job, unitJobs } from "../test_jobs.ts";

/** The core's folders. The gate runs the unit tests of all the others. */
export const CORE_FOLDERS: readonly string[] = [
  "base",
  "proto",
  "core",
  "storage",
  "client/recipes",
]
  .map((folder) => `tests/${folder}/`);

/** Tests of real programs, each with a part of its title. The full run has their whole files. */
export const SMOKE_TESTS: Readonly<Record<string, string>> = {
  "tests/e2e/calls_test.ts": "when the leader is killed",
  "tests/e2e/start_test.ts": "kvorum start runs three members",
  "tests/docs/readme_test.ts": "README.md",
  "tests/backend/serverless/sqlite/sqlite_test.ts": "keeps the contract",
};

/** Whether the quick run has all tests of a file. */
export function isQuick(file: string): boolean {
  return CORE_FOLDERS.some((folder) => file.startsWith(folder)) && isUnitTest(file);
}

/** The core's unit tests, and the smoke tests. */
export function quickJobs(): Job[] {
  const smoke = Object.entries(SMOKE_TESTS).filter(([file]) => isFile(".", file))
    .map(([file, title]) => fileJob(file, [title]));
  return inRun("quick", [...unitJobs(testFiles("tests").filter(isQuick)), ...smoke]);
}
