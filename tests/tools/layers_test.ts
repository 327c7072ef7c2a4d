import { assertEquals, assertStringIncludes } from "@std/assert";
import { checkLayers } from "../../tools/check_layers.ts";
import { importCycles } from "../../tools/import_graph.ts";
import { LAYERS, moduleOf, MODULES, rankOf } from "../../tools/layers.ts";
import { checkModuleTable, layerOrder, moduleTable } from "../../tools/module_table.ts";
import { FixtureTree } from "./fixture_tree.ts";

/** Asserts that checking `files` reports exactly the `expected` problems, in any order. */
async function assertProblems(
  files: Readonly<Record<string, string>>,
  ...expected: readonly string[]
): Promise<void> {
  await using tree = new FixtureTree(files);
  const problems = await checkLayers(tree.root);
  assertEquals(problems.length, expected.length, problems.join("\n"));
  for (const part of expected) assertStringIncludes(problems.join("\n"), part);
}

const value = "export const a = 1;\n";

Deno.test("checkLayers() accepts the imports that the table allows", async () => {
  await assertProblems({
    "src/base/a.ts": value,
    "src/core/raft/a.ts": `export * from "../../base/a.ts";`,
    "src/core/raft/b.ts": `export * from "./a.ts";`,
    "src/storage/log_store.ts": `export type * from "../core/raft/a.ts";`,
    "src/storage/file/file.ts": `import "node:fs"; import "../log_store.ts";`,
    "src/net/peer/peer_transport.ts": value,
    "src/backend/member/a.ts":
      `import "../../net/peer/peer_transport.ts"; import "../../storage/log_store.ts";`,
    "src/client/a.ts": value,
    "src/entries/client.ts": `export * from "../client/a.ts";`,
    "mod.ts": `export * from "./src/entries/client.ts";`,
    "demo/a.ts": `import "../mod.ts"; import "./b.ts";`,
    "demo/b.ts": value,
  });
});

Deno.test("checkLayers() reports an import in the wrong direction", async () => {
  await assertProblems(
    {
      "src/core/raft/a.ts": value,
      "src/base/b.ts": `\nimport { a } from "../core/raft/a.ts"; export { a };`,
      "src/storage/file/a.ts": value,
      "src/backend/member/a.ts": `export * from "../../storage/file/a.ts";`,
    },
    "src/base/b.ts:2 imports ../core/raft/a.ts: base may import only lower layers",
    "src/backend/member/a.ts:1 imports ../../storage/file/a.ts: src/backend/member is limited to the web platform",
  );
});

Deno.test("checkLayers() sees type imports and dynamic imports", async () => {
  await assertProblems(
    {
      "src/storage/a.ts": "export type A = 1;",
      "src/core/mvcc/type.ts": `import type { A } from "../../storage/a.ts"; export type B = A;`,
      "src/core/mvcc/dynamic.ts": `export const late = () => import("../../storage/a.ts");`,
      "src/core/mvcc/inline.ts": `export type C = import("../../storage/a.ts").A;`,
    },
    "src/core/mvcc/type.ts:1",
    "src/core/mvcc/dynamic.ts:1",
    "src/core/mvcc/inline.ts:1",
  );
});

Deno.test("checkLayers() lets a member import the transport interface but not its implementation", async () => {
  await assertProblems(
    {
      "src/net/peer/peer_mesh.ts": value,
      "src/backend/member/a.ts": `export * from "../../net/peer/peer_mesh.ts";`,
    },
    "src/backend/member/a.ts:1 imports ../../net/peer/peer_mesh.ts",
  );
});

Deno.test("checkLayers() reports a package that the module may not use", async () => {
  await assertProblems(
    {
      "src/core/raft/a.ts": `import "node:fs";`,
      "src/client/a.ts": `import "npm:yaml@2.9.1";`,
      "src/server/flags/a.ts": `import "yaml/parse";`,
      "deno.json": JSON.stringify({
        exports: "./mod.ts",
        imports: { "yaml/parse": "./parse.ts" },
      }),
      "parse.ts": value,
    },
    "src/core/raft/a.ts:1 imports node:fs: src/core/raft may use no package",
    "src/client/a.ts:1 imports npm:yaml@2.9.1: src/client may use ",
  );
});

