import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { testFiles, withHelpers } from "../../tools/test_files.ts";
import { PROGRAMS } from "../support/programs.ts";

const STARTS = /\b(?:Command|run|spawn|programPath)\(\s*"([\w.-]+)"/g;
const DECLARES = /\blacks\b\(([^)]*)\)/g;

Deno.test("a test that names an outside program declares it", () => {
  const undeclared = [];
  let startCount = 0;
  for (const file of testFiles("tests")) {
    const declared = withHelpers(file).filter((each) =>
      each !== "tests/support/programs.ts" && existsSync(each)
    )
      .flatMap((each) => [...Deno.readTextFileSync(each).matchAll(DECLARES)])
      .map(([, names]) => names).join();
    for (const [, command] of Deno.readTextFileSync(file).matchAll(STARTS)) {
      const [name] = Object.entries(PROGRAMS).find(([, names]) => names.includes(command)) ?? [];
      if (name === undefined) continue;
      startCount++;
      if (!declared.includes(`"${name}"`)) undeclared.push(`${file}: ${name}`);
    }
  }
  assertEquals(undeclared, []);
  assert(startCount > 10, `${startCount}`);
});
