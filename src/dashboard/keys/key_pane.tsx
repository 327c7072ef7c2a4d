import { formatId } from "../../base/ids.ts";
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatBytes } from "../../base/format_bytes.ts";
import { CompactedError, type KeyValue, type KvorumClient } from "../../client/mod.ts";
import { isDatabaseKey } from "../databases/key_text.ts";
import { contains, editableRanges, readableRanges } from "../session/permitted_ranges.ts";
import { Dialog } from "../ui/dialog.tsx";
import { reasonOf, useAttempt, useFocus, usePolledQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { hrefOf } from "../ui/route.ts";
import { formatExact } from "../ui/units.ts";
import { HistoryView } from "./history_view.tsx";
import type { Draft, KeyContext } from "./key_context.ts";
import { LOCAL } from "./key_listing.ts";
import { keyToText, textToKey } from "../../base/key_text.ts";
import { deleteKey } from "./key_writes.ts";
import { MoveDialog } from "./move_dialog.tsx";
import { ValueForm } from "./value_form.tsx";

/** A key that changes faster is shown at this rate. */
const UPDATE_MS = 250;
const LEASE_POLL_MS = 1_000;
/** No key has an empty name, so the new key's draft cannot collide with another. */
const NEW_KEY_DRAFT = "";

/** The name that the user has typed for a new key. It is discarded together with the drafts. */
const newKeyNames = new WeakMap<Map<string, Draft>, { folder: string; name: string }>();

/** A key as of a revision. */
interface KeyState {
  readonly kv: KeyValue | null;
  readonly revision: number;
}

/** Follows one key. `update` records the result of the page's own write ahead of its event. */
function useLiveKey(client: KvorumClient, key: Uint8Array) {
  const [state, setState] = useState<KeyState | null>(null);
  const [problem, setProblem] = useState("");
  const [attempt, setAttempt] = useState(0);
  const update = (next: KeyState) =>
    setState((old) => old !== null && old.revision > next.revision ? old : next);
  useEffect(() => {
    const closing = new AbortController();
    const { signal } = closing;
    let pending: KeyState | null = null;
    const timer = setInterval(() => {
      if (pending !== null) update(pending);
      pending = null;
    }, UPDATE_MS);
    const follow = async () => {
      const { kvs, revision } = await client.range(key, { ...LOCAL, signal });
      setState({ kv: kvs[0] ?? null, revision });
      setProblem("");
      for await (const batch of client.watch(key, { startRevision: revision + 1, signal })) {
        const { type, kv } = batch.events[batch.events.length - 1];
        pending = { kv: type === "put" ? kv : null, revision: batch.revision };
      }
    };
    follow().catch((error) => {
      if (signal.aborted) return;
      if (error instanceof CompactedError) setAttempt(attempt + 1);
      else setProblem(reasonOf(error));
    });
    return () => {
      clearInterval(timer);
      closing.abort();
    };
  }, [client, attempt]);
  return { state, problem, update, retry: () => setAttempt(attempt + 1) };
}

interface KeyPaneProps {
  readonly context: KeyContext;
  readonly target: Uint8Array;
  readonly showsHistory: boolean;
}

/** One key: its metadata, and its value or its history. Mount it anew for another key. */
export function KeyPane({ context, target, showsHistory }: KeyPaneProps): VNode {
  const { client, principal, hrefWith } = context;
  const name = keyToText(target);
  const { state, problem, update, retry } = useLiveKey(client, target);
  const [deleting, setDeleting] = useState<KeyValue | null>(null);
  /** A deletion discards the unsaved edit, so it starts a new form. */
  const [deletionCount, setDeletionCount] = useState(0);
  const mayRead = contains(readableRanges(target, principal), target);
  const mayEdit = contains(editableRanges(target, principal), target);
  const kv = state?.kv ?? null;
  const mayCreate = editableRanges({ all: true }, principal).length > 0;
  const [moving, setMoving] = useState<"rename" | "duplicate" | null>(null);
  const onSaved = (saved: KeyValue, message: string) => {
    update({ kv: saved, revision: saved.modRevision });
    context.onChanged(message);
  };
  return (
    <section class="pane" aria-labelledby="pane-title">
      <PaneTitle context={context} title={name} />
      {!mayRead && (
        <Problem
          text={isDatabaseKey(target)
            ? "This key belongs to a Deno KV database, which root can browse under Databases."
            : "Your roles do not grant read access to this key."}
        />
      )}
      {mayRead && problem !== "" && (
        <div class="actions">
          <Problem text={problem} />
          <button type="button" onClick={retry}>Retry</button>
        </div>
      )}
      {mayRead && state !== null && (
        <>
          {kv === null
            ? <p class="hint">This key does not exist.</p>
            : <Metadata client={client} kv={kv} />}
          <div class="tabs">
            <nav aria-label="Key">
              <a href={hrefWith({ view: undefined })} aria-current={!showsHistory || undefined}>
                Value
              </a>
              <a href={hrefWith({ view: "history" })} aria-current={showsHistory || undefined}>
                History
              </a>
            </nav>
            {mayEdit && kv !== null && (
              <button type="button" onClick={() => setMoving("rename")}>Rename key</button>
            )}
            {mayCreate && kv !== null && (
              <button
                type="button"
                onClick={() => setMoving("duplicate")}
              >
                Duplicate key
              </button>
            )}
            {mayEdit && kv !== null && (
              <button
                type="button"
                class="bad"
                onClick={() => setDeleting(kv)}
              >
                Delete key
              </button>
            )}
          </div>
          {showsHistory
            ? (
              <HistoryView
                context={context}
                target={target}
                current={kv}
                mayEdit={mayEdit}
                onSaved={onSaved}
              />
            )
            : (
              <ValueForm
                key={deletionCount}
                context={context}
                target={target}
                current={kv}
                draftName={name}
                onSaved={onSaved}
              />
            )}
        </>
      )}
      {moving !== null && (
        <MoveDialog
          context={context}
          target={target}
          keepsOriginal={moving === "duplicate"}
          onClose={() => setMoving(null)}
        />
      )}
      {deleting !== null && (
        <DeleteKeyDialog
          context={context}
          kv={deleting}
          onDeleted={() => setDeletionCount(deletionCount + 1)}
          onClose={() => setDeleting(null)}
        />
      )}
    </section>
  );
}

/** The form for a key that does not exist yet. */
export function NewKeyPane({ context }: { readonly context: KeyContext }): VNode {
  const { drafts } = context;
  const folder = keyToText(context.prefix);
  const [name, setName] = useState(() => {
    const typed = newKeyNames.get(drafts);
    return typed && (typed.folder === folder || drafts.has(NEW_KEY_DRAFT)) ? typed.name : folder;
  });
  const rename = (name: string) => {
    newKeyNames.set(drafts, { folder, name });
    setName(name);
  };
  const field = useFocus<HTMLInputElement>();
  const open = ({ key }: KeyValue, message: string) => {
    newKeyNames.delete(drafts);
    context.onChanged(message, { key: keyToText(key), view: undefined });
  };
  return (
    <section class="pane" aria-labelledby="pane-title">
      <PaneTitle context={context} title="New key" />
      <label class="field">
        Key
        <input
          ref={field}
          value={name}
          autocomplete="off"
          autocapitalize="none"
          spellcheck={false}
          onInput={({ currentTarget }) => rename(currentTarget.value)}
        />
      </label>
      <p class="hint">
        Write a byte as <code>\xff</code> and a backslash as <code>\\</code>.
      </p>
      <ValueForm
        context={context}
        target={textToKey(name)}
        current={null}
        draftName={NEW_KEY_DRAFT}
        onSaved={open}
      />
    </section>
  );
}

/**
 * The heading of the pane. It takes the focus, because a phone shows the pane in place of the list.
 */
export function PaneTitle(
  { context, title }: { readonly context: KeyContext; readonly title: string },
): VNode {
  const heading = useFocus<HTMLHeadingElement>();
  return (
    <div class="pane-title">
      <h2 id="pane-title" class="key-name" ref={heading} tabIndex={-1}>{title}</h2>
      <a href={context.hrefWith({ key: undefined, view: undefined })}>Close</a>
    </div>
  );
}

function Metadata({ client, kv }: { readonly client: KvorumClient; readonly kv: KeyValue }): VNode {
  const { value, version, createRevision, modRevision, lease } = kv;
  return (
    <ul class="facts">
      <li>{formatBytes(value.length)}</li>
      <li>version {version}</li>
      <li>created at revision {createRevision}</li>
      <li>modified at {modRevision}</li>
      {lease !== 0n && <LeaseFact key={lease} client={client} lease={lease} />}
    </ul>
  );
}

function LeaseFact(
  { client, lease }: { readonly client: KvorumClient; readonly lease: bigint },
): VNode {
  const { data } = usePolledQuery(() => client.leases.state(lease), [client], LEASE_POLL_MS);
  const left = data === null
    ? ""
    : `, expires in ${formatExact(Math.max(0, data.remainingSeconds))} s`;
  const id = formatId(lease);
  return (
    <li>
      <a href={hrefOf("leases", { lease: id })}>lease {id}</a>
      {left}
    </li>
  );
}

interface DeleteKeyDialogProps {
  readonly context: KeyContext;
  readonly kv: KeyValue;
  readonly onDeleted: () => void;
  readonly onClose: () => void;
}

function DeleteKeyDialog({ context, kv, onDeleted, onClose }: DeleteKeyDialogProps): VNode {
  const [base, setBase] = useState(kv);
  const { isBusy, problem, attempt } = useAttempt();
  const name = keyToText(kv.key);
  const confirm = () =>
    attempt(async () => {
      const { current } = await deleteKey(context.client, base);
      if (current !== null) {
        setBase(current);
        throw new Error(
          `Not deleted: this key has changed at revision ${current.modRevision}`,
        );
      }
      context.drafts.delete(name);
      onDeleted();
      context.onChanged(`Deleted ${name}.`);
      onClose();
    });
  return (
    <Dialog title="Delete this key?" isBusy={isBusy} onClose={onClose}>
      <p>
        <code class="key-name">{name}</code>
      </p>
      <p class="hint">Its history can restore it until the next compaction.</p>
      {context.drafts.has(name) && <p>This also discards your unsaved edit.</p>}
      <Problem text={problem} />
      <div class="actions">
        <button type="button" disabled={isBusy} onClick={onClose}>Cancel</button>
        <button type="button" class="bad" disabled={isBusy} onClick={confirm}>
          {base === kv ? "Delete" : "Delete anyway"}
        </button>
      </div>
    </Dialog>
  );
}
