import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { latin1 } from "../../base/bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import { type KeyRange, revert, type RevertedKey } from "../../client/mod.ts";
import { revertAsShown } from "../../client/revert/revert.ts";
import type { PrefixDialogProps } from "../keys/prefix_dialogs.tsx";
import { previewOf } from "../keys/value_format.ts";
import { Dialog } from "../ui/dialog.tsx";
import { useEditableQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import { VersionDiff } from "./version_diff.tsx";

/** The keys of each kind that the preview names. */
const SHOWN_KEYS_MAX = 200;

interface RevertDialogProps extends PrefixDialogProps {
  readonly range: KeyRange;
  readonly to: number;
}

/** Previews a revert, and writes exactly what it has shown. */
export function RevertDialog({ context, onClose, range, to }: RevertDialogProps): VNode {
  const { client, prefix, onChanged } = context;
  // After a failure, the preview is read again.
  const { data: preview, problem, changes: { isBusy, onChange } } = useEditableQuery(
    () => revert(client, range, { to, dryRun: true }),
    [client, to],
  );
  const { put = [], deleted = [], skipped = [] } = preview ?? {};
  const keys = plural(put.length + deleted.length, "key");
  const isEmpty = put.length + deleted.length === 0;
  const write = () =>
    onChange(async () => {
      await revertAsShown(client, range, preview!);
      onChanged(`Reverted ${keys} to revision ${to}.`);
      onClose();
    });
  return (
    <Dialog title={`Revert to revision ${to}?`} isBusy={isBusy} onClose={onClose}>
      <p>
        This undoes every later change under{" "}
        <code class="key-name">{keyToText(prefix)}</code>, in one transaction.
      </p>
      {preview === null && problem === "" && <p class="hint">Comparing…</p>}
      {preview !== null && isEmpty && <p>There is nothing to revert.</p>}
      <PreviewList label="Keys to restore" keys={put} />
      <PreviewList label="Keys to delete" keys={deleted} />
      <PreviewList label="Skipped, because they have or had a lease" keys={skipped} />
      <Problem text={problem} />
      <div class="actions">
        <button type="button" disabled={isBusy} onClick={onClose}>Cancel</button>
        <button type="button" class="bad" disabled={isBusy || isEmpty} onClick={write}>
          Revert {keys}
        </button>
      </div>
    </Dialog>
  );
}

interface PreviewListProps {
  readonly label: string;
  readonly keys: readonly RevertedKey[];
}

function PreviewList({ label, keys }: PreviewListProps): VNode | null {
  const [open, setOpen] = useState<string | null>(null);
  if (keys.length === 0) return null;
  const textOf = (kv: RevertedKey["before"]) => kv === null ? "(none)" : previewOf(kv.value);
  return (
    <>
      <p class="hint">{label}:</p>
      <ol class="history" aria-label={label}>
        {keys.slice(0, SHOWN_KEYS_MAX).map(({ key, before, after }) => {
          const id = latin1(key);
          return (
            <li key={id}>
              <button
                type="button"
                aria-expanded={id === open}
                onClick={() => setOpen(id === open ? null : id)}
              >
                <span class="key-name">{keyToText(key)}</span>
                <small>{textOf(before)} → {textOf(after)}</small>
              </button>
              {id === open && (
                <div class="version">
                  <VersionDiff before={before} after={after} />
                </div>
              )}
            </li>
          );
        })}
      </ol>
      {keys.length > SHOWN_KEYS_MAX && (
        <p class="hint">And {plural(keys.length - SHOWN_KEYS_MAX, "more key")}.</p>
      )}
    </>
  );
}
