import { assertEquals, assertMatch } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import { checkSize } from "../../tools/check_size.ts";
import { compareSize, RELEASED_BYTES } from "../../tools/sizes.ts";
import { FixtureTree } from "./fixture_tree.ts";

const NAME = "a page with connect() and lock()";

Deno.test("compareSize() prints every change, and reports only growth of over 10%", () => {
  const lines: string[] = [];
  const problemCounts = [0.5, 1.09, 1.11].map((factor) =>
    compareSize(NAME, Math.round(factor * RELEASED_BYTES[NAME]), (line) => lines.push(line)).length
  );
  assertEquals(problemCounts, [0, 0, 1]);
  assertEquals(lines.map((line) => /[+-][\d.]+%/.exec(line)?.[0]), ["-50.0%", "+9.0%", "+11.0%"]);
});

Deno.test("checkSize() reports a script that has grown, or cannot be bundled", async () => {
  const prng = new SeededPrng(1);
  const noise = Array.from({ length: 10_000 }, () => prng.next()).join();
  await using tree = new FixtureTree({
    "small.ts": `console.log("hello");`,
    "large.ts": `console.log("${noise}");`,
    "broken.ts": `import "./gone.ts";`,
  });
  const problemsOf = async (entry: string) =>
    (await checkSize(tree.root, { [entry]: { gzip: NAME } })).join();
  assertEquals(await problemsOf("small.ts"), "");
  assertMatch(await problemsOf("large.ts"), /\d+ bytes, \+[\d.]+% since/);
  assertMatch(await problemsOf("broken.ts"), /cannot be bundled/);
});
