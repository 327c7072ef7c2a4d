import { assertEquals, assertRejects } from "@std/assert";
import { isCurrent, withStamp } from "../../tools/site_stamp.ts";
import { FixtureTree } from "./fixture_tree.ts";

const FILES = { "src/page.ts": "1", "deno.lock": "{}", "dist/site/index.html": "" };

Deno.test("isCurrent() accepts built pages until a source changes", async () => {
  await using tree = new FixtureTree(FILES);
  const { root } = tree;
  const site = `${root}/dist/site`;
  assertEquals(isCurrent(root, site), false);
  for (const path of ["src/page.ts", "src/new.css", "deno.lock"]) {
    await withStamp(root, site, () => Promise.resolve());
    assertEquals(isCurrent(root, site), true);
    await Deno.writeTextFile(`${root}/${path}`, "2");
    assertEquals(isCurrent(root, site), false, path);
  }
});

Deno.test("isCurrent() rejects a failed build, and one that an edit overtook", async () => {
  await using tree = new FixtureTree(FILES);
  const { root } = tree;
  const site = `${root}/dist/site`;
  await withStamp(root, site, () => Promise.resolve());
  await assertRejects(() => withStamp(root, site, () => Promise.reject(new Error("offline"))));
  assertEquals(isCurrent(root, site), false);
  await withStamp(root, site, () => Deno.writeTextFile(`${root}/src/page.ts`, "2"));
  assertEquals(isCurrent(root, site), false);
});
