import { assertEquals } from "@std/assert";
import { checkTidy } from "../../tools/check_tidy.ts";
import { FixtureTree } from "./fixture_tree.ts";

const version = {
  "mod.ts": `export { VERSION } from "./src/version.ts";`,
  "src/version.ts": `export const VERSION = "1.2.3";`,
};
const lines = (count: number) => "run();\n".repeat(count);

Deno.test("checkTidy() accepts a tidy tree", async () => {
  await using tree = new FixtureTree({
    ...version,
    "src/core/raft/a.ts": `${lines(500)}// One.\n\n/**\n * Two.\n */\n`,
  });
  assertEquals(checkTidy(tree.root, {}), []);
});

Deno.test("checkTidy() requires a reason for a long source file", async () => {
  await using tree = new FixtureTree({
    ...version,
    "src/core/raft/exempt.ts": lines(501),
    "src/core/raft/long.ts": lines(501),
    "src/core/raft/short.ts": lines(10),
    "tests/raft/a_test.ts": lines(501),
  });
  const reasons = ["exempt", "short", "gone"].map((
    name,
  ) => [`src/core/raft/${name}.ts`, "One table."]);
  assertEquals(checkTidy(tree.root, Object.fromEntries(reasons)), [
    "src/core/raft/long.ts: 501 lines of code; split it, or give the reason in tools/ratchet.ts",
    "src/core/raft/short.ts: under the line limit, remove it from tools/ratchet.ts",
    "src/core/raft/gone.ts no longer exists: remove it from tools/ratchet.ts",
  ]);
});

Deno.test("checkTidy() reports leftover markers with their location", async () => {
  const leftovers = ["FIX" + "ME", "XX" + "X"];
  await using tree = new FixtureTree({
    ...version,
    "tests/a_test.ts": leftovers.map((word) => `// ${word}: later\n`).join(""),
  });
  const problems = checkTidy(tree.root, {});
  assertEquals(problems.map((problem) => problem.slice(0, 17)), [
    "tests/a_test.ts:1",
    "tests/a_test.ts:2",
  ]);
});

Deno.test("checkTidy() reports an unused export", async () => {
  await using tree = new FixtureTree({
    ...version,
    "src/core/raft/a.ts": "export const used = 1;\nexport async function unused() {}\n",
    "src/core/raft/b.ts": `import { used } from "./a.ts";\n`,
  });
  assertEquals(checkTidy(tree.root, {}), [
    "src/core/raft/a.ts exports unused, which no file imports",
  ]);
});

Deno.test("checkTidy() reports a file name that is not snake_case", async () => {
  await using tree = new FixtureTree({ ...version, "src/core/raft/logView.ts": "" });
  assertEquals(checkTidy(tree.root, {}), [
    "src/core/raft/logView.ts: file names must be snake_case",
  ]);
});

Deno.test("checkTidy() compares the version constant with deno.json", async () => {
  await using other = new FixtureTree({
    ...version,
    "src/version.ts": `export const VERSION = "1.2.4";`,
  });
  assertEquals(checkTidy(other.root, {}), ["src/version.ts says 1.2.4, deno.json says 1.2.3"]);
  await using none = new FixtureTree({});
  assertEquals(checkTidy(none.root, {}), ["src/version.ts is missing"]);
});
