import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { failedIn, tallyLine, tallyOf, withoutSlowNotices } from "../../tools/tally.ts";
import { SMOKE_TESTS } from "../../tools/ci/quick.ts";
import { FixtureTree } from "./fixture_tree.ts";

Deno.test("tallyOf() reads every form of Deno's last line", () => {
  for (
    const [line, passed, failed, skipped] of [
      ["ok | 3 passed | 0 failed (12ms)", 3, 0, 0],
      ["ok | 3 passed (2 steps) | 0 failed (1s)", 3, 0, 0],
      ["ok | 3 passed | 0 failed | 2 ignored (1m2s)", 3, 0, 2],
      ["ok | 3 passed (2 steps) | 0 failed | 1 ignored (4 steps) | 9 filtered out (1s)", 3, 0, 1],
      ["FAILED | 10 passed (2 steps) | 1 failed (3 steps) | 4 ignored (12ms)", 10, 1, 4],
    ] as const
  ) {
    assertEquals(tallyOf(`before\n\n${line}\n\nerror: after\n`, failed === 0), {
      passed,
      failed,
      skipped,
    });
  }
});

Deno.test("tallyOf() counts a failure whenever the run failed", () => {
  assertEquals(tallyOf("error: Type checking failed.\n", false).failed, 1);
  assertEquals(tallyOf("ok | 3 passed | 0 failed (1s)\n", false).failed, 1);
});

Deno.test("tallyLine() mentions skipped tests only if there are any", () => {
  assertEquals(tallyLine({ passed: 3, failed: 0, skipped: 0 }), "3 passed, 0 failed");
  assertEquals(tallyLine({ passed: 3, failed: 1, skipped: 2 }), "3 passed, 1 failed, 2 skipped");
});

async function run(tree: FixtureTree, env: Record<string, string>, ...args: string[]) {
  const inherited = Object.entries(Deno.env.toObject())
    .filter(([name]) => !/^(?:CI$|KVORUM_)/.test(name));
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      "-A",
      fileURLToPath(new URL("../../tools/run_tests.ts", import.meta.url)),
      ...args,
    ],
    cwd: tree.root,
    clearEnv: true,
    env: { ...Object.fromEntries(inherited), ...env },
  }).output();
  const output = new TextDecoder().decode(stdout);
  return { output, end: [code, output.trimEnd().split("\n").at(-1)] };
}

Deno.test("run_tests ends with the tally and a matching exit code", async () => {
  await using tree = new FixtureTree({
    "tests/core/a_test.ts": `Deno.test("passes", () => {});
Deno.test.ignore("is skipped", () => {});`,
    "tests/storage/b_test.ts": `Deno.test("fails", () => { throw new Error("planted"); });`,
  });
  const { output, end } = await run(tree, {});
  assertEquals(end, [1, "1 passed, 1 failed, 1 skipped"]);
  assertMatch(output, /^ +\d+ s .* other folders +0 passed, 1 failed$[^]*^Failed in unit/m);
  assertMatch(output, /^FAILED in unit tests in other folders: fails$/m);
  assertStringIncludes(
    output,
    "\n  KVORUM_RUN=quick deno task test tests/storage/b_test.ts --filter='fails'\n",
  );
  assertEquals(output.includes("passes"), false);
  assertEquals((await run(tree, {}, "--filter=passes")).end, [0, "1 passed, 0 failed"]);
});

function support(name: string): Record<string, string> {
  const text = Deno.readTextFileSync(new URL(`../support/${name}`, import.meta.url));
  return { [`tests/support/${name}`]: text };
}

Deno.test("run_tests uses the full sizes only in the full run", async () => {
  await using tree = new FixtureTree({
    ...support("size.ts"),
    "tests/a/a_test.ts": `import { fullSizeTest, sized } from "../support/size.ts";
Deno.test(sized("small", "full"), () => {});
fullSizeTest("limit", () => {});`,
  });
  const passed = async (env) =>
    (await run(tree, env, "tests/a")).output.match(/^\w+(?= \.\.\. ok )/gm)?.join();
  assertEquals(await passed({}), "small");
  assertEquals(await passed({ KVORUM_RUN: "gate" }), "small");
  assertEquals(await passed({ KVORUM_RUN: "full" }), "full,limit");
  assertEquals((await run(tree, { KVORUM_RUN: "ful" }, "tests/a")).end[0], 1);
});

Deno.test("the quick run has the core's tests that start no program", async () => {
  const passing = `Deno.test("passes", () => {});`;
  await using tree = new FixtureTree({
    "tests/core/server.ts": `export const start = () => new Deno.Command("true");`,
    "tests/core/plain_test.ts": passing,
    "tests/core/server_test.ts": `import "./server.ts";\n${passing}`,
    "tests/extras/plain_test.ts": passing,
  });
  assertEquals((await run(tree, {})).end, [0, "1 passed, 0 failed"]);
  assertEquals((await run(tree, {}, "tests/core")).end, [0, "2 passed, 0 failed"]);
  assertEquals((await run(tree, {}, "--filter", "passes")).end, [0, "3 passed, 0 failed"]);
});

Deno.test("run_tests names the file of a test that hangs or leaks in a shared process", async () => {
  await using tree = new FixtureTree({
    ...support("time_limit.ts"),
    ...support("size.ts"),
    "deno.json": `{ "test": { "sanitizeOps": true } }`,
    "tests/a/a_test.ts": `Deno.test("spins", () => { for (;;); });`,
    "tests/a/b_test.ts":
      `Deno.test({ name: "leaks", timeout: 0, fn() { setTimeout(() => {}, 1e6); } });
Deno.test({ timeout: 0 }, function waits() { return new Promise((end) => setTimeout(end, 700)); });`,
  });
  const { output, end } = await run(tree, { KVORUM_TEST_SECONDS: "0.5" }, "tests/a");
  assertEquals(end, [1, "1 passed, 2 failed"]);
  assertMatch(output, /^spins => .*a\/a_test.ts:1:6\nerror: Test timed out/m);
  assertMatch(output, /^leaks => .*a\/b_test.ts:1:6\nerror: Leaks detected/m);
});

Deno.test("each smoke test exists", () => {
  for (const [file, name] of Object.entries(SMOKE_TESTS)) {
    assertStringIncludes(Deno.readTextFileSync(new URL(`../../${file}`, import.meta.url)), name);
  }
});

Deno.test("failedIn() names a test that Deno has reported as slow", () => {
  const notice = (time: string) => `'a slow test' has been running for over (${time})\n`;
  const output = `a slow test ...${notice("1m0s")}${notice("2m0s")} FAILED (2m5s)\n`;
  assertEquals(failedIn(withoutSlowNotices(output)), ["a slow test"]);
});
