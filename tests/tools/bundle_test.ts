import { assertEquals, assertStringIncludes } from "@std/assert";
import { checkBundle, serverOnlyLines } from "../../tools/check_bundle.ts";
import { FixtureTree } from "./fixture_tree.ts";

Deno.test("checkBundle() follows an entry point to the server code that it reaches", async () => {
  await using tree = new FixtureTree({
    "mod.ts":
      `export { cwd } from "./src/core/raft/cwd.ts";\nexport { fs } from "./src/core/raft/fs.ts";`,
    "src/core/raft/cwd.ts": "export const cwd = (): string => Deno.cwd();",
    "src/core/raft/fs.ts": `import fs from "node:fs"; export { fs };`,
  });
  const problems = await checkBundle(tree.root);
  assertEquals(problems.length, 2, problems.join("\n"));
  assertStringIncludes(problems[0], "(src/core/raft/cwd.ts)");
  assertStringIncludes(problems[1], "node:fs");
});

Deno.test("checkBundle() accepts a browser entry point and skips server entry points", async () => {
  await using tree = new FixtureTree({
    "deno.json": `{ "exports": { ".": "./mod.ts", "./server": "./src/server/serve/mod.ts" } }`,
    "mod.ts": "// Deno.cwd() in a comment is fine.\nexport const node = { node: 1 };",
    "src/server/serve/mod.ts": "export const cwd = (): string => Deno.cwd();",
  });
  assertEquals(await checkBundle(tree.root), []);
});

Deno.test("checkBundle() reports an entry point that cannot be bundled", async () => {
  await using tree = new FixtureTree({ "mod.ts": `export * from "./src/gone.ts";` });
  assertStringIncludes((await checkBundle(tree.root)).join(), "mod.ts: cannot be bundled");
});

Deno.test("serverOnlyLines() finds every form of Deno access and ignores look-alikes", () => {
  for (
    const line of [
      "Deno.pid",
      "new Deno.KvU64(1n)",
      "globalThis.Deno?.pid",
      `Deno["pid"]`,
      `import("node:fs")`,
      `process.getBuiltinModule("node:zlib")`,
    ]
  ) {
    assertEquals(serverOnlyLines(line).length, 1, line);
  }
  for (
    const line of [
      "({ node: pid })",
      "a ? node : b",
      "notDeno.pid",
      `globalThis.process?.getBuiltinModule?.("node:zlib")?.crc32`,
      `"Deno or a browser"`,
      `"Deno.KvU64"`,
    ]
  ) {
    assertEquals(serverOnlyLines(line), [], line);
  }
});
