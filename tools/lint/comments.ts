/** Lint rules for comments, which `deno fmt` leaves as they are. */

const COLUMNS_MAX = 100;
const MID_LINE_TAG = /[^\s*].*[ \t]@(default|deprecated|example|internal|param|returns|throws)\b/;
/** A directive must stay on one line, and a long address has no place for a break. */
const UNBREAKABLE = /deno-lint-ignore|\S{80}/;

/** Editors and `deno doc` show a tag as raw text unless it starts its line. */
export const commentTags: Deno.lint.Rule = {
  create: (context) => ({
    Program() {
      for (const { type, value, range } of context.sourceCode.getAllComments()) {
        if (type !== "Block" || !MID_LINE_TAG.test(value)) continue;
        context.report({
          range,
          message: "a tag does not render in the middle of a line",
          hint: "put the tag on its own line",
        });
      }
    },
  }),
};

/** A comment is no wider than the code. */
export const commentWidth: Deno.lint.Rule = {
  create: (context) => ({
    Program() {
      const { text } = context.sourceCode;
      for (const { range } of context.sourceCode.getAllComments()) {
        const lines = text.slice(text.lastIndexOf("\n", range[0]) + 1, range[1]).split(/\r?\n/);
        if (lines.every((line) => line.length <= COLUMNS_MAX || UNBREAKABLE.test(line))) continue;
        context.report({
          range,
          message: `a comment exceeds ${COLUMNS_MAX} columns`,
          hint: "wrap it, or move it above the code",
        });
      }
    },
  }),
};
