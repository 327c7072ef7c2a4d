import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { compareBytes, EMPTY_BYTES, equalBytes, latin1, startsWith } from "../../base/bytes.ts";
import { folderOf } from "../../client/browse/list_folder.ts";
import { clip, INTERNAL_KEYS, readableRanges, type Span } from "../session/permitted_ranges.ts";
import { useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { formatExact } from "../ui/units.ts";
import type { KeyContext } from "./key_context.ts";
import { countKeys, folderPage, type Row } from "./key_listing.ts";
import { keyToText } from "../../base/key_text.ts";

/** A chain of folders with one entry each opens automatically, down to this depth. */
const AUTO_OPEN_DEPTH_MAX = 8;

interface KeyTreeProps {
  readonly context: KeyContext;
  readonly prefix: Uint8Array;
  readonly depth?: number;
}

/** One page of the keys and folders directly under a prefix. Folders load when they are opened. */
export function KeyTree({ context, prefix, depth = 0 }: KeyTreeProps): VNode {
  const { client, principal, separator, selected, generation } = context;
  /** Where each visited page starts, the current one last. */
  const [starts, setStarts] = useState<readonly Uint8Array[]>([prefix]);
  const from = starts[starts.length - 1];
  // The top level lists the internal keys last, in a folder of their own.
  const isTop = prefix.length === 0;
  const { data, problem } = useQuery(
    async () => {
      const readable = readableRanges({ prefix }, principal);
      const [page, internalCount] = await Promise.all([
        folderPage(client, isTop ? withoutInternal(readable) : readable, prefix, separator, from),
        isTop ? countKeys(client, clip(readable, INTERNAL_KEYS)) : 0,
      ]);
      return { from, internalCount, ...page };
    },
    [client, principal, from, generation],
  );
  // Turn to the page of the open key once, as for a shared link.
  const revealed = useRef<Uint8Array | null>(null);
  useEffect(() => {
    if (data === null || selected === null || revealed.current === selected) return;
    revealed.current = selected;
    if (!startsWith(selected, prefix) || isTop && startsWith(selected, INTERNAL_KEYS.from)) return;
    const row = folderOf(selected, prefix, separator) ?? selected;
    if (data.next !== null && compareBytes(row, data.next) >= 0) setStarts([...starts, row]);
    else if (compareBytes(row, data.from) < 0) setStarts([prefix, row]);
  }, [data, selected]);
  // A later page is empty once its last key has been deleted.
  const isPastEnd = data?.from === from && data.rows.length === 0 && starts.length > 1;
  useEffect(() => {
    if (isPastEnd) setStarts(starts.slice(0, -1));
  }, [isPastEnd]);
  if (data === null || data.rows.length === 0 && !equalBytes(data.from, prefix)) {
    return problem === "" ? <p class="hint">Loading…</p> : <Problem text={problem} />;
  }
  const { rows, next, internalCount } = data;
  const isOnlyRow = rows.length === 1 && depth < AUTO_OPEN_DEPTH_MAX;
  return (
    <>
      <Problem text={problem} />
      {rows.length + internalCount === 0 && <p class="hint">No keys.</p>}
      {(next !== null || starts.length > 1) && (
        <div class="pager" role="group" aria-label={`Pages of ${keyToText(prefix) || "all keys"}`}>
          <button
            type="button"
            disabled={starts.length === 1}
            onClick={() => setStarts(starts.slice(0, -1))}
          >
            Previous
          </button>
          <button
            type="button"
            disabled={next === null}
            onClick={() => next !== null && data.from === from && setStarts([...starts, next])}
          >
            Next
          </button>
        </div>
      )}
      <ul class="tree">
        {rows.map((row) =>
          row.count === null
            ? (
              <li key={`key ${latin1(row.key)}`}>
                <KeyLink context={context} name={nameOf(row, prefix)} target={row.key} />
              </li>
            )
            : (
              <Folder
                key={`folder ${latin1(row.key)}`}
                context={context}
                row={row}
                name={nameOf(row, prefix)}
                depth={depth}
                startsOpen={isOnlyRow}
              />
            )
        )}
        {internalCount > 0 && (
          <Folder
            key="internal"
            context={context}
            row={{ key: INTERNAL_KEYS.from, count: internalCount }}
            name="Internal keys"
            depth={depth}
            startsOpen={false}
          />
        )}
      </ul>
    </>
  );
}

interface FolderProps {
  readonly context: KeyContext;
  readonly row: Row;
  readonly name: string;
  readonly depth: number;
  readonly startsOpen: boolean;
}

function Folder({ context, row: { key, count }, name, depth, startsOpen }: FolderProps): VNode {
  const { selected, hrefWith } = context;
  const hasSelected = selected !== null && startsWith(selected, key);
  const [isOpen, setOpen] = useState(startsOpen || hasSelected);
  useEffect(() => {
    if (hasSelected) setOpen(true);
  }, [hasSelected]);
  const path = keyToText(key);
  return (
    <li>
      <div class="folder">
        <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <span class="key-name">{name}</span> <small>{formatExact(count ?? 0)}</small>
        </button>
        <a
          href={hrefWith({ prefix: path, key: undefined, view: undefined })}
          aria-label={`Open ${path}`}
        >
          Open
        </a>
      </div>
      {isOpen && (
        <div class="children">
          <KeyTree context={context} prefix={key} depth={depth + 1} />
        </div>
      )}
    </li>
  );
}

interface KeyLinkProps {
  readonly context: KeyContext;
  readonly name: string;
  readonly target: Uint8Array;
}

/** A link that opens a key. */
export function KeyLink(
  { context: { selected, drafts, hrefWith }, name, target }: KeyLinkProps,
): VNode {
  const key = keyToText(target);
  const isSelected = selected !== null && equalBytes(selected, target);
  const link = useRef<HTMLAnchorElement>(null);
  useEffect(() => {
    if (!isSelected) return;
    link.current?.scrollIntoView({ block: "nearest" });
    // Closing the key's pane removes the focused element, so the focus returns to the list.
    return () => {
      if (document.activeElement === document.body) link.current?.focus();
    };
  }, [isSelected]);
  return (
    <a
      ref={link}
      class="key-link"
      href={hrefWith({ key, view: undefined })}
      aria-current={isSelected || undefined}
    >
      <span class="key-name">{name}</span>
      {!isSelected && drafts.has(key) && <small>unsaved</small>}
    </a>
  );
}

/** A row's name below its folder. A key that equals the folder's prefix keeps its full name. */
function nameOf({ key }: Row, prefix: Uint8Array): string {
  const isWhole = key.length === prefix.length || equalBytes(prefix, INTERNAL_KEYS.from);
  return keyToText(isWhole ? key : key.subarray(prefix.length));
}

function withoutInternal(spans: readonly Span[]): Span[] {
  const { from, to } = INTERNAL_KEYS;
  return [...clip(spans, { from: EMPTY_BYTES, to: from }), ...clip(spans, { from: to })];
}
