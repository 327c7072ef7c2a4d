import type { ComponentChildren, VNode } from "preact";
import { escapeMisleading } from "../../base/key_text.ts";

interface TableProps {
  readonly label: string;
  readonly headings: readonly string[];
  readonly rows: readonly (readonly ComponentChildren[])[];
}

/** A table with column headings, or nothing if it has no rows. */
export function Table({ label, headings, rows }: TableProps): VNode | null {
  if (rows.length === 0) return null;
  return (
    <table aria-label={label}>
      <thead>
        <tr>{headings.map((text) => <th key={text} scope="col">{text}</th>)}</tr>
      </thead>
      <tbody>
        {rows.map((cells, row) => (
          <tr key={row}>
            {cells.map((cell, i) => (
              <td key={i} data-label={headings[i]}>
                {typeof cell === "string" ? escapeMisleading(cell) : cell}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
