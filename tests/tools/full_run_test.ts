import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { run } from "../../tools/release/npm_package.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { FixtureTree } from "./fixture_tree.ts";

const MAIN = fileURLToPath(new URL("../../tools/ci/main.ts", import.meta.url));
const TESTS = {
  "tests/simulator/a_test.ts": `Deno.test("a", () => {});`,
  "tests/simulator/b_test.ts": `Deno.test("b", () => { if (Deno.env.has("BREAK")) throw 1; });`,
};

/** Commits a tree with two tests. `ci` returns the exit code and the last line of a run in it. */
async function repositoryIn({ root: cwd }) {
  const git = (...args) =>
    run("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd });
  const { denoDir } = JSON.parse(await run(Deno.execPath(), ["info", "--json"]));
  const caches = { XDG_CACHE_HOME: tempDirectory(), DENO_DIR: denoDir };
  const ci = async (words, env = {}) => {
    const args = ["run", "-A", MAIN, ...words];
    const command = new Deno.Command(Deno.execPath(), { args, cwd, env: { ...caches, ...env } });
    const { code, stdout } = await command.output();
    return [code, new TextDecoder().decode(stdout).trimEnd().split("\n").at(-1)];
  };
  await git("init");
  await git("add", ".");
  await git("commit", "--message=first");
  return { cwd, git, ci };
}

Deno.test("a skipped test or step fails the full run", async () => {
  await using tree = new FixtureTree({
    "tests/simulator/a_test.ts":
      `Deno.test("passes", (t) => t.step({ name: "no etcdctl", ignore: true, fn() {} }));
Deno.test.ignore("no loop device", () => {});`,
  });
  const { ci } = await repositoryIn(tree);
  assertEquals(await ci(["full", "tests/simulator"]), [1, "1 passed, 2 failed"]);
});

Deno.test("the full run resumes on the same tree, and passes only when no job remains", async () => {
  await using tree = new FixtureTree(TESTS);
  const { cwd, git, ci } = await repositoryIn(tree);
  const full = (env = {}, ...flags) => ci(["full", "tests/simulator", ...flags], env);
  assertEquals(await full({}, "--minutes", "0"), [3, "0 passed, 0 failed"]);
  assertEquals(await full({ BREAK: "1" }), [1, "1 passed, 1 failed"]);

  Deno.writeTextFileSync(`${cwd}/uncommitted`, "");
  assertEquals(await full(), [0, "2 passed, 0 failed"]);
  Deno.removeSync(`${cwd}/uncommitted`);
  await git("commit", "--amend", "--message=same tree");
  assertEquals(await full(), [0, "1 passed, 0 failed"]);

  Deno.writeTextFileSync(`${cwd}/committed`, "");
  await git("add", ".");
  await git("commit", "--message=another tree");
  assertEquals(await full(), [0, "2 passed, 0 failed"]);
  assertEquals((await full({}, "no such job"))[0], 2);
});
