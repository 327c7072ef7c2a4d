/** The text column of the Hex view. It is derived from the digits, and so cannot be edited. */
import type { Extension } from "@codemirror/state";
import { Decoration, EditorView, MatchDecorator, ViewPlugin } from "@codemirror/view";
import { hexRowText } from "../keys/hex_rows.ts";

const ROWS = new MatchDecorator({
  regexp: /^.+$/g,
  decorate(add, from, _to, [row]) {
    add(from, from, Decoration.line({ attributes: { "data-text": hexRowText(row) } }));
  },
});

/** Shows the bytes of each row as characters. */
export const HEX_TEXT: Extension = [
  ViewPlugin.define((view) => ({
    rows: ROWS.createDeco(view),
    update(update) {
      if (update.docChanged || update.viewportChanged) this.rows = ROWS.createDeco(update.view);
    },
  }), { decorations: ({ rows }) => rows }),
  EditorView.theme({ ".cm-line::after": { content: "attr(data-text)", color: "var(--muted)" } }),
];
