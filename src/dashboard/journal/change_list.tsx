/** One page of a journal: its changes, each with a diff and ways to undo it, and its restores. */
import type { VNode } from "preact";
import { latin1 } from "../../base/bytes.ts";
import { keyToText } from "../../base/key_text.ts";
import { timelineOf } from "../../client/journal/list_changes.ts";
import type { ChangeListing, RecordedChange, RecordedRestore } from "../../client/mod.ts";
import { previewOf } from "../keys/value_format.ts";
import { GrowingList } from "../ui/growing_list.tsx";
import { plural } from "../ui/units.ts";
import { Author } from "./author.tsx";
import { expiryChangeOf, VersionDiff } from "./version_diff.tsx";

interface ChangeListProps {
  readonly listing: ChangeListing;
  /** The ID of the change that shows its details. */
  readonly open: string | null;
  readonly onOpen: (id: string | null) => void;
  /** Starts a revert to a revision. It is null if the user may not write. */
  readonly onRevert: ((to: number) => void) | null;
}

/** Lists the changes and restores, newest first. */
export function ChangeList({ listing, open, onOpen, onRevert }: ChangeListProps): VNode {
  const toRow = (change: RecordedChange | RecordedRestore) => {
    if (!("cause" in change)) return <RestoreRow key={change.revision} restore={change} />;
    const { revision } = change;
    const id = `${revision} ${latin1(change.key)}`;
    return (
      <li key={id}>
        <button
          type="button"
          aria-expanded={id === open}
          onClick={() => onOpen(id === open ? null : id)}
        >
          <Summary change={change} />
        </button>
        {id === open && (
          <div class="version">
            <Details change={change} />
            {onRevert !== null && (
              <div class="actions">
                <button type="button" onClick={() => onRevert(revision - 1)}>
                  Revert to before this
                </button>
                <button type="button" onClick={() => onRevert(revision)}>Revert to here</button>
              </div>
            )}
          </div>
        )}
      </li>
    );
  };
  return (
    <>
      {listing.changes.length === 0 && <p class="hint">No changes are recorded yet.</p>}
      <GrowingList label="Changes" items={timelineOf(listing)} toRow={toRow} />
    </>
  );
}

function RestoreRow({ restore }: { readonly restore: RecordedRestore }): VNode {
  const { revision, backupRevision, at } = restore;
  return (
    <li>
      <p>
        <span class="summary">
          <strong>
            Restored from a backup. Changes after revision {backupRevision} were lost.
          </strong>
          <Origin revision={revision} at={at} by="" />
        </span>
      </p>
    </li>
  );
}

function Origin({ revision, at, by }: Pick<RecordedChange, "revision" | "at" | "by">): VNode {
  return (
    <span class="author">
      Revision {revision}
      {at && ", "}
      <Author at={at} by={by} />
    </span>
  );
}

function Summary({ change }: { readonly change: RecordedChange }): VNode {
  const { cause, key, before, after, keyCount } = change;
  const put = before === null ? "created" : "updated";
  const action = { put, delete: "deleted", expiry: "expired", "too large": "changed" }[cause];
  const expiry = expiryChangeOf(change);
  const keys = keyCount > 0 ? plural(keyCount, "key") : "Several keys";
  return (
    <span class="summary">
      <span>
        <span class="key-name">{cause === "too large" ? keys : keyToText(key)}</span> {action}
        {expiry !== null && ` (${expiry})`}{" "}
        {after !== null && <small>{previewOf(after.value)}</small>}
      </span>
      <Origin {...change} />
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
