import type { VNode } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { startsWith } from "../../base/bytes.ts";
import {
  checkKeyFileSize,
  type KeyFile,
  type KeyFileEntry,
  parseKeyFile,
} from "../../client/admin/key_file.ts";
import { entriesUnder, importKeys, type ImportOptions } from "../../client/admin/key_transfer.ts";
import { contains, editableRanges } from "../session/permitted_ranges.ts";
import { Dialog } from "../ui/dialog.tsx";
import { reasonOf, useAttempt, useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { formatExact, plural } from "../ui/units.ts";
import { KeyList } from "./key_list.tsx";
import { keyToText, textToKey } from "../../base/key_text.ts";
import type { PrefixDialogProps } from "./prefix_dialogs.tsx";

/** Checks a key file, previews what it would change, and imports it. */
export function ImportDialog({ context, onClose }: PrefixDialogProps): VNode {
  const { client, principal, prefix: folder, onChanged } = context;
  const [file, setFile] = useState<KeyFile | null>(null);
  const [prefix, setPrefix] = useState("");
  const [overwrite, setOverwrite] = useState(false);
  const [done, setDone] = useState(0);
  const { isBusy, problem, attempt } = useAttempt();
  const entries = useMemo(() => file && entriesUnder(file, textToKey(prefix)), [file, prefix]);
  // The user agrees to overwrite the keys that are named, so other keys need a new agreement.
  useEffect(() => setOverwrite(false), [entries]);
  const countOutside = (list: readonly KeyFileEntry[]) =>
    list.filter(({ key }) => !startsWith(key, folder)).length;
  const outsideCount = useMemo(() => countOutside(entries ?? []), [entries]);
  const previewing = useRef<AbortController | null>(null);
  useEffect(() => () => previewing.current?.abort(), []);
  const preview = useQuery(async () => {
    previewing.current?.abort();
    const { signal } = previewing.current = new AbortController();
    if (entries === null) return null;
    const editable = editableRanges({ all: true }, principal);
    const denied = entries.filter(({ key }) => !contains(editable, key));
    if (denied.length > 0) {
      throw new Error(
        `You may not write ${plural(denied.length, "key")} of the file, such as ${
          keyToText(denied[0].key)
        }`,
      );
    }
    const keys: Record<"created" | "different" | "unchanged", Uint8Array[]> = {
      created: [],
      different: [],
      unchanged: [],
    };
    const onCompared: ImportOptions["onCompared"] = (key, kind) => keys[kind].push(key);
    const counts = await importKeys(client, entries, { dryRun: true, signal, onCompared });
    return { entries, keys, ...counts };
  }, [entries]);
  const counts = preview.data?.entries === entries && preview.problem === "" ? preview.data : null;
  const choose = ({ currentTarget: input }: { currentTarget: HTMLInputElement }) => {
    const chosen = input.files?.[0];
    setFile(null);
    if (chosen === undefined) return;
    attempt(async () => {
      try {
        checkKeyFileSize(chosen.size);
        const parsed = parseKeyFile(new Uint8Array(await chosen.arrayBuffer()));
        setPrefix(keyToText(countOutside(parsed.entries) === 0 ? parsed.prefix : folder));
        setFile(parsed);
      } catch (error) {
        // Without this, choosing the same file again after fixing it would fire no event.
        input.value = "";
        throw new Error(
          `Cannot import ${chosen.name}: ${(error as Error).message}. Nothing was written`,
        );
      }
    });
  };
  const run = () =>
    attempt(async () => {
      let written = 0;
      const onProgress = (count: number) => setDone(written = count);
      // A key that another client has written since the preview is skipped.
      const agreed = new Set(overwrite ? counts?.keys.different : []);
      let replaced = 0;
      const { created, different } = await importKeys(client, entries ?? [], {
        overwrite: (key) => agreed.has(key),
        onCompared: (key, kind) => replaced += Number(kind === "different" && agreed.has(key)),
        onProgress,
      })
        .catch((error) => {
          onChanged("");
          throw new Error(
            `The import stopped after ${plural(written, "key")}, and can be run again: ${
              reasonOf(error)
            }`,
          );
        });
      const results = Object.entries({ created, replaced, skipped: different - replaced });
      onChanged(`Imported: ${results.map(([how, n]) => `${formatExact(n)} ${how}`).join(", ")}.`);
      onClose();
    });
  const writes = counts === null ? 0 : counts.created + (overwrite ? counts.different : 0);
  return (
    <Dialog title="Import keys" isBusy={isBusy} onClose={onClose}>
      <label class="field">
        Exported JSON file
        <input
          type="file"
          accept=".json,.txt,application/json"
          disabled={isBusy}
          onChange={choose}
        />
      </label>
      {file !== null && entries !== null && (
        <>
          <label class="field">
            Import under prefix
            <input
              value={prefix}
              disabled={isBusy}
              autocapitalize="none"
              onInput={({ currentTarget }) => setPrefix(currentTarget.value)}
            />
          </label>
          <p class="hint">
            {file.prefix.length === 0 ? "It goes before each key of the file." : (
              <>
                It replaces the file's prefix <code class="key-name">{keyToText(file.prefix)}</code>
              </>
            )}
          </p>
          {outsideCount > 0 && (
            <Problem
              text={`Outside the open folder ${keyToText(folder)}: ${plural(outsideCount, "key")}.`}
            />
          )}
          <p role="status">
            {isBusy
              ? `${formatExact(done)} of ${plural(entries.length, "key")} done…`
              : counts !== null
              ? `${formatExact(counts.created)} new, ${
                formatExact(counts.different)
              } with another value, ${formatExact(counts.unchanged)} unchanged.`
              : preview.problem === "" && "Comparing…"}
          </p>
          <KeyList label="Keys to create" keys={counts?.keys.created ?? []} />
          <KeyList
            label={overwrite ? "Keys to overwrite" : "Keys with another value, to skip"}
            keys={counts?.keys.different ?? []}
          />
          {overwrite && (
            <p class="hint">
              Each overwritten key loses its lease. It expires only if the file gives it a TTL.
            </p>
          )}
          {counts !== null && counts.different > 0 && (
            <label class="inline">
              <input
                type="checkbox"
                checked={overwrite}
                disabled={isBusy}
                onChange={() => setOverwrite(!overwrite)}
              />
              Overwrite keys that have another value
            </label>
          )}
        </>
      )}
      <Problem text={problem || preview.problem} />
      <div class="actions">
        <button type="button" disabled={isBusy} onClick={onClose}>Cancel</button>
        <button type="button" class="primary" disabled={isBusy || writes === 0} onClick={run}>
          Import {plural(writes, "key")}
        </button>
      </div>
    </Dialog>
  );
}
