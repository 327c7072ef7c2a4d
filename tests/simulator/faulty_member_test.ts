import { assertEquals } from "@std/assert";
import { sized } from "../support/size.ts";
import { excessesOf, readBounds } from "./faulty_member/bounds.ts";
import { FAULT_ROWS, ROWS } from "./faulty_member/rows.ts";
import { runRow } from "./faulty_member/run_row.ts";

const BOUNDS = readBounds();

Deno.test("Every row of the table of faults has bounds", () => {
  assertEquals(Object.keys(BOUNDS).sort(), Object.keys(ROWS).sort());
});

/** The gate's rows: one fault of each kind, and the burst that shows a member's queue. */
const SAMPLE = [
  "leader: killed",
  "leader: hung disk",
  "leader: cut from all",
  "follower: 1 Mbit/s",
  "leader: accepted dead",
  "leader: 10 Mbit/s, one's burst",
];

for (const name of sized(SAMPLE, Object.keys(ROWS))) {
  Deno.test(`Clients stay within their bounds (${name})`, async () => {
    assertEquals(excessesOf(await runRow(ROWS[name], 1), BOUNDS[name]), []);
  });
}

Deno.test("Clients with one URL stay within their bounds while a follower is cut from its leader", async () => {
  const name = "leader: cut from one";
  for (let seed = 1; seed <= 8; seed++) {
    const cells = await runRow({ ...FAULT_ROWS[name], balancerLagMs: 0 }, seed);
    assertEquals(excessesOf(cells, { response: 5_000, event: 5_000, failed: 0, lost10: 0 }), []);
  }
});
