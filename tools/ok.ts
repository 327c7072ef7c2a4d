/**
 * Runs the static checks and the quick run. Prints one line per step; a failed step also prints its
 * findings and a hint.
 *
 *     deno task ok               everything
 *     deno task ok checks        only the static checks
 *     deno task ok lint layers   the named steps
 */
import { messageOf } from "../src/base/error_message.ts";
import { staticImports } from "../tests/support/packages/static_imports.ts";
import { installBundler } from "./bundler.ts";
import { checkBundle } from "./check_bundle.ts";
import { checkExamples, WORKERS_ONLY } from "./check_examples.ts";
import { checkLayers, entryPoints } from "./check_layers.ts";
import { checkPlatform } from "./check_platforms.ts";
import { checkSize } from "./check_size.ts";
import { checkTidy } from "./check_tidy.ts";
import { checkModuleTable } from "./module_table.ts";
import { runDeno, type RunOptions } from "./run_deno.ts";
import { checkArguments } from "./program.ts";
import { say } from "./say.ts";
import { sourceFiles } from "./source_files.ts";
import { jsrDeno } from "./release/jsr_deno.ts";

/** One static check. */
export interface Step {
  readonly name: string;
  /** How to fix a failure. */
  readonly advice: string;
  /** Returns the problems found below `root`. */
  readonly run: (root: string) => Promise<string[]>;
}

/** Runs a Deno subcommand, and reports its output if it fails. */
async function problemsOf(root: string, args: string[], options?: RunOptions): Promise<string[]> {
  const { ok, output } = await runDeno(root, args, options);
  return ok ? [] : [output.trim()];
}

/** A step that is one Deno subcommand. */
function command(name: string, args: string[], advice: string): Step {
  return { name, advice, run: (root) => problemsOf(root, args) };
}

async function tryPublish(root: string): Promise<string[]> {
  const args = ["publish", "--dry-run", "--allow-dirty", "--no-check"];
  return await problemsOf(root, args, { deno: await jsrDeno() });
}

