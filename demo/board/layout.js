// The layout lists the keys of each column's cards, from top to bottom.
import { z } from "zod";

export const COLUMNS = ["To do", "Doing", "Done"];
export const Layout = z.array(z.array(z.string())).length(COLUMNS.length);

/** Adds the cards that the layout does not list yet to the end of the first column. */
export function complete(layout, names) {
  const [first, ...others] = layout ?? COLUMNS.map(() => []);
  const listed = new Set(layout?.flat());
  return [[...first, ...names.filter((name) => !listed.has(name))], ...others];
}

export const without = (layout, name) => layout.map((names) => names.filter((it) => it !== name));

/** Puts a card above the card `next`, or at the column's end if the column has no such card. */
export function moved(layout, name, column, next) {
  const rest = without(layout, name);
  const index = rest[column].indexOf(next);
  return rest.with(column, rest[column].toSpliced(index < 0 ? Infinity : index, 0, name));
}
