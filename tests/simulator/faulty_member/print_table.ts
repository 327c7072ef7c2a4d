/**
 * `deno task sim:faults`: prints the worst result of each row over some seeds. `--tighten` lowers
 * the bounds to those results, and adds those of new rows. It never raises a bound.
 */
import { parseArgs } from "node:util";
import { say } from "../../../tools/say.ts";
import { COLUMNS, excessesOf, HEADING, lineOf, readBounds, WAITS, writeBounds } from "./bounds.ts";
import { type Row, ROWS } from "./rows.ts";
import { type Cells, runRow } from "./run_row.ts";

/** Any change shifts the phases of timers, so a wait's bound is at least one such step higher. */
const STEP_MS = 250;
/**
 * For the same reason, the bound on the many failed calls of an overloaded cluster has a margin.
 */
const FAILED_FACTOR = 1.05;

function boundsOf(row: Row, worst: Cells): Cells {
  const bounds = { ...worst, elections: Math.max(worst.elections, row.of === "leader" ? 1 : 0) };
  bounds.failed = Math.floor(FAILED_FACTOR * worst.failed);
  for (const column of WAITS) bounds[column] = STEP_MS * Math.ceil(worst[column] / STEP_MS + 1);
  return bounds;
}

function combine(all: readonly Cells[], pick: (...values: number[]) => number): Cells {
  const cells = { ...all[0] };
  for (const column of COLUMNS) cells[column] = pick(...all.map((it) => it[column]));
  return cells;
}

const { values: { seeds, tighten }, positionals: [pattern = ""] } = parseArgs({
  args: Deno.args,
  allowPositionals: true,
  options: { seeds: { type: "string", default: "3" }, tighten: { type: "boolean" } },
});
const bounds = readBounds();
say(`${HEADING}  moves`);
for (const [name, row] of Object.entries(ROWS).filter(([name]) => name.match(pattern))) {
  const runs = [];
  for (let seed = 1; seed <= Number(seeds); seed++) runs.push(await runRow(row, seed));
  const worst = combine(runs, Math.max);
  const moves = `${Math.max(...runs.map((it) => it.moves))}`.padStart(5);
  say(
    [lineOf(name, (it) => worst[it]), moves, ...excessesOf(worst, bounds[name] ?? {})].join("  "),
  );
  const measured = boundsOf(row, worst);
  bounds[name] = combine([measured, bounds[name] ?? measured], Math.min);
}
if (tighten) writeBounds(bounds);
