import { assert, assertEquals } from "@std/assert";
import { sourceFiles } from "../../tools/source_files.ts";

const PINS = JSON.parse(Deno.readTextFileSync("tests/support/packages/config.lock"));
/** The packages that only tests use, with their dependencies. */
const NAMES = Object.keys(PINS.npm).map((id) => id.slice(0, id.lastIndexOf("@")));
const ANY_NAME = `(?:${NAMES.join("|")})`;

Deno.test("deno task start downloads no package that only tests use", () => {
  assert(NAMES.includes("pure-rand"));
  for (const file of ["deno.json", "deno.lock", "package.json"]) {
    const found = Deno.readTextFileSync(file).match(new RegExp(`"(?:npm:)?${ANY_NAME}[@"]`, "g"));
    assertEquals(
      found,
      null,
      `${file} must not list these; see "Add a dependency" in docs/internals/conventions.md`,
    );
  }
});

Deno.test("no module names a package of the tests in a way that adds it to deno.lock", () => {
  const specifier = new RegExp(`["'\`]npm:/?${ANY_NAME}\\b`);
  const files = sourceFiles(".", ".", /\.m?[jt]sx?$/);
  assertEquals(files.filter((file) => specifier.test(Deno.readTextFileSync(file))), []);
});
