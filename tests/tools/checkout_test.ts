import { assert, assertEquals } from "@std/assert";

Deno.test("every tracked file has a path that Windows and macOS can check out", async () => {
  const { stdout } = await new Deno.Command("git", { args: ["ls-files", "-z"] }).output();
  const paths = new TextDecoder().decode(stdout).split("\0").slice(0, -1);
  assert(paths.includes("deno.json"));
  assertEquals(paths.filter((path) => !/^[\w./@-]+$/.test(path)), []);
  const byLowerCase = Map.groupBy(paths, (path) => path.toLowerCase());
  assertEquals([...byLowerCase.values()].filter((same) => same.length > 1), []);
});
