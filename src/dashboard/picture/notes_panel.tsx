/** @jsxRuntime automatic */
/** @jsxImportSource preact */
import type { VNode } from "preact";
import type { Note } from "./moment.ts";

const ROWS = 4;

export interface NotesPanelProps {
  readonly notes: readonly Note[];
  /** Notes after this time are hidden. */
  readonly atMs: number;
}

/** The latest events as text, in a live region for screen readers. */
export function NotesPanel({ notes, atMs }: NotesPanelProps): VNode {
  const past = notes.filter((note) => note.atMs <= atMs).slice(-ROWS).reverse();
  return (
    <div class="notes" role="log" aria-label="Events">
      <ol>{past.map((note) => <li key={`${note.atMs} ${note.text}`}>{note.text}</li>)}</ol>
    </div>
  );
}
