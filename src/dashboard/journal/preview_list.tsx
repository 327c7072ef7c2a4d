/** The keys of a revert's preview, each with its value now and afterwards. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { latin1 } from "../../base/bytes.ts";
import { formatBytes } from "../../base/format_bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import type { KeyValue, RevertedKey } from "../../client/mod.ts";
import { PREVIEW_BYTES, previewOf } from "../keys/value_format.ts";
import { GrowingList } from "../ui/growing_list.tsx";
import { VersionDiff } from "./version_diff.tsx";

/** The excerpt of a long value starts this far before its first difference. */
const CONTEXT_BYTES = 40;

interface PreviewListProps {
  readonly label: string;
  readonly keys: readonly RevertedKey[];
}

/** A row opens to the whole diff of its key. */
export function PreviewList({ label, keys }: PreviewListProps): VNode | null {
  const [open, setOpen] = useState<string | null>(null);
  if (keys.length === 0) return null;
  const toRow = ({ key, before, after }: RevertedKey) => {
    const id = latin1(key);
    const start = excerptStart(before, after);
    return (
      <li key={id}>
        <button
          type="button"
          aria-expanded={id === open}
          onClick={() => setOpen(id === open ? null : id)}
        >
          <span class="summary">
            <span class="key-name">{keyToText(key)}</span>
            <Excerpt label="Now" kv={before} start={start} />
            <Excerpt label="Then" kv={after} start={start} />
          </span>
        </button>
        {id === open && (
          <div class="version">
            <VersionDiff before={before} after={after} />
          </div>
        )}
      </li>
    );
  };
  return (
    <>
      <p class="hint">{label}:</p>
      <GrowingList label={label} items={keys} toRow={toRow} />
    </>
  );
}

interface ExcerptProps {
  readonly label: string;
  readonly kv: KeyValue | null;
  /** The offset in the value. */
  readonly start: number;
}

function Excerpt({ label, kv, start }: ExcerptProps): VNode {
  const notes = kv === null ? ["no key"] : [
    kv.value.length === 0 && "empty",
    kv.value.length > PREVIEW_BYTES && formatBytes(kv.value.length),
    kv.lease !== 0n && "expires",
  ].filter(Boolean);
  return (
    <span class="excerpt">
      <span>{label}</span>{" "}
      <span>
        {kv !== null && <code>{start > 0 && "…"}{previewOf(kv.value.subarray(start))}</code>}
        {notes.length > 0 && ` (${notes.join(", ")})`}
      </span>
    </span>
  );
}

/** Long values often start alike, so that their starts would not tell them apart. */
function excerptStart(before: KeyValue | null, after: KeyValue | null): number {
  if (before === null || after === null) return 0;
  const [shorter, longer] = [before.value, after.value].sort((a, b) => a.length - b.length);
  if (longer.length <= PREVIEW_BYTES) return 0;
  let start = Math.max(0, longer.findIndex((byte, at) => byte !== shorter[at]) - CONTEXT_BYTES);
  // It must not start within a character of UTF-8.
  while (start > 0 && (longer[start] & 0xc0) === 0x80) start--;
  return start;
}
