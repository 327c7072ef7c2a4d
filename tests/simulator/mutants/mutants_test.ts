/** Keeps the mutants in step with the source. `deno task sim:mutants` runs them. */
import { assertEquals } from "@std/assert";
import { ROOT, sourceOf } from "./mutant_source.ts";
import { MUTANTS } from "./mutants.ts";

Deno.test("each mutant's search string occurs exactly once in its file", () => {
  const stale = MUTANTS.filter((mutant) => sourceOf(mutant).split(mutant.search).length !== 2);
  assertEquals(stale.map(({ name }) => name), []);
});

Deno.test("each mutant names an existing test", () => {
  const read = (path: string) => Deno.readTextFileSync(new URL(path, ROOT));
  // These files hold the titles of tests that other files register.
  const suite = read("src/storage/conformance/log_store_suite.ts") +
    read("tests/backend/serverless/paged/simulation.ts");
  const stale = MUTANTS.filter(({ caughtBy: [file, title] }) =>
    !read(`tests/${file}`).includes(title) && !suite.includes(title)
  );
  assertEquals(stale.map(({ name }) => name), []);
});
