import { assert } from "@std/assert";

const ROOT = new URL("../../", import.meta.url);

/** The text of every test file below `directory`. */
function testsBelow(directory: URL): string {
  let text = "";
  for (const entry of Deno.readDirSync(directory)) {
    const url = new URL(entry.name + (entry.isDirectory ? "/" : ""), directory);
    if (entry.isDirectory) text += testsBelow(url);
    else if (entry.name.endsWith(".ts")) text += Deno.readTextFileSync(url);
  }
  return text;
}

Deno.test("the tables of failures name tests that exist", () => {
  const tests = testsBelow(new URL("tests/", ROOT)) +
    testsBelow(new URL("src/storage/conformance/", ROOT));
  const rows = ["tests/README.md", "src/host/membership/README.md"]
    .flatMap((page) => Deno.readTextFileSync(new URL(page, ROOT)).split("\n\n"))
    .filter((block) => /^\| Failure /m.test(block))
    .flatMap((table) => table.split("\n").filter((line) => /^\| (?!Failure|-)/.test(line)));
  assert(rows.length >= 20);
  for (const row of rows) {
    const names = [...row.matchAll(/"([^"]+)"/g)].map(([, name]) => name);
    assert(names.length > 0, `No test is named in ${row}`);
    for (const name of names) assert(tests.includes(name), `There is no test "${name}"`);
  }
});
