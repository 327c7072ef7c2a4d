/**
 * Injects known bugs, one at a time, into a copy of the source, and checks that each one's test
 * fails. The exit code is 1 if a bug goes undetected or a test fails without its bug. Each test has
 * the size at which the gate runs it.
 *
 *     deno task sim:mutants [WORD...]   only mutants whose name or file contains a word
 *     --part K/N                        only the Kth of N equal parts of those
 *     --simulate N                      look for each bug in simulator seeds 1 to N instead
 */
import { checkArguments, flag } from "../../../tools/program.ts";
import { say } from "../../../tools/say.ts";
import { isUnitTest } from "../../../tools/test_files.ts";
import { filterFor } from "../../../tools/test_jobs.ts";
import { copyTree, type Mutant, mutate, sourceOf } from "./mutant_source.ts";
import { MUTANTS } from "./mutants.ts";

/** A bug may make its test hang, which then fails at this time limit. */
const UNIT_TEST_SECONDS = 60;
const PROGRAM_TEST_SECONDS = 300;
/** A process that hangs outside a test has not caught its mutant. */
const PROCESS_MS_MAX = 900_000;
const PRELOADS = ["seed", "time_limit"].map((name) => `--preload=tests/support/${name}.ts`);
const TEST = ["test", "-A", "--unstable-kv", "--no-check", ...PRELOADS];

interface Run {
  /** Null after a timeout. */
  readonly code: number | null;
  readonly output: string;
}

async function deno(
  folder: string,
  args: string[],
  options: Deno.CommandOptions = {},
): Promise<Run> {
  const { code, signal: killedBy, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args,
    cwd: folder,
    ...options,
    // The quick run has the gate's sizes, and builds no package for each mutant.
    env: { CI: "1", NO_COLOR: "1", KVORUM_RUN: "quick", ...options.env },
  }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  return { code: killedBy === null ? code : null, output };
}

function runTests(folder: string, file: string, titles: readonly string[]): Promise<Run> {
  const path = `tests/${file}`;
  const args = [...TEST, "--fail-fast", filterFor(titles), path];
  const seconds = isUnitTest(path) ? UNIT_TEST_SECONDS : PROGRAM_TEST_SECONDS;
  const env = { KVORUM_TEST_SECONDS: `${seconds}` };
  return deno(folder, args, { env, signal: AbortSignal.timeout(PROCESS_MS_MAX) });
}

/** Runs the mutants' tests without any bug, since a broken test would catch every mutant. */
async function passWithoutBugs(folder: string, mutants: readonly Mutant[]): Promise<boolean> {
  let isPassing = true;
  for (const [file, own] of Map.groupBy(mutants, ({ caughtBy }) => caughtBy[0])) {
    const { code, output } = await runTests(folder, file, own.map(({ caughtBy }) => caughtBy[1]));
    if (code === 0) continue;
    say(`tests/${file} fails without a mutant:\n${output}`);
    isPassing = false;
  }
  return isPassing;
}

async function isCaughtByTest(folder: string, { caughtBy }: Mutant): Promise<boolean> {
  const [file, title] = caughtBy;
  const { code, output } = await runTests(folder, file, [title]);
  // A mutant that does not even load also exits with 1, but starts no test.
  return code === 1 && output.includes(title);
}

async function isCaughtBySimulator(folder: string, seedCount: number): Promise<boolean> {
  const flags = ["--seeds", `1..${seedCount}`, "--failures", "1", "--no-shrink"];
  const { output } = await deno(folder, ["run", "-A", "--no-check", "tools/sim.ts", ...flags]);
  return /^seed \d+: /m.test(output);
}

async function countCaught(folder: string, mutants: readonly Mutant[]): Promise<number> {
  const seedCount = Number(flag("simulate", "0"));
  let caughtCount = 0;
  for (const mutant of mutants) {
    const path = `${folder}/src/${mutant.file}`;
    const source = await Deno.readTextFile(path);
    await Deno.writeTextFile(path, mutate(source, mutant));
    const isCaught = seedCount > 0
      ? await isCaughtBySimulator(folder, seedCount)
      : await isCaughtByTest(folder, mutant);
    await Deno.writeTextFile(path, source);
    if (isCaught) caughtCount++;
    say(`${isCaught ? "caught" : "MISSED"}  ${mutant.name}`);
  }
  return caughtCount;
}

async function main(args: readonly string[]): Promise<number> {
  const words = args.filter((arg, i) =>
    !arg.startsWith("--") && !["--simulate", "--part"].includes(args[i - 1])
  );
  const matching = MUTANTS.filter(({ name, file }) =>
    words.length === 0 || words.some((word) => name.includes(word) || file.includes(word))
  );
  const [part, partCount] = flag("part", "1/1").split("/").map(Number);
  const mutants = matching.filter((_, i) =>
    Math.floor(i * partCount / matching.length) === part - 1
  );
  if (mutants.length === 0) {
    say(`No mutant matches ${words.join(" or ")}`);
    return 2;
  }
  // Fail on a stale search string before running anything.
  for (const mutant of mutants) mutate(sourceOf(mutant), mutant);
  const folder = await Deno.makeTempDir({ prefix: "kvorum-mutants-" });
  try {
    await copyTree(folder, [
      "tests",
      "tools",
      "mod.ts",
      "deno.lock",
      "package.json",
      ".python-version",
    ]);
    const isPassing = await passWithoutBugs(folder, mutants);
    const caughtCount = await countCaught(folder, mutants);
    say(
      `${caughtCount} of ${mutants.length} caught${isPassing ? "" : ", but some tests are broken"}`,
    );
    return isPassing && caughtCount === mutants.length ? 0 : 1;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

if (import.meta.main) {
  checkArguments(import.meta.url);
  Deno.exit(await main(Deno.args));
}
