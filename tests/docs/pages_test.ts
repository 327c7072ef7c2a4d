/** One page alone: `deno task test tests/docs/pages_test.ts --filter locks.md`. */
import { assertEquals, assertThrows } from "@std/assert";
import { fileURLToPath } from "node:url";
import { lacks, type ProgramName } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { examplesIn, examplesOf, isShown, pagesOf, uncalledIn } from "./examples.ts";
import { DENO, runPage } from "./run_page.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url)).slice(0, -1);

/** The outside programs that a page's examples run. */
function programsNeededBy(markdown: string): ProgramName[] {
  const commands = markdown.match(/^\$ .*/gm)?.join("\n") ?? "";
  const programs = (["curl", "etcdctl", "openssl"] as const).filter((name) =>
    commands.includes(name)
  );
  return /^\/\/ Browser/m.test(markdown) ? [...programs, "chromium"] : programs;
}

for (const page of pagesOf(ROOT)) {
  if (!/^```(?:ts|console)$/m.test(Deno.readTextFileSync(`${ROOT}/${page}`))) continue;
  Deno.test(`${page}: every example runs and prints what the page shows`, {
    ignore: lacks(...programsNeededBy(Deno.readTextFileSync(`${ROOT}/${page}`))),
  }, async () => {
    const examples = examplesOf(ROOT, page);
    const problems = examples.filter(({ kind }) => kind === "program").flatMap(({ name, text }) =>
      uncalledIn(text).map((unused) => `${name} never calls ${unused}()`)
    );
    problems.push(...await runPage(examples, DENO, tempDirectory()));
    if (problems.length > 0) throw new Error(problems.join("\n\n"));
  });
}

Deno.test("isShown() compares lines, with wildcards", () => {
  for (
    const [shown, actual, expected] of [
      ["a  b\n", "a b\n", true],
      ["id …\n", "id 7f\n", true],
      ["id …\n", "id 7f\nmore\n", false],
      ["a\n…\nz\n", "a\nb\nc\nz\n", true],
      ["a.c\n", "abc\n", false],
      ["", "surprise\n", false],
      ["hello\n", "", false],
    ] as const
  ) assertEquals(isShown(shown, actual), expected, `${shown} against ${actual}`);
});

Deno.test("runPage() reports wrong output and failures, and nothing else", {
  ignore: lacks("chromium"),
}, async () => {
  const markdown = [
    "```console\n$ NAME=ann\n$ cat <<'END'\n$NAME\nEND\n$NAME\n$ kvorum put a \\\n  $NAME\nOK\n```",
    "```console\n$ kvorum watch a --rev 1\nPUT\na\nann\n^C\n$ false\n```",
    '```ts\nimport { connect } from "@kvorum/kvorum";',
    'await using client = connect("http://127.0.0.1:2379");',
    'console.log((await client.get("a"))?.text());\n```\n```output\nann\n```',
    "```ts\nconsole.log(1);\n```\n```output\n2\n```",
    '```ts\nthrow new Error("planted");\n```\n```output\n…\n```',
    "```ts\n// Browser\nconsole.log(typeof document);\n```\n```output\nobject\n```",
  ].join("\n");
  const problems = await runPage(examplesIn("a.md", markdown), DENO, tempDirectory());
  assertEquals(problems.map((problem) => problem.split("\n")[0]), [
    "a-$5 failed in Deno",
    "a-2.mts printed something else in Deno",
    "a-3.mts failed in Deno",
  ], problems.join("\n"));
  assertEquals(uncalledIn("export async function main() {}\nfunction f() {}\nf();"), ["main"]);
  assertThrows(() => examplesIn("a.md", "```output\n1\n```"), Error, "must follow a ts block");
});
