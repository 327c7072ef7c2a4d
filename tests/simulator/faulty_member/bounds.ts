/** Reads and writes `bounds.txt`, which has the worst result that each row may have. */
import type { Cells } from "./run_row.ts";

const FILE = new URL("./bounds.txt", import.meta.url);
const NAME_WIDTH = 34;

/** The cells that are times. */
export const WAITS = ["response", "read", "event", "eventOneUrl"] as const;
/** All cells, in the order of the table's columns. */
export const COLUMNS = [...WAITS, "failed", "lost4", "lost10", "elections"] as const;

/** One line of the table. */
export function lineOf(name: string, valueOf: (column: keyof Cells) => unknown): string {
  const cells = COLUMNS.map((column) => `${valueOf(column)}`.padStart(Math.max(column.length, 5)));
  return name.padEnd(NAME_WIDTH) + cells.join("  ");
}

/** The table's first line. */
export const HEADING = lineOf("row (waits in ms)", (column) => column);

/** The bounds, by the name of their row. */
export function readBounds(): Record<string, Cells> {
  const [, ...lines] = Deno.readTextFileSync(FILE).trimEnd().split("\n");
  return Object.fromEntries(lines.map((line) => {
    const values = line.slice(NAME_WIDTH).trim().split(/ +/).map(Number);
    const cells = Object.fromEntries(COLUMNS.map((column, i) => [column, values[i]]));
    return [line.slice(0, NAME_WIDTH).trim(), cells as unknown as Cells];
  }));
}

/** Replaces the file. */
export function writeBounds(bounds: Record<string, Cells>): void {
  const lines = Object.entries(bounds).map(([name, cells]) => lineOf(name, (it) => cells[it]));
  Deno.writeTextFileSync(FILE, [HEADING, ...lines, ""].join("\n"));
}

/** Describes the cells that exceed their bounds. */
export function excessesOf(cells: Cells, bounds: Partial<Cells>): string[] {
  return COLUMNS.filter((column) => cells[column] > (bounds[column] ?? Infinity))
    .map((column) => `${column} ${cells[column]} > ${bounds[column]}`);
}
