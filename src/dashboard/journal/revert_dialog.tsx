import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { keyToText } from "../../base/key_text.ts";
import { withGrantAdvice } from "../../client/calls/grant_advice.ts";
import { revert, type RevertResult } from "../../client/mod.ts";
import { leasedIn, revertAsShown } from "../../client/revert/revert.ts";
import { undoWarnings } from "../../client/revert/undo.ts";
import type { PrefixDialogProps } from "../keys/prefix_dialogs.tsx";
import { contains, editableRanges, rangeText, type Span } from "../session/permitted_ranges.ts";
import { Dialog } from "../ui/dialog.tsx";
import { useEditableQuery, useFocus } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import { PreviewList } from "./preview_list.tsx";

interface RevertDialogProps extends PrefixDialogProps {
  readonly range: Span;
  readonly to: number;
  readonly onReverted: () => void;
  /** Opens the dialog anew, for the revision before this revert. */
  readonly onUndo: (to: number) => void;
}

/** Previews a revert, writes exactly what it has shown, and then shows the result. */
export function RevertDialog(props: RevertDialogProps): VNode {
  const { context: { onChanged }, to, onReverted, onClose } = props;
  const [result, setResult] = useState<RevertResult | null>(null);
  const [isBusy, setBusy] = useState(false);
  const finish = (result: RevertResult) => {
    setResult(result);
    onChanged(resultText(result));
    onReverted();
  };
  const title = result === null ? `Revert to revision ${to}?` : "Reverted";
  return (
    <Dialog title={title} isBusy={isBusy} onClose={onClose}>
      {result === null
        ? <Preview {...props} onBusy={setBusy} onWritten={finish} />
        : <Outcome {...props} result={result} />}
    </Dialog>
  );
}

interface PreviewProps extends RevertDialogProps {
  readonly onBusy: (isBusy: boolean) => void;
  readonly onWritten: (result: RevertResult) => void;
}

function Preview({ context, range, to, onBusy, onWritten, onClose }: PreviewProps): VNode {
  const { client, principal } = context;
  // After a failure, the preview is read again.
  const { data: preview, problem, changes: { isBusy, onChange } } = useEditableQuery(
    () => revert(client, range, { to, dryRun: true }),
    [client, to],
  );
  const { put = [], deleted = [], skipped = [] } = preview ?? {};
  const written = [...put, ...deleted];
  const editable = editableRanges(range, principal);
  const denied = written.find(({ key }) => !contains(editable, key));
  const refusal = denied && `Permission denied: you may not write ${keyToText(denied.key)}`;
  const write = () =>
    onChange(async () => {
      onBusy(true);
      try {
        onWritten(await revertAsShown(client, range, preview!));
      } catch (error) {
        throw withGrantAdvice(error, `your roles no longer allow this for ${rangeText(range)}`);
      } finally {
        onBusy(false);
      }
    });
  return (
    <div class="revert-preview">
      <p>
        This undoes every later change to{" "}
        <code class="key-name">{rangeText(range)}</code>, in one transaction. Select a key to see
        its whole difference.
      </p>
      {preview === null && problem === "" && <p class="hint">Comparing…</p>}
      {preview !== null && written.length === 0 && <p>There is nothing to revert.</p>}
      <PreviewList label="Skipped, because they have or had a lease" keys={leasedIn({ skipped })} />
      <PreviewList label="Keys to restore" keys={put} />
      <PreviewList label="Keys to delete" keys={deleted} />
      <PreviewList label="Skipped entries of locks" keys={skipped.filter((it) => it.isLock)} />
      <div class="decision">
        {preview !== null && <UndoWarnings result={preview} />}
        <Problem text={refusal ?? problem} />
        <div class="actions">
          <button type="button" disabled={isBusy} onClick={onClose}>Cancel</button>
          <button
            type="button"
            class="bad"
            disabled={isBusy || written.length === 0 || denied !== undefined}
            onClick={write}
          >
            Revert {plural(written.length, "key")}
            {skipped.length > 0 && ` and skip ${skipped.length}`}
          </button>
        </div>
      </div>
    </div>
  );
}

function Outcome(
  { result, onUndo, onClose }: RevertDialogProps & { readonly result: RevertResult },
): VNode {
  const closeButton = useFocus<HTMLButtonElement>();
  return (
    <>
      <p class="news confirmed" role="status">{resultText(result)}</p>
      <UndoWarnings result={result} />
      <div class="actions">
        {result.undo !== "too large" && (
          <button type="button" onClick={() => onUndo(result.revision - 1)}>Undo</button>
        )}
        <button type="button" class="primary" ref={closeButton} onClick={onClose}>Done</button>
      </div>
    </>
  );
}

function UndoWarnings({ result }: { readonly result: RevertResult }): VNode {
  return <>{undoWarnings(result).map((text) => <p key={text} class="warning">{text}.</p>)}</>;
}

function resultText({ put, deleted, skipped, to }: RevertResult): string {
  const skips = skipped.length === 0 ? "" : `, skipping ${plural(skipped.length, "key")}`;
  return `Reverted ${plural(put.length + deleted.length, "key")} to revision ${to}${skips}.`;
}
