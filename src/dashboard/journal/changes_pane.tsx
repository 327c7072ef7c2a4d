/** The changes that a journal has recorded under the open folder, and the ways to undo them. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { latin1 } from "../../base/bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import { readChanges } from "../../client/journal/list_changes.ts";
import type { ChangeListing, RecordedChange } from "../../client/mod.ts";
import type { KeyContext } from "../keys/key_context.ts";
import { PaneTitle } from "../keys/key_pane.tsx";
import { previewOf } from "../keys/value_format.ts";
import { editableRanges, readableRanges, type Span } from "../session/permitted_ranges.ts";
import { useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import { Author, Time } from "./author.tsx";
import { JournalSwitch } from "./journal_switch.tsx";
import { RevertDialog } from "./revert_dialog.tsx";
import { VersionDiff } from "./version_diff.tsx";

const PAGE_CHANGES = 50;
/** A page ends with a whole revision, which may have thousands of changes. */
const SHOWN_CHANGES_MAX = 200;

/** Lists the folder's changes a page at a time, newest first. */
export function ChangesPane({ context }: { readonly context: KeyContext }): VNode {
  const { client, principal, prefix, generation } = context;
  const spans = readableRanges({ prefix }, principal);
  const range = spans.length === 1 ? spans[0] : null;
  /** The newest revision of each page after the first, up to the open one. */
  const [pages, setPages] = useState<readonly number[]>([]);
  const read = async () => {
    const options = { limit: PAGE_CHANGES, revision: pages.at(-1) };
    return { listing: range && await readChanges(client, range, options) };
  };
  const { data, problem } = useQuery(read, [client, principal, generation, pages]);
  const listing = data?.listing ?? null;
  const older = () => setPages([...pages, listing!.changes.at(-1)!.revision - 1]);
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
      {principal.isRoot && <JournalSwitch context={context} />}
      <Problem text={problem} />
      {listing !== null && range !== null && (
        <>
          <ChangeList context={context} range={range} listing={listing} />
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
    </section>
  );
}

interface ChangeListProps {
  readonly context: KeyContext;
  readonly range: Span;
  readonly listing: ChangeListing;
}

function ChangeList({ context, range, listing: { changes } }: ChangeListProps): VNode {
  const [open, setOpen] = useState<string | null>(null);
  const [target, setTarget] = useState<number | null>(null);
  const mayRevert = editableRanges(range, context.principal).length > 0;
  const revertButton = (label: string, to: number) => (
    <button
      type="button"
      onClick={() => setTarget(to)}
    >
      {label}
    </button>
  );
  return (
    <>
      {changes.length === 0 && <p class="hint">No changes are recorded yet.</p>}
      <ol class="history" aria-label="Changes">
        {changes.slice(0, SHOWN_CHANGES_MAX).map((change) => {
          const id = `${change.revision} ${latin1(change.key)}`;
          return (
            <li key={id}>
              <button
                type="button"
                aria-expanded={id === open}
                onClick={() => setOpen(id === open ? null : id)}
              >
                <Summary change={change} />
              </button>
              {id === open && (
                <div class="version">
                  <Details change={change} />
                  {mayRevert && (
                    <div class="actions">
                      {revertButton("Revert to before this", change.revision - 1)}
                      {revertButton("Revert to here", change.revision)}
                    </div>
                  )}
                </div>
              )}
            </li>
          );
        })}
      </ol>
      {changes.length > SHOWN_CHANGES_MAX && (
        <p class="hint">
          Revision {changes.at(-1)!.revision} has{" "}
          {plural(changes.length - SHOWN_CHANGES_MAX, "more change")}.
        </p>
      )}
      {target !== null && (
        <RevertDialog
          context={context}
          range={range}
          to={target}
          onClose={() => setTarget(null)}
        />
      )}
    </>
  );
}

function Summary({ change }: { readonly change: RecordedChange }): VNode {
  const { revision, cause, key, before, after, keyCount } = change;
  const put = before === null ? "created" : "updated";
  const action = { put, delete: "deleted", expiry: "expired", "too large": "changed" }[cause];
  const keys = keyCount > 0 ? plural(keyCount, "key") : "Several keys";
  return (
    <span class="summary">
      <span>
        <span class="key-name">{cause === "too large" ? keys : keyToText(key)}</span> {action}{" "}
        {after !== null && <small>{previewOf(after.value)}</small>}
      </span>
      <span class="author">
        Revision {revision}
        {change.at && ", "}
        <Author {...change} />
      </span>
    </span>
  );
}

function Details({ change }: { readonly change: RecordedChange }): VNode {
  const { cause, before, after } = change;
  if (cause === "too large") {
    return (
      <p class="hint">This revision was too large for the journal, so its values are missing.</p>
    );
  }
  if (cause === "put" && after === null) {
    return (
      <p class="hint">
        The new value is missing, because a later revision was too large for the journal.
        {before !== null && ` The previous value was: ${previewOf(before.value)}`}
      </p>
    );
  }
  return <VersionDiff before={before} after={after} />;
}
