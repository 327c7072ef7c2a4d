/**
 * The entry point of `editor.js`: CodeMirror, which the dashboard loads when it first shows a
 * value.
 */
import { defaultKeymap, history, historyKeymap, invertedEffects } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import {
  bracketMatching,
  HighlightStyle,
  LRLanguage,
  syntaxHighlighting,
} from "@codemirror/language";
import { unifiedMergeView } from "@codemirror/merge";
import { searchKeymap } from "@codemirror/search";
import { Compartment, EditorState, type Extension, Text } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { parser as yamlParser } from "@lezer/yaml";
import type { MountOptions } from "./editor.tsx";
import { HEX_TEXT } from "./hex_text.ts";
import { lineBreakOf, withLineBreak } from "./line_endings.ts";
import { paddedHex } from "../../base/hex.ts";

const HIGHLIGHTS = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--term-1)" },
  { tag: tags.string, color: "var(--term-3)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--term-4)" },
  { tag: [tags.labelName, tags.typeName, tags.keyword], color: "var(--term-6)" },
  { tag: [tags.comment, tags.meta], color: "var(--muted)" },
]);

/** The languages that are highlighted, each with how its texts start. */
const LANGUAGES: readonly { readonly start: RegExp; readonly support: Extension }[] = [
  { start: /^\s*(?:\{\s*"|\[\s*[{["])/, support: json() },
  {
    // After any comments: a document marker, an item of a list, or a key.
    start: /^(?:[ \t]*(?:#.*)?\r?\n)*(?:(?:---|-|["']?[\w./-]+["']?:)\s|%YAML)/,
    support: LRLanguage.define({ name: "yaml", parser: yamlParser }),
  },
];
const PLAIN: Extension = [];
/** The language is detected from this many characters. */
const START_LENGTH = 4_096;

const tint = (color: string, percent: number) =>
  `color-mix(in srgb, var(${color}) ${percent}%, transparent)`;

const THEME = EditorView.theme({
  "&": { maxHeight: "max(14rem, 48vh)", fontSize: "0.875rem" },
  "&.cm-focused": { outline: "3px solid var(--term-1)" },
  ".cm-content": { minHeight: "7rem", caretColor: "var(--ink)" },
  ".cm-scroller": { fontFamily: "ui-monospace, monospace" },
  ".cm-gutters, .cm-panels": { background: "var(--paper)", color: "var(--muted)", border: "none" },
  ".cm-button, .cm-textfield": { background: "var(--card)", color: "var(--ink)" },
  ".cm-specialChar": { color: "var(--bad)" },
  ".cm-searchMatch": { background: tint("--term-2", 30) },
  ".cm-collapsedLines": { background: "var(--paper)", color: "var(--muted)" },
  "&.cm-merge-b .cm-changedLine": { background: tint("--good", 12) },
  "&.cm-merge-b .cm-changedText": { background: tint("--good", 25) },
  ".cm-deletedChunk": { background: tint("--bad", 12) },
  ".cm-deletedChunk .cm-deletedText": {
    background: tint("--bad", 25),
    textDecoration: "line-through",
  },
});

/** Shows an invisible character as its escape, because few fonts have the control pictures. */
function renderSpecial(code: number): HTMLElement {
  const textContent = code === 0x0d ? "\\r" : `\\u${paddedHex(code, 4)}`;
  return Object.assign(document.createElement("span"), {
    className: "cm-specialChar",
    textContent,
  });
}

/** Highlights JSON and YAML, and follows the text as it is edited. */
function highlighting(text: string): Extension {
  const language = new Compartment();
  const detect = (head: string) =>
    LANGUAGES.find(({ start }) => start.test(head))?.support ?? PLAIN;
  return [
    language.of(detect(text.slice(0, START_LENGTH))),
    EditorState.transactionExtender.of(({ newDoc, startState }) => {
      const support = detect(newDoc.sliceString(0, START_LENGTH));
      return support === language.get(startState)
        ? null
        : { effects: language.reconfigure(support) };
    }),
  ];
}

/**
 * Keeps a text's line endings, which CodeMirror would rewrite. Text that is pasted into it takes
 * them, and text that replaces all of it brings its own.
 */
function keepingLineEndings(lineBreak: string): Extension {
  const separator = new Compartment();
  const switchTo = (next: string) => separator.reconfigure(EditorState.lineSeparator.of(next));
  return [
    separator.of(EditorState.lineSeparator.of(lineBreak)),
    EditorView.clipboardInputFilter.of((pasted, state) => withLineBreak(pasted, state.lineBreak)),
    EditorView.domEventHandlers({
      paste({ clipboardData }, view) {
        const { doc, readOnly, selection: { main } } = view.state;
        const pasted = clipboardData?.getData("text/plain") ?? "";
        if (readOnly || main.to - main.from < doc.length || !pasted.includes("\n")) return false;
        const own = lineBreakOf(pasted);
        const insert = Text.of(pasted.split(own));
        view.dispatch({
          changes: { from: 0, to: doc.length, insert },
          selection: { anchor: insert.length },
          effects: switchTo(own),
          userEvent: "input.paste",
        });
        return true;
      },
    }),
    // Undo restores the line endings with the text.
    invertedEffects.of(({ startState, state }) =>
      startState.lineBreak === state.lineBreak ? [] : [switchTo(startState.lineBreak)]
    ),
  ];
}

/** Shows an editor or a diff in `host`. Returns a function that removes it. */
export function mount(host: HTMLElement, options: MountOptions): () => void {
  const { text, original, format, label, onChange } = options;
  const isDiff = original !== undefined;
  // The page's CSP forbids style elements. In a shadow root, CodeMirror uses constructed style
  // sheets.
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const view = new EditorView({
    root,
    parent: root,
    doc: text,
    extensions: [
      THEME,
      lineNumbers(),
      highlightSpecialChars({ render: renderSpecial }),
      history(),
      bracketMatching(),
      // Tab is left unbound, so that it moves the focus.
      keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
      // A diff shows each CR as a character, so that a change of line endings is visible.
      keepingLineEndings(isDiff ? "\n" : lineBreakOf(text)),
      EditorState.readOnly.of(onChange === undefined),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.updateListener.of(({ docChanged, state }) => {
        if (docChanged) onChange?.(state.sliceDoc());
      }),
      format === "hex" ? [] : EditorView.lineWrapping,
      format === "hex" && !isDiff ? HEX_TEXT : [],
      syntaxHighlighting(HIGHLIGHTS),
      isDiff || format === "hex" ? [] : format === "json" ? json() : highlighting(text),
      original === undefined ? [] : unifiedMergeView({
        original: EditorState.create({
          doc: original,
          extensions: EditorState.lineSeparator.of("\n"),
        }).doc,
        mergeControls: false,
        collapseUnchanged: {},
        diffConfig: { scanLimit: 5_000, timeout: 500 },
      }),
    ],
  });
  return () => view.destroy();
}
