/**
 * Runs the tests and ends with the line `N passed, M failed[, K skipped]`.
 *
 *     deno task test                the tiers unit and smoke, with costly tests at a smaller size
 *     deno task test --tier=A,B     these tiers: unit, sized, smoke, slow, soak, node, bun, or all
 *     deno task test --verbose      also print every test and its output
 *     deno task test PATH [FLAGS]   these files or folders, with the flags of `deno test`
 *     deno task test --filter=TEXT  the tests of any tier whose names contain TEXT
 *
 * When CI is set, a skipped test is a failure unless its name matches the regular expression in
 * KVORUM_EXPECTED_SKIPS. Types are not checked here: see `deno task ok types`.
 */
import { statSync } from "node:fs";
import { checkArguments, isHelp } from "./program.ts";
import { type Run, runJob, writeEntry } from "./run_job.ts";
import { conclude, runAll } from "./run_plan.ts";
import { print, say } from "./say.ts";
import { asQuick, byFolder, isUnitTest, jobsOf, testFiles, TIERS } from "./test_plan.ts";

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
  const grouped = [...byFolder(found.filter(isUnitTest))];
  const files = [
    ...grouped.map(([folder, files]) => writeEntry(folder, files)),
    ...found.filter((file) => !isUnitTest(file)),
  ];
  // Deno reports a folder without tests.
  const flags = files.length === 0
    ? args
    : args.filter((arg, at) => !(isPath(arg, at) && folders.includes(arg)));
  return runJob({ name: "", files, flags, env: {} }, print);
}

async function main(given: readonly string[]): Promise<number> {
  const args = given.filter((arg) => arg !== "--verbose");
  const [first = "--tier=unit,smoke", ...flags] = args;
  const wanted = /^--tier=(.*)/.exec(first)?.[1].split(",");
  if (wanted === undefined) return conclude([await runArguments(args)]);
  const unknown = wanted.find((name) => ![...TIERS, "all"].includes(name));
  if (unknown !== undefined) {
    say(`Unknown tier "${unknown}". Tiers: ${TIERS.join(", ")}, all.`);
    return 2;
  }
  const tiers = TIERS.filter((tier) => wanted.includes(tier) || wanted.includes("all"));
  // The tier `unit` includes `sized`.
  const jobs = tiers.filter((tier) => tier !== "sized" || !tiers.includes("unit"))
    .flatMap(jobsOf)
    .map((job) => ({ ...job, flags: [...job.flags, ...flags] }));
  const sizedJobs = args.length === 0 ? jobs.map(asQuick) : jobs;
  return conclude(await runAll(sizedJobs, { isVerbose: given.includes("--verbose") }));
}

if (import.meta.main) {
  // All other flags belong to `deno test`.
  checkArguments(import.meta.url, Deno.args.filter(isHelp));
  const args = Deno.args.filter((arg) => arg !== "--no-check");
  Deno.exit(await main(args));
}
