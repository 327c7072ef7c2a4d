import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { CHECKS } from "../../tools/ok.ts";
import { failuresIn } from "../../tools/tally.ts";
import { runDeno } from "../../tools/run_deno.ts";
import { FixtureTree } from "./fixture_tree.ts";

/** The problems that the check `name` reports for a tree of `files`. */
async function problems(name: string, files: Readonly<Record<string, string>>): Promise<string> {
  await using tree = new FixtureTree(files);
  const step = CHECKS.find((each) => each.name === name);
  if (step === undefined) throw new Error(`There is no check named ${name}`);
  return (await step.run(tree.root)).join("\n");
}

const version = { "src/version.ts": `export const VERSION = "1.2.3";` };
const fine = { "mod.ts": "/** One. */\nexport const one: number = 1;\n" };

/** A module whose doc comment has `code` as its example. */
const withExample = (code: string) => `/**\n * \`\`\`ts\n * ${code}\n * \`\`\`\n */\nexport {};\n`;

for (
  const [step, source, problem] of [
    ["examples", withExample("const _one: number = '1';"), "TS2322"],
    ["examples", withExample("throw new Error('planted');"), "Error: planted"],
    ["types", "/** One. */\nexport const one: number = '1';\n", "TS2322"],
    ["format", "/** One. */\nexport   const one: number = 1;\n", "mod.ts"],
    ["lint", "/** One. */\nexport const one: any = 1;\n", "no-explicit-any"],
    ["docs", "export const one: number = 1;\n", "missing-jsdoc"],
    ["publish", "/** One. */\nexport const one = (() => 1)();\n", "missing-explicit-type"],
  ]
) {
  Deno.test(`the ${step} check reports ${problem}`, async () => {
    assertStringIncludes(await problems(step, { "mod.ts": source }), problem);
  });
}

Deno.test("the checks built on Deno's commands accept a small valid package", async () => {
  for (const step of ["types", "lint", "docs", "publish"]) {
    assertEquals(await problems(step, fine), "", step);
  }
});

Deno.test("runDeno() stops a child at its timeout and reports it", async () => {
  const { ok, output } = await runDeno(".", ["eval", "setInterval(() => {}, 1000)"], {
    limitMs: 300,
  });
  assertEquals(ok, false);
  assertStringIncludes(output, "timed out after 0.3 s");
});

Deno.test("ok runs the named steps and exits with their result", async () => {
  const runOk = async (source: string, ...steps: string[]) => {
    await using tree = new FixtureTree({ ...version, "mod.ts": source });
    const tool = fileURLToPath(new URL("../../tools/ok.ts", import.meta.url));
    const { ok, stdout } = await runDeno(tree.root, ["run", "-A", tool, ...steps]);
    return { ok, stdout };
  };
  const good = await runOk(fine["mod.ts"], "docs", "pure modules");
  assertEquals(good.ok, true, good.stdout);
  assertStringIncludes(good.stdout, "all ok in");
  const bad = await runOk("export const one = 1;\n", "docs", "pure modules");
  assertEquals(bad.ok, false, bad.stdout);
  assertStringIncludes(bad.stdout, "hint: every export");
  assertStringIncludes(bad.stdout, "s: docs\n");
  const unknown = await runOk(fine["mod.ts"], "spelling");
  assertEquals(unknown.ok, false, unknown.stdout);
  assertStringIncludes(unknown.stdout, `Unknown step "spelling"`);
});

Deno.test("ok ends with the test tally and fails if a test fails", async () => {
  const runTests = fileURLToPath(new URL("../../tools/run_tests.ts", import.meta.url));
  await using tree = new FixtureTree({
    "deno.json": JSON.stringify({ tasks: { test: `deno run -A ${runTests}` } }),
    "tests/core/a_test.ts": `Deno.test("passes", () => {});
Deno.test("fails", () => { throw new Error("planted"); });`,
  });
  const tool = fileURLToPath(new URL("../../tools/ok.ts", import.meta.url));
  const { ok, stdout } = await runDeno(tree.root, ["run", "-A", tool, "tests"]);
  assertEquals(ok, false);
  assertStringIncludes(stdout, "Error: planted");
  assertEquals(stdout.trimEnd().split("\n").at(-1), "1 passed, 1 failed");
});

Deno.test("failuresIn() lists the failed tests before their errors", () => {
  const lines = ["Check a_test.ts", "one ... FAILED", " ERRORS ", "", "one => a_test.ts:1:6"];
  const ended = [
    ...lines,
    "error: Values are not equal.",
    " FAILURES ",
    "",
    "one => a_test.ts:1:6",
  ];
  assertEquals(
    failuresIn(ended.join("\n")),
    "one => a_test.ts:1:6\n\none => a_test.ts:1:6\nerror: Values are not equal.",
  );
  const twice = [...ended, "FAILED | 0 passed | 1 failed (1s)", "two ... ok", ...ended].join("\n");
  assertEquals(failuresIn(twice).match(/Values are not equal/g)?.length, 2);
  assertEquals(failuresIn(twice).includes("two"), false);
  assertEquals(failuresIn("Check a_test.ts\nerror: Module not found"), "error: Module not found");
});
