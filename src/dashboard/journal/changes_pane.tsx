/** The changes that a journal has recorded under the open folder, and the ways to undo them. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { keyToText } from "../../base/key_text.ts";
import { listJournals } from "../../client/journal/keep_changes.ts";
import { readChanges } from "../../client/journal/list_changes.ts";
import type { ChangeListing } from "../../client/mod.ts";
import type { KeyContext } from "../keys/key_context.ts";
import { PaneTitle } from "../keys/key_pane.tsx";
import { editableRanges, readableRanges } from "../session/permitted_ranges.ts";
import { usePolledQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { Time } from "./author.tsx";
import { ChangeList } from "./change_list.tsx";
import { JournalSwitch } from "./journal_switch.tsx";
import { RevertDialog } from "./revert_dialog.tsx";

const PAGE_CHANGES = 50;
const POLL_MS = 2_000;

/** The change whose details the user reads. Its listing stays, so that the change does not move. */
interface OpenChange {
  readonly id: string;
  readonly listing: ChangeListing;
}

/** Lists the folder's changes a page at a time, newest first, and keeps the page current. */
export function ChangesPane({ context }: { readonly context: KeyContext }): VNode {
  const { client, principal, prefix, generation } = context;
  const spans = readableRanges({ prefix }, principal);
  const range = spans.length === 1 ? spans[0] : null;
  /** The newest revision of each page after the first, up to the open one. */
  const [pages, setPages] = useState<readonly number[]>([]);
  const [open, setOpen] = useState<OpenChange | null>(null);
  const [target, setTarget] = useState<number | null>(null);
  const through = pages.at(-1);
  useEffect(() => setOpen(null), [generation, through]);
  const read = async (signal: AbortSignal) => {
    const [listing, journals] = await Promise.all([
      range && readChanges(client, range, { limit: PAGE_CHANGES, revision: through, signal }),
      principal.isRoot ? listJournals(client, { signal }) : null,
    ]);
    return { listing, journals };
  };
  const { data, problem } = usePolledQuery(read, [client, principal, generation, through], POLL_MS);
  const latest = data?.listing ?? null;
  const listing = latest && (open?.listing ?? latest);
  const hasNewer = latest?.changes[0]?.revision !== listing?.changes[0]?.revision;
  const mayRevert = range !== null && editableRanges(range, principal).length > 0;
  const older = () => setPages([...pages, listing!.changes.at(-1)!.revision - 1]);
  const showNewest = () => {
    setPages([]);
    setOpen(null);
    scrollTo(0, 0);
  };
  return (
    <section class="pane" aria-labelledby="pane-title">
      <PaneTitle context={context} title={`Changes under ${keyToText(prefix) || "all keys"}`} />
      {data !== null && listing === null && (
        <p>
          {range === null && !principal.isRoot
            ? "Open a folder that you may read as a whole, to see its changes."
            : "No journal covers this folder. A journal records who changes a key, when, and from which value."}
        </p>
      )}
      {data?.journals && <JournalSwitch context={context} journals={data.journals} />}
      <Problem text={problem} />
      {listing !== null && (
        <>
          {(hasNewer || pages.length > 0) && (
            <div class="pager newer">
              <span class="hint" role="status">Newer changes exist.</span>
              <button type="button" onClick={showNewest}>Show the newest</button>
            </div>
          )}
          <ChangeList
            listing={listing}
            open={open?.id ?? null}
            onOpen={(id) => setOpen(id === null ? null : { id, listing })}
            onRevert={mayRevert ? setTarget : null}
          />
          <div class="pager">
            <span class="hint">
              Complete since revision {listing.since}
              {listing.sinceAt !== null && (
                <>
                  , <Time at={listing.sinceAt} />
                </>
              )}
            </span>
            {pages.length > 0 && (
              <button type="button" onClick={() => setPages(pages.slice(0, -1))}>Newer</button>
            )}
            {listing.more && <button type="button" onClick={older}>Older</button>}
          </div>
        </>
      )}
      {target !== null && range !== null && (
        <RevertDialog
          key={target}
          context={context}
          range={range}
          to={target}
          onReverted={showNewest}
          onUndo={setTarget}
          onClose={() => setTarget(null)}
        />
      )}
    </section>
  );
}
