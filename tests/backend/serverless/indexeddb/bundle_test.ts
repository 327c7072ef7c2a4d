/** What a page loads to keep a store in IndexedDB. */
import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { firstLoadOf } from "../../../../tools/first_load.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
/** An assertion of `PagedTree`, which minification keeps. */
const TREE = "Only an empty tree can be loaded";

async function hasTree(entry: string): Promise<boolean> {
  const scripts = await firstLoadOf(ROOT, entry);
  return scripts.some((script) => script.includes(TREE));
}

Deno.test("a page with an IndexedDB store does not bundle the B+tree", async () => {
  assertEquals(
    {
      store: await hasTree("src/entries/serverless.ts"),
      adapter: await hasTree("src/backend/serverless/adapters/indexeddb/mod.ts"),
      pagedEngine: await hasTree("src/backend/serverless/paged/paged_loader.ts"),
    },
    { store: false, adapter: false, pagedEngine: true },
  );
});
