/** Deleting and exporting all keys under a prefix. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatKeyFile } from "../../client/admin/key_file.ts";
import { exportKeys } from "../../client/admin/key_transfer.ts";
import { editableRanges, readableRanges } from "../session/permitted_ranges.ts";
import { Dialog } from "../ui/dialog.tsx";
import { submitHandler } from "../ui/forms.ts";
import { reasonOf, useAttempt, useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import type { KeyContext } from "./key_context.ts";
import { countKeys, matcherOf } from "./key_listing.ts";
import { keyToText } from "../../base/key_text.ts";
import { deleteSpans } from "./key_writes.ts";

/** Deleting more keys than this, or all keys, has to be confirmed by typing. */
const CLICK_DELETES_MAX = 100;
/** An export moves this many lines at a time into a Blob, which the browser can keep on disk. */
const BLOB_LINES = 2_000;
/** An export shows its progress after this many keys. */
const PROGRESS_KEYS = 100;
/** How long the URL of a download stays valid. */
const DOWNLOAD_MS = 60_000;

/** The properties of a dialog for the open folder. */
export interface PrefixDialogProps {
  readonly context: KeyContext;
  readonly onClose: () => void;
}

/** States how many keys a prefix has, and deletes them. */
export function DeletePrefixDialog({ context, onClose }: PrefixDialogProps): VNode {
  const { client, principal, prefix, onChanged } = context;
  const spans = editableRanges({ prefix }, principal);
  const count = () =>
    Promise.all([
      countKeys(client, spans),
      countKeys(client, readableRanges({ prefix }, principal)),
    ]);
  const counts = useQuery(count, [client]);
  const [deletable, readable] = counts.data ?? [0, 0];
  const [typed, setTyped] = useState("");
  const [done, setDone] = useState(0);
  const { isBusy, problem, attempt } = useAttempt();
  const needsTyping = deletable > CLICK_DELETES_MAX || prefix.length === 0;
  const canDelete = !isBusy && deletable > 0 &&
    (!needsTyping || typed.trim().toLowerCase() === "delete");
  const submit = submitHandler(() => {
    if (!canDelete) return;
    attempt(async () => {
      let deleted = 0;
      try {
        for await (const count of deleteSpans(client, spans)) setDone(deleted += count);
      } catch (error) {
        if (deleted === 0) throw error;
        onChanged("");
        throw new Error(`${reasonOf(error)}. Deleted ${plural(deleted, "key")} before that`);
      }
      onChanged(`Deleted ${plural(deleted, "key")}.`);
      onClose();
    });
  });
  return (
    <Dialog
      title={counts.data === null ? "Counting keys…" : `Delete ${plural(deletable, "key")}?`}
      isBusy={isBusy}
      onClose={onClose}
    >
      <form onSubmit={submit}>
        <p>
          {prefix.length === 0 ? "This deletes every key that you may write" : (
            <>
              This deletes every key that starts with{" "}
              <code class="key-name">{keyToText(prefix)}</code>
            </>
          )}
          , whatever the search shows, including keys that are created before you confirm.
        </p>
        {readable > deletable && (
          <p class="hint">{plural(readable - deletable, "read-only key")} will stay.</p>
        )}
        {needsTyping && (
          <label class="field">
            Type “delete” to confirm
            <input
              value={typed}
              autocomplete="off"
              onInput={({ currentTarget }) => setTyped(currentTarget.value)}
            />
          </label>
        )}
        {isBusy && done > 0 && <p role="status">{plural(done, "key")} deleted…</p>}
        <Problem text={problem || counts.problem} />
        <div class="actions">
          <button type="button" disabled={isBusy} onClick={onClose}>Cancel</button>
          <button type="submit" class="bad" disabled={!canDelete}>
            Delete {plural(deletable, "key")}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/**
 * Downloads the readable keys under the prefix as a key file. During a search, it asks which ones.
 */
export function ExportDialog({ context, onClose }: PrefixDialogProps): VNode {
  const { client, principal, prefix, search, onChanged } = context;
  const [scope, setScope] = useState<"all" | "matches" | null>(search === null ? "all" : null);
  const [done, setDone] = useState(0);
  const [problem, setProblem] = useState("");
  useEffect(() => {
    if (scope === null) return;
    const closing = new AbortController();
    async function* entries() {
      const isWanted = scope === "matches" && search !== null ? matcherOf(search) : () => true;
      const spans = readableRanges({ prefix }, principal);
      let read = 0;
      for await (const entry of exportKeys(client, spans, { signal: closing.signal })) {
        if (++read % PROGRESS_KEYS === 0) setDone(read);
        if (isWanted(entry)) yield entry;
      }
    }
    const run = async () => {
      const parts: Blob[] = [];
      const lines: string[] = [];
      // The first and the last piece are not keys.
      let count = -2;
      for await (const line of formatKeyFile(prefix, entries())) {
        count++;
        if (lines.push(line) < BLOB_LINES) continue;
        parts.push(new Blob(lines.splice(0)));
      }
      const name = keyToText(prefix).replace(/[^\p{L}\p{N}]+/gu, "-").replace(/^-|-$/g, "").slice(
        0,
        80,
      );
      download(
        new Blob([...parts, ...lines], { type: "application/json" }),
        `${name || "keys"}.json`,
      );
      onChanged(`Exported ${plural(count, "key")}.`);
      onClose();
    };
    run().catch((error) => closing.signal.aborted || setProblem(reasonOf(error)));
    return () => closing.abort();
  }, [scope]);
  return (
    <Dialog title="Export" onClose={onClose}>
      {scope === null
        ? <p>Export the keys that match “{search?.text}”, or all keys of the folder?</p>
        : <p role="status">{plural(done, "key")} read…</p>}
      <Problem text={problem} />
      <div class="actions">
        <button type="button" onClick={onClose}>Cancel</button>
        {scope === null && (
          <>
            <button type="button" onClick={() => setScope("all")}>Export all keys</button>
            <button type="button" class="primary" onClick={() => setScope("matches")}>
              Export matches
            </button>
          </>
        )}
      </div>
    </Dialog>
  );
}

function download(blob: Blob, name: string): void {
  const href = URL.createObjectURL(blob);
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}