Deno.test("checkLayers() reports an unresolvable specifier", async () => {
  await assertProblems({ "src/api/a.ts": `import "@std/none";` }, "@std/none");
});

Deno.test("checkLayers() reports a folder that is not in the table", async () => {
  await assertProblems({ "src/utils/a.ts": value }, "src/utils/a.ts: its folder is not in");
});

Deno.test("checkLayers() limits the demo to public exports", async () => {
  await assertProblems(
    {
      "mod.ts": value,
      "src/core/raft/a.ts": value,
      "demo/a.ts": `import "../src/core/raft/a.ts";`,
    },
    "demo/a.ts:1 imports ../src/core/raft/a.ts: it may import only the exports",
  );
});

Deno.test("checkLayers() reports an import cycle within a module", async () => {
  await assertProblems(
    {
      "src/core/raft/a.ts": `import "./b.ts";`,
      "src/core/raft/b.ts": `import "./c.ts";`,
      "src/core/raft/c.ts": `import "./a.ts";`,
    },
    "import cycle: src/core/raft/a.ts -> src/core/raft/b.ts -> src/core/raft/c.ts -> src/core/raft/a.ts",
  );
});

Deno.test("checkLayers() reports an import between two folders of one rank", async () => {
  await assertProblems(
    { "src/dashboard/a.ts": value, "src/server/a.ts": `import "../dashboard/a.ts";` },
    "server may import only lower layers, and dashboard is not one",
  );
});

Deno.test("checkLayers() lets an entry point import an extra, but not the client", async () => {
  await assertProblems(
    {
      "src/extras/jobs/mod.ts": value,
      "src/entries/client.ts": `import "../extras/jobs/mod.ts";`,
      "src/client/mod.ts": `import "../extras/jobs/mod.ts";`,
    },
    "src/client/mod.ts:1 imports ../extras/jobs/mod.ts",
  );
});

Deno.test("checkLayers() lets the services import the backend interface but no backend", async () => {
  await assertProblems(
    {
      "src/backend/backend.ts": value,
      "src/backend/member/a.ts": value,
      "src/api/a.ts": `import "../backend/backend.ts";\nimport "../backend/member/a.ts";`,
    },
    "src/api/a.ts:2 imports ../backend/member/a.ts",
  );
});

Deno.test("checkModuleTable() reports pages that do not show the layers", async () => {
  const pages = {
    "CONTRIBUTING.md": moduleTable(),
    "docs/internals/architecture.md": layerOrder(),
  };
  await using current = new FixtureTree(pages);
  assertEquals(checkModuleTable(current.root), []);
  for (const [page, text] of Object.entries(pages)) {
    await using outdated = new FixtureTree({ ...pages, [page]: text.replace("storage", "disk") });
    assertStringIncludes(checkModuleTable(outdated.root).join(), page);
  }
});

Deno.test("importCycles() finds no cycle in a diamond", () => {
  const edge = (from: string, to: string) => ({
    from,
    to,
    line: 1,
    specifier: to,
    error: undefined,
  });
  assertEquals(importCycles([edge("a", "b"), edge("a", "c"), edge("b", "d"), edge("c", "d")]), []);
});

Deno.test("moduleOf() chooses the longest matching path", () => {
  assertEquals(moduleOf("src/storage/log_store.ts"), "src/storage");
  assertEquals(moduleOf("src/storage/deno_kv/store.ts"), "src/storage/deno_kv");
  assertEquals(moduleOf("src/version.ts"), "src/version.ts");
  assertEquals(moduleOf("src/raftish/a.ts"), undefined);
});

Deno.test("MODULES names only listed modules, and each is in a layer", () => {
  for (const [module, { importsOnly = [] }] of Object.entries(MODULES)) {
    assertEquals(rankOf(module) < LAYERS.length, module !== "mod.ts", module);
    for (const target of importsOnly) {
      assertEquals(target in MODULES || target.endsWith(".ts"), true, `${module}: ${target}`);
    }
  }
});
