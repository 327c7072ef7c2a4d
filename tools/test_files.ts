/** Finds the test files, and tells the unit tests from the others. */
import { posix } from "node:path";
import { isFile, sourceFiles } from "./source_files.ts";

const STARTS_PROGRAM = /\bDeno\.Command\b|"node:child_process"|\blacks\(/;
/** This helper starts Deno only once per machine, to install packages. */
const PACKAGE_LOADER = "tests/support/packages/require_package.ts";
const LONG_SIMULATION =
  /^tests\/(?:simulator|chaos)\/(?!mutants\/)|\/(?:ordered_|job_)?simulation_test\.ts$/;
/** Other files that simulate many runs, or a large store, and so are no unit tests. */
export const LONG_TESTS: readonly string[] = [
  "extras/bucket/conditions",
  "backend/serverless/expiry_backlog",
  "backend/serverless/paged/bounded_work",
  "backend/serverless/paged/byte_limit",
  "backend/serverless/paged/full_storage",
  "backend/serverless/sqlite/paged",
  "core/state_machine/paged/against_memory",
  "dashboard/recorder",
  "dashboard/stories",
  "endurance/retained_memory",
  "server/cli/delete_in_parts",
  "server/cli/key_file_reader",
  "server/verify/verify_command",
  "testing/simulate",
].map((name) => `tests/${name}_test.ts`);
const RELATIVE_IMPORT = /^(?:import|export)(?! type )[^;=(]*?"(\.[^"]+)";/gm;

const texts = new Map<string, string>();

function textOf(file: string): string {
  if (!texts.has(file)) texts.set(file, isFile(".", file) ? Deno.readTextFileSync(file) : "");
  return texts.get(file)!;
}

/** A test file and everything outside `src/` that it imports, directly or not. */
export function withHelpers(file: string): string[] {
  const found = new Set([file]);
  for (const each of found) {
    for (const [, specifier] of textOf(each).matchAll(RELATIVE_IMPORT)) {
      const path = posix.join(posix.dirname(each), specifier);
      if (!path.startsWith("src/")) found.add(path);
    }
  }
  return [...found];
}

function startsProgram(file: string): boolean {
  return withHelpers(file).some((each) =>
    each !== PACKAGE_LOADER && STARTS_PROGRAM.test(textOf(each))
  );
}

/** Whether a test file is a long simulation, which runs in virtual time and starts no program. */
export function isSimulation(file: string): boolean {
  return LONG_SIMULATION.test(file) && !startsProgram(file);
}

/** Whether a test file starts no program and is not a long simulation. */
export function isUnitTest(file: string): boolean {
  return !LONG_SIMULATION.test(file) && !LONG_TESTS.includes(file) && !startsProgram(file);
}

/** The test files below `folder`. */
export function testFiles(folder: string): string[] {
  return sourceFiles(".", posix.join(folder, "."), /_test\.tsx?$/);
}
