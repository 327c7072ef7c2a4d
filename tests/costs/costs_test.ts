import { assertEquals } from "@std/assert";
import { CASES } from "./cases.ts";
import { COLUMNS } from "./meter.ts";
import { Rig } from "./rig.ts";
import { sized } from "../support/size.ts";

const TABLE = new URL("costs.txt", import.meta.url);
/** The multiples of its usual size at which each case runs. */
const FACTORS = sized([1], [1, 10]);

const rowOf = (cells: string[]) => `| ${cells.join(" | ")} |\n`;

/** Sizes depend on the digits of random IDs, so they are rounded. */
function figure(column: string, count = 0): number {
  return column === "bytes" ? Number(count.toPrecision(2)) : count;
}

Deno.test("the table of costs is current", async (t) => {
  const titles = ["call", "dimension", "size", ...COLUMNS];
  let table = rowOf(titles) + rowOf(titles.map(() => "---"));
  for (
    const [call, dimension, size, run] of [...Map.groupBy(CASES, ([call]) => call).values()].flat()
  ) {
    const costs = [];
    await t.step(`${call}: ${dimension}`, async () => {
      for (const factor of FACTORS) costs.push(await Rig.measure(run, factor * size));
    });
    const cells = COLUMNS.map((name) => costs.map((it) => figure(name, it[name])).join(" / "));
    table += rowOf([call, dimension, FACTORS.map((factor) => factor * size).join(" / "), ...cells]);
  }
  if (Deno.env.has("KVORUM_REWRITE_COSTS")) Deno.writeTextFileSync(TABLE, table);
  const committed = Deno.readTextFileSync(TABLE);
  const expected = sized(committed.replaceAll(/ \/ \d+/g, ""), committed);
  assertEquals(table, expected, "if the change is intended, run: deno task costs:rewrite");
});
