import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { concatBytes, latin1, startsWith } from "../../base/bytes.ts";
import { readableRanges } from "../session/permitted_ranges.ts";
import { Dialog } from "../ui/dialog.tsx";
import { reasonOf, useAttempt } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import type { KeyContext } from "./key_context.ts";
import { KeyList } from "./key_list.tsx";
import { countKeys } from "./key_listing.ts";
import { moveKeys, type NamePair, NamesTakenError, NeedsStepsError, planMove } from "./key_move.ts";
import { keyToText, textToKey } from "../../base/key_text.ts";
import { submitHandler } from "../ui/forms.ts";

interface MoveDialogProps {
  readonly context: KeyContext;
  /** The key to rename or duplicate. Without one, the dialog is for the open folder. */
  readonly target?: Uint8Array;
  readonly keepsOriginal: boolean;
  readonly onClose: () => void;
}

/** Renames or duplicates a key or a folder. It asks before it uses more than one transaction. */
export function MoveDialog({ context, target, keepsOriginal, onClose }: MoveDialogProps): VNode {
  const { client, principal, prefix, separator, drafts, onChanged, onMoved } = context;
  const [from, isFolder] = [target ?? prefix, target === undefined];
  const [verb, past] = keepsOriginal ? ["Duplicate", "Duplicated"] : ["Rename", "Renamed"];
  const [name, setName] = useState(keyToText(from));
  const [taken, setTaken] = useState<readonly Uint8Array[]>([]);
  /** The number of keys, once they are known not to fit into one transaction. */
  const [largeCount, setLargeCount] = useState(0);
  const [done, setDone] = useState(0);
  const stopping = useRef<AbortController | null>(null);
  useEffect(() => () => stopping.current?.abort(), []);
  const { isBusy, problem, attempt } = useAttempt();
  const to = isFolder ? asFolderLike(from, textToKey(name), separator) : textToKey(name);

  const staysInside = (pair: NamePair) => startsWith(pair.target, from);
  // Repeating a rename that has stopped would rename such keys a second time.
  const allowsSteps = (pairs: readonly NamePair[]) => keepsOriginal || !pairs.some(staysInside);
  const finish = async (pairs: readonly NamePair[], count: number) => {
    const arrived = pairs.filter(staysInside).length;
    const left = isFolder && !keepsOriginal
      ? await countKeys(client, readableRanges({ prefix }, principal)) - arrived
      : 0;
    const text = keyToText(to);
    const note = left > 0 ? ` The old folder has ${plural(left, "key")} written meanwhile.` : "";
    onChanged(
      `${past} ${plural(count, "key")} to ${text || "the top level"}.${note}`,
      isFolder ? { prefix: text || undefined, key: undefined, view: undefined } : { key: text },
    );
    onMoved();
    onClose();
  };
  const run = async () => {
    const { signal } = stopping.current = new AbortController();
    let pairs: readonly NamePair[] = [];
    let written = 0;
    setDone(0);
    setTaken([]);
    try {
      pairs = await planMove(client, principal, { from, to, isFolder, keepsOriginal }, signal);
      const edited = pairs.map(({ source }) => keyToText(source)).find((key) => drafts.has(key));
      if (edited !== undefined) throw new Error(`Save or discard your edit of ${edited} first`);
      const onProgress = (count: number) => setDone(written = count);
      const inSteps = largeCount > 0 && allowsSteps(pairs);
      await moveKeys(client, pairs, { keepsOriginal, inSteps, signal, onProgress });
    } catch (error) {
      if (error instanceof NeedsStepsError) {
        if (allowsSteps(pairs)) return setLargeCount(pairs.length);
        throw new Error(
          "A folder that needs steps cannot move into itself. Rename it to a temporary name first",
        );
      }
      if (error instanceof NamesTakenError) setTaken(error.keys);
      if (written === 0) throw error;
      onChanged("");
      onMoved();
      throw new Error(`${reasonOf(error)}. ${past} ${plural(written, "key")} before that`);
    }
    await finish(pairs, written);
  };
  const submit = submitHandler(() => isBusy || attempt(run));
  const cancel = () => isBusy ? stopping.current?.abort(new Error("Stopped")) : onClose();
  return (
    <Dialog title={`${verb} ${isFolder ? "folder" : "key"}`} isBusy={isBusy} onClose={onClose}>
      <form onSubmit={submit}>
        <label class="field">
          New name
          <input
            value={name}
            readOnly={isBusy}
            autocomplete="off"
            autocapitalize="none"
            spellcheck={false}
            onInput={({ currentTarget }) => setName(currentTarget.value)}
          />
        </label>
        <p class="key-name">
          <code>{keyToText(from)}{isFolder && "…"}</code> →{" "}
          <code>{keyToText(to)}{isFolder && "…"}</code>
        </p>
        <p class="hint">
          {isFolder && "This includes every key of the folder, whatever the search shows. "}
          Leases carry over, and history does not. No key is overwritten.
          {isFolder && " If the folder has a journal, that stays behind with the old name."}
        </p>
        {largeCount > 0 && (
          <p role="status">
            {isBusy
              ? `${past} ${plural(done, "key")}…`
              : `${plural(largeCount, "key")} do not fit into one transaction. In steps, other ` +
                "clients see the folder partly done. If it stops, no key is lost."}
          </p>
        )}
        <Problem text={problem} />
        <KeyList label="Existing keys" keys={taken} />
        <div class="actions">
          <button type="button" onClick={cancel}>{isBusy ? "Stop" : "Cancel"}</button>
          <button type="submit" class="primary" aria-disabled={isBusy}>
            {largeCount > 0 ? `${verb} in steps` : verb}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** Adds the separator that ends `folder` to a name that was typed without it. */
function asFolderLike(folder: Uint8Array, name: Uint8Array, separator: Uint8Array): Uint8Array {
  const isClosed = (key: Uint8Array) => latin1(key).endsWith(latin1(separator));
  const lacksIt = name.length > 0 && isClosed(folder) && !isClosed(name);
  return lacksIt ? concatBytes([name, separator]) : name;
}
