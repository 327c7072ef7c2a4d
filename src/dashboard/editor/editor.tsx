/** The value editor and the diff view. Both load their library, `editor.js`, on first use. */
import type { VNode } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import { hexRowsOf, hexRowText } from "../keys/hex_rows.ts";
import { formatsOf, formatValue, type ValueFormat } from "../keys/value_format.ts";

/** What an editor shows. */
export interface MountOptions {
  /** The initial text. */
  readonly text: string;
  /** Shows the differences from this text. */
  readonly original?: string;
  readonly format: ValueFormat;
  /** The accessible name. */
  readonly label: string;
  /** Called after each edit. Without it the text is read-only. */
  readonly onChange?: ((text: string) => void) | undefined;
}

interface Library {
  mount(host: HTMLElement, options: MountOptions): () => void;
}

let loading: Promise<Library> | null = null;
let failures = 0;

function loadLibrary(): Promise<Library> {
  // A browser remembers a failed import, so each retry needs another URL.
  const url = new URL(
    failures === 0 ? "editor.js" : `editor.js?retry=${failures}`,
    document.baseURI,
  );
  return loading ??= import(url.href).catch((error) => {
    loading = null;
    failures++;
    throw error;
  });
}

/** Shows a text. It starts over when `options.text` or `options.original` changes. */
export function Editor(options: MountOptions): VNode {
  const { text, original, format, onChange } = options;
  const host = useRef<HTMLDivElement>(null);
  const listener = useRef(onChange);
  listener.current = onChange;
  const [library, setLibrary] = useState<Library | "failed" | null>(null);
  const load = () => void loadLibrary().then(setLibrary, () => setLibrary("failed"));
  useEffect(load, []);
  const content = useRef({ given: text, shown: text, edition: 0 }).current;
  if (text !== content.given) {
    // After a save the new text is already shown, and the cursor and undo history stay.
    if (text !== content.shown) content.edition++;
    content.given = content.shown = text;
  }
  useEffect(() => {
    if (library === null || library === "failed" || host.current === null) return;
    const forward = onChange && ((edited: string) => listener.current?.(content.shown = edited));
    return library.mount(host.current, { ...options, text: content.shown, onChange: forward });
  }, [library, content.edition, original, format, onChange === undefined]);
  if (library !== "failed") return <div ref={host} class="editor" />;
  return (
    <div key="fallback" class="editor-fallback">
      <p class="news failed" role="alert">
        Cannot load the editor from {location.host}, so the value is read-only.{" "}
        <button type="button" onClick={load}>Retry</button>
      </p>
      <pre>{text}</pre>
    </div>
  );
}

interface DiffProps {
  readonly before: Uint8Array;
  readonly after: Uint8Array;
  readonly label: string;
}

/** A diff includes the text column, because the editor would not add it to deleted rows. */
function diffText(value: Uint8Array, format: ValueFormat): string {
  if (format !== "hex") return formatValue(value, format);
  return hexRowsOf(value).map((row) => row + hexRowText(row)).join("\n");
}

/**
 * The differences between two values, in the best format that suits both and shows a difference.
 */
export function Diff({ before, after, label }: DiffProps): VNode {
  const shown = useMemo(() => {
    const shared = formatsOf(before);
    for (const format of formatsOf(after).filter((each) => shared.includes(each))) {
      const [original, text] = [diffText(before, format), diffText(after, format)];
      if (original !== text) return { original, text, format };
    }
    const [format] = shared;
    return { text: formatValue(after, format), format };
  }, [before, after]);
  return (
    <>
      {equalBytes(before, after) && <p class="hint">The values are the same.</p>}
      <Editor {...shown} label={label} />
    </>
  );
}
