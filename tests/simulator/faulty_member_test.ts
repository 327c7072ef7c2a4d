import { assertEquals } from "@std/assert";
import { excessesOf, readBounds } from "./faulty_member/bounds.ts";
import { ROWS } from "./faulty_member/rows.ts";
import { runRow } from "./faulty_member/run_row.ts";

const BOUNDS = readBounds();

Deno.test("Every row of the table of faults has bounds", () => {
  assertEquals(Object.keys(BOUNDS).sort(), Object.keys(ROWS).sort());
});

for (const [name, row] of Object.entries(ROWS)) {
  Deno.test(`Clients stay within their bounds (${name})`, async () => {
    assertEquals(excessesOf(await runRow(row, 1), BOUNDS[name]), []);
  });
}
