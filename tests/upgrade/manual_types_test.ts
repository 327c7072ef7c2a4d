/** The programs in the previous release's manual compile against the packed package. */
import { assert, assertEquals } from "@std/assert";
import { examplesOf, pagesOf } from "../docs/examples.ts";
import { typeErrorsOf } from "../package/type_check.ts";
import { INTENDED_BREAKS } from "./intended_breaks.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";

for (const lib of [["esnext"], ["esnext", "dom"]]) {
  Deno.test(`the manual of ${PREVIOUS} compiles with tsc --strict and lib ${lib}`, {
    ignore: !hasHistory,
  }, async () => {
    const { root } = await cachedRelease(RELEASES[PREVIOUS]);
    const hasTypes = ({ onlyIn, text }) =>
      !/\bDeno\./.test(text) && (!onlyIn?.startsWith("Browser") || lib.includes("dom"));
    const programs = pagesOf(root).flatMap((page) => examplesOf(root, page))
      .filter(({ kind, name }) => kind === "program" && !Object.hasOwn(INTENDED_BREAKS, name))
      .filter(hasTypes);
    assert(programs.length > 30);
    const files = Object.fromEntries(programs.map(({ name, text }) => [name, text]));
    assertEquals(await typeErrorsOf(files, lib), []);
  });
}
