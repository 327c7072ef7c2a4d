import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { changesOf, type KeyChange } from "../../client/browse/key_history.ts";
import { CompactedError, type KeyValue } from "../../client/mod.ts";
import { Diff } from "../editor/editor.tsx";
import { Author } from "../journal/author.tsx";
import { VersionDiff } from "../journal/version_diff.tsx";
import { useAttempt } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { submitHandler } from "../ui/forms.ts";
import { expires, ExpiryField, expiryOf, KEEP_EXPIRY } from "./expiry_field.tsx";
import type { KeyContext } from "./key_context.ts";
import { LOCAL } from "./key_listing.ts";
import { keyToText } from "../../base/key_text.ts";
import { saveKey } from "./key_writes.ts";
import { previewOf } from "./value_format.ts";

/** Versions are read with their values, which can be large. */
const PAGE_CHANGES = 10;
/** The search for deletions replays the store's whole history. */
const HISTORY_READS = { ...LOCAL, deadlineMs: 30_000 };

interface HistoryViewProps {
  readonly context: KeyContext;
  readonly target: Uint8Array;
  readonly current: KeyValue | null;
  readonly mayEdit: boolean;
  readonly onSaved: (kv: KeyValue, message: string) => void;
}

/** A key's changes as of the moment it is mounted, newest first, each with a diff and a revert. */
export function HistoryView(
  { context, target, current, mayEdit, onSaved }: HistoryViewProps,
): VNode {
  const { client } = context;
  // The diff and the revert both use the version that was current when the list was read.
  const [{ newest, edition }, setRead] = useState({ newest: current, edition: 0 });
  const source = useMemo(() => changesOf(client, target, HISTORY_READS), [client, edition]);
  const [changes, setChanges] = useState<readonly KeyChange[]>([]);
  const [end, setEnd] = useState<"start" | "compacted" | null>(null);
  const [chosen, setChosen] = useState<KeyChange | null>(null);
  const [expiry, setExpiry] = useState(KEEP_EXPIRY);
  useEffect(() => setExpiry(KEEP_EXPIRY), [chosen]);
  const reading = useAttempt();
  const writing = useAttempt();
  const reload = (kv: KeyValue | null) => {
    setRead({ newest: kv, edition: edition + 1 });
    setChosen(null);
  };
  const readMore = (known: readonly KeyChange[]) =>
    reading.attempt(async () => {
      const list = [...known];
      setEnd(null);
      try {
        while (list.length < known.length + PAGE_CHANGES) {
          const { done, value } = await source.next();
          if (done) return setEnd("start");
          list.push(value);
          setChanges([...list]);
        }
      } catch (error) {
        if (!(error instanceof CompactedError)) throw error;
        setEnd("compacted");
      }
    });
  useEffect(() => void readMore([]), [source]);
  const revert = ({ value, modRevision }: KeyValue) =>
    writing.attempt(async () => {
      const { succeeded, current: kv } = await saveKey(
        client,
        target,
        newest,
        value,
        expiryOf(expiry),
      );
      reload(kv);
      if (!succeeded || kv === null) {
        throw new Error("Not reverted: the key has changed. Review the newest version first");
      }
      onSaved(kv, `Reverted ${keyToText(target)} to its value at revision ${modRevision}.`);
      // The message and the replaced version are at the top.
      scrollTo(0, 0);
    });
  const isStale = current?.modRevision !== newest?.modRevision;
  const details = (change: KeyChange, kv: KeyValue, older: KeyChange | undefined) => {
    const isNewest = change.revision === newest?.modRevision;
    const before = isNewest ? older?.kv ?? null : newest;
    // A revert takes its expiry from the form below, not from the old version.
    const after = isNewest ? kv : { value: kv.value, lease: newest?.lease ?? 0n };
    const isPreviousLost = isNewest && older === undefined && kv.version > 1;
    return (
      <div class="version">
        <p class="hint">
          {isPreviousLost
            ? "The previous version is not stored. The value is:"
            : isNewest
            ? "Changes from the previous version:"
            : "Changes that reverting to this version makes:"}
        </p>
        {isPreviousLost
          ? <Diff before={EMPTY_BYTES} after={kv.value} label="Differences" />
          : <VersionDiff before={before} after={after} />}
        {!isNewest && mayEdit && (
          <form class="actions" onSubmit={submitHandler(() => revert(kv))}>
            <button type="submit" disabled={writing.isBusy}>Revert to this version</button>
            {(expires(kv) || expires(newest)) && (
              <ExpiryField choice={expiry} source={kv} replaced={newest} onChange={setExpiry} />
            )}
          </form>
        )}
      </div>
    );
  };
  return (
    <>
      <Problem text={writing.problem || reading.problem} />
      {(isStale || reading.problem !== "") && !reading.isBusy && (
        <p class="news">
          {isStale && "The key has changed. "}
          <button type="button" onClick={() => reload(current)}>Reload history</button>
        </p>
      )}
      <ol class="history">
        {changes.map((change, i) => (
          <li key={change.revision}>
            {change.kv === null
              ? (
                <p>
                  Revision {change.revision} <em>{change.isExpiry ? "expired" : "deleted"}</em>
                  <Author {...change} />
                </p>
              )
              : (
                <button
                  type="button"
                  aria-expanded={change === chosen}
                  onClick={() => setChosen(change === chosen ? null : change)}
                >
                  <span class="summary">
                    <span>
                      Revision {change.revision}
                      {expires(change.kv) && " (expires)"}{" "}
                      <small>{previewOf(change.kv.value)}</small>
                    </span>
                    <Author {...change} />
                  </span>
                </button>
              )}
            {change === chosen && change.kv !== null && details(change, change.kv, changes[i + 1])}
          </li>
        ))}
      </ol>
      {reading.isBusy && <p class="hint">Loading…</p>}
      {end === null && !reading.isBusy && reading.problem === "" && (
        <div class="actions">
          <button type="button" onClick={() => readMore(changes)}>Older versions</button>
        </div>
      )}
      {end === "compacted" && <p class="hint">Older versions have been compacted.</p>}
      {end === "start" && <p class="hint">No older versions are stored.</p>}
    </>
  );
}