/** Type-checks everything but the tests, which need no type annotations. */
async function checkTypes(root: string): Promise<string[]> {
  const files = sourceFiles(root, ".").filter((file) => !/^(?:tests|std)\//.test(file));
  using imports = staticImports(root);
  const args = ["check", "--quiet", ...imports.flags, ...files];
  return await problemsOf(root, args);
}

function checkDocs(root: string): Promise<string[]> {
  return problemsOf(root, ["doc", "--lint", ...entryPoints(root)]);
}

const TABLE_ADVICE =
  "tools/layers.ts ranks the folders; break a cycle by moving shared code to a new file";

/** The static checks. The slowest starts first, so that it does not run alone at the end. */
export const CHECKS: readonly Step[] = [
  { name: "examples", advice: "fix the example in the doc comment", run: checkExamples },
  {
    name: "types",
    advice: "if the lock file is out of date, run `deno install` and commit deno.lock",
    run: checkTypes,
  },
  command("format", ["fmt", "--check"], "run: deno fmt"),
  command("lint", ["lint"], "follow the hints; the kvorum/* rules are in tools/lint/rules.ts"),
  {
    name: "layers",
    advice: TABLE_ADVICE,
    run: async (root) => [...await checkLayers(root), ...checkModuleTable(root)],
  },
  {
    name: "pure modules",
    advice: "take a Clock, a Prng or the bytes as a parameter",
    run: (root) => checkPlatform(root, "ecmascript"),
  },
  {
    name: "web modules",
    advice: "use what browsers and Deno share, or move it to an adapter or src/server",
    run: (root) => checkPlatform(root, "web"),
  },
  {
    name: "server modules",
    advice: "a server has no window, document or indexedDB",
    run: (root) => checkPlatform(root, "server"),
  },
  {
    name: "browser bundle",
    advice: "a browser entry point imports server code; see the file named above",
    run: checkBundle,
  },
  {
    name: "script sizes",
    advice: "inspect the bundle without --minify; the released sizes are in tools/sizes.ts",
    run: checkSize,
  },
  { name: "docs", advice: "every export needs a doc comment and explicit types", run: checkDocs },
  {
    name: "publish",
    advice: "JSR would reject the package for the reasons above",
    run: tryPublish,
  },
  command(
    "manual",
    ["check", "--quiet", "--doc-only", "README.md", "docs", WORKERS_ONLY],
    "fix the example's types; tests/docs/pages_test.ts runs it",
  ),
  {
    name: "tidy",
    advice: "see tools/check_tidy.ts",
    run: (root) => Promise.resolve(checkTidy(root)),
  },
  command(
    "test files",
    ["run", "-A", "--no-check", "tools/load_tests.ts"],
    "a test file, perhaps of the full run, fails as soon as it is imported",
  ),
];

const TESTS_LIMIT_MS = 30 * 60_000;

/** Runs `steps` two at a time and returns the names of those that failed. */
export async function runSteps(root: string, steps: readonly Step[]): Promise<string[]> {
  const waiting = [...steps];
  const failed: string[] = [];
  const worker = async (): Promise<void> => {
    for (let step = waiting.shift(); step !== undefined; step = waiting.shift()) {
      const startMs = performance.now();
      const problems = await runStep(step, root);
      report(step.name, problems.length === 0, performance.now() - startMs);
      if (problems.length === 0) continue;
      failed.push(step.name);
      say(problems.map((problem) => problem.replace(/^/gm, "    ")).join("\n"));
      say(`  hint: ${step.advice}\n`);
    }
  };
  await Promise.all([worker(), worker()]);
  return failed;
}

/** A check that throws counts as failed. */
async function runStep(step: Step, root: string): Promise<string[]> {
  try {
    return await step.run(root);
  } catch (error) {
    return [messageOf(error)];
  }
}

function report(name: string, ok: boolean, ms: number): void {
  say(`${ok ? "ok    " : "FAILED"} ${name.padEnd(16)} ${(ms / 1000).toFixed(1).padStart(6)} s`);
}

/** Runs the quick run and returns its tally line. */
async function runSuite(root: string): Promise<{ ok: boolean; line: string }> {
  const startMs = performance.now();
  const { ok, output } = await runDeno(root, ["task", "test"], {
    limitMs: TESTS_LIMIT_MS,
  });
  report("tests", ok, performance.now() - startMs);
  if (!ok) say(output.trimEnd().replace(/^/gm, "    "));
  const lines = output.match(/^\d+ passed, \d+ failed.*$/gm);
  return { ok, line: lines?.at(-1) ?? "0 passed, 1 failed" };
}

async function main(wanted: readonly string[]): Promise<number> {
  const root = Deno.cwd();
  const names = [...CHECKS.map((step) => step.name), "checks", "tests"];
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    say(`Unknown step "${unknown}". Steps: ${names.join(", ")}.`);
    return 1;
  }
  const chosen = (name: string) => wanted.length === 0 || wanted.includes(name);
  const startMs = performance.now();
  const steps = CHECKS.filter(({ name }) => chosen("checks") || chosen(name));
  if (steps.filter(({ run }) => run === checkBundle || run === checkSize).length > 1) {
    await installBundler();
  }
  const failed = await runSteps(root, steps);
  const suite = chosen("tests") ? await runSuite(root) : undefined;
  if (suite?.ok === false) failed.push("tests");
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
  say(
    failed.length === 0 ? `all ok in ${seconds} s` : `failed in ${seconds} s: ${failed.join(", ")}`,
  );
  if (suite !== undefined) say(suite.line);
  return failed.length === 0 ? 0 : 1;
}

if (import.meta.main) {
  checkArguments(import.meta.url);
  Deno.exit(await main(Deno.args));
}
