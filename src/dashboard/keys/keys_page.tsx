/**
 * The Keys page: a tree or a search on the left, and a key, the event feed or a journal on the
 * right. The address holds `prefix`, `separator`, `search`, `in`, `key` and `view`, with keys as
 * `key_text.ts` writes them.
 */
import type { ComponentChildren, VNode } from "preact";
import { useCallback, useEffect, useMemo, useRef, useState } from "preact/hooks";
import { EMPTY_BYTES, latin1 } from "../../base/bytes.ts";
import type { PageProps } from "../page_props.ts";
import { folderOf } from "../../client/browse/list_folder.ts";
import { ChangesPane } from "../journal/changes_pane.tsx";
import { editableRanges, rangeText, readableRanges } from "../session/permitted_ranges.ts";
import { submitHandler } from "../ui/forms.ts";
import { DismissNews, useQuery } from "../ui/hooks.ts";
import { hrefOf } from "../ui/route.ts";
import { plural } from "../ui/units.ts";
import { EventFeed } from "./event_feed.tsx";
import { ImportDialog } from "./import_dialog.tsx";
import type { KeyContext } from "./key_context.ts";
import { countKeys } from "./key_listing.ts";
import { KeyPane, NewKeyPane } from "./key_pane.tsx";
import { keyToText, textToKey } from "../../base/key_text.ts";
import { KeyTree } from "./key_tree.tsx";
import { MoveDialog } from "./move_dialog.tsx";
import { DeletePrefixDialog, ExportDialog, type PrefixDialogProps } from "./prefix_dialogs.tsx";
import { SearchResults } from "./search_results.tsx";

const DEFAULT_SEPARATOR = "/";
/** How many of a user's readable ranges the page names. */
const RANGES_SHOWN_MAX = 5;
const DIALOGS = {
  delete: DeletePrefixDialog,
  export: ExportDialog,
  import: ImportDialog,
  rename: (props: PrefixDialogProps) => <MoveDialog {...props} keepsOriginal={false} />,
  duplicate: (props: PrefixDialogProps) => <MoveDialog {...props} keepsOriginal />,
};

/** Browses and edits the keys that the user may read. */
export function KeysPage({ client, principal, params, drafts }: PageProps): VNode {
  const { separator: separatorText = DEFAULT_SEPARATOR, search = "", key = "", view } = params;
  const prefix = useMemo(() => textToKey(params.prefix ?? ""), [params.prefix]);
  const selected = useMemo(() => key === "" ? null : textToKey(key), [key]);
  const [generation, setGeneration] = useState(0);
  const [message, setMessage] = useState("");
  const dismissNews = useCallback(() => setMessage(""), []);
  const [dialog, setDialog] = useState<keyof typeof DIALOGS | null>(null);
  // A dialog must not outlive the prefix that it was opened for, as after the Back button.
  useEffect(() => setDialog(null), [prefix]);
  // Navigation clears the message, unless the message came with it.
  const messageHref = useRef("");
  useEffect(() => {
    if (hrefOf("keys", params) !== messageHref.current) setMessage("");
    messageHref.current = "";
  }, [prefix, key]);
  const [refreshes, setRefreshes] = useState(0);
  const refresh = () => {
    context.onChanged("");
    setRefreshes(refreshes + 1);
  };
  const inValues = params.in === "values";
  const context: KeyContext = {
    client,
    principal,
    prefix,
    separator: textToKey(separatorText),
    search: search === "" ? null : { text: search, inValues },
    selected,
    drafts,
    generation,
    onChanged(text, next) {
      if (next !== undefined) location.replace(messageHref.current = context.hrefWith(next));
      setMessage(text);
      setGeneration((count) => count + 1);
    },
    onMoved: () => setRefreshes((count) => count + 1),
    hrefWith: (changes) => hrefOf("keys", { ...params, ...changes }),
  };
  const readable = readableRanges({ prefix }, principal);
  const mayEdit = editableRanges({ prefix }, principal).length > 0;
  const mayCreate = editableRanges({ all: true }, principal).length > 0;
  const total = useQuery(() => countKeys(client, readable), [
    client,
    principal,
    prefix,
    generation,
  ]);
  const pane = selected !== null
    ? <KeyPane key={key} context={context} target={selected} showsHistory={view === "history"} />
    : view === "new"
    ? <NewKeyPane context={context} />
    : view === "events"
    ? <EventFeed key={params.prefix} context={context} />
    : view === "changes"
    ? <ChangesPane key={params.prefix} context={context} />
    : null;
  const OpenDialog = dialog && DIALOGS[dialog];
  const dialogButton = (name: keyof typeof DIALOGS, label: string, style?: string) => (
    <button
      type="button"
      class={style}
      onClick={() => setDialog(name)}
    >
      {label}
    </button>
  );
  const listKey = JSON.stringify([params.prefix, separatorText, search, inValues]);
  return (
    <DismissNews.Provider value={dismissNews}>
      <main class={pane === null ? "keys-page" : "keys-page has-pane"}>
        <div class="toolbar">
          <Breadcrumbs context={context} />
          <p class="news confirmed" role="status">{message}</p>
          <div class="actions">
            {mayEdit && (
              <a class="button primary" href={context.hrefWith({ key: undefined, view: "new" })}>
                New key
              </a>
            )}
            <a class="button" href={context.hrefWith({ key: undefined, view: "events" })}>
              Live events
            </a>
            <a class="button" href={context.hrefWith({ key: undefined, view: "changes" })}>
              Journal
            </a>
            {dialogButton("export", "Export")}
            {mayEdit && dialogButton("import", "Import")}
            {mayEdit && prefix.length > 0 && dialogButton("rename", "Rename folder")}
            {mayCreate && prefix.length > 0 && dialogButton("duplicate", "Duplicate folder")}
            {mayEdit && dialogButton("delete", "Delete prefix", "bad")}
          </div>
        </div>
        <section class="key-list" aria-label="Keys">
          <Filter params={params} onRepeat={refresh}>
            <span class="hint">{total.data !== null && plural(total.data, "key")}</span>
            <button type="button" onClick={refresh}>Refresh</button>
          </Filter>
          {!principal.isRoot && <OwnRanges principal={principal} />}
          <div class="key-scroll">
            {context.search === null
              ? <KeyTree key={listKey} context={context} prefix={prefix} />
              : (
                <SearchResults
                  key={listKey + refreshes}
                  context={context}
                  search={context.search}
                  total={total.data}
                />
              )}
          </div>
        </section>
        {pane ?? <p class="pane-hint hint">Select a key to see its value and history.</p>}
        {OpenDialog && (
          <OpenDialog
            key={params.prefix}
            context={context}
            onClose={() => setDialog(null)}
          />
        )}
      </main>
    </DismissNews.Provider>
  );
}

function Breadcrumbs(
  { context: { prefix, separator, hrefWith } }: { readonly context: KeyContext },
): VNode {
  const steps: Uint8Array[] = [EMPTY_BYTES];
  for (let last = steps[0]; last.length < prefix.length; steps.push(last)) {
    last = folderOf(prefix, last, separator) ?? prefix;
  }
  return (
    <nav class="breadcrumbs" aria-label="Prefix">
      {steps.map((step, i) => (
        <a
          key={latin1(step)}
          class="key-name"
          href={hrefWith({ prefix: keyToText(step) || undefined, key: undefined, view: undefined })}
          aria-current={i === steps.length - 1 || undefined}
        >
          {i === 0 ? "All keys" : keyToText(step.subarray(steps[i - 1].length))}
        </a>
      ))}
    </nav>
  );
}

interface FilterProps extends Pick<PageProps, "params"> {
  /** Called when the user submits the filter that is already shown. */
  readonly onRepeat: () => void;
  /** Shown in the form's last row. */
  readonly children: ComponentChildren;
}

function Filter({ params, onRepeat, children }: FilterProps): VNode {
  const submit = submitHandler((field) => {
    const [prefix, separator, search] = ["prefix", "separator", "search"].map(field);
    const href = hrefOf("keys", {
      ...params,
      prefix: prefix || undefined,
      separator: separator === DEFAULT_SEPARATOR ? undefined : separator,
      search: search || undefined,
      in: field("values") === "" ? undefined : "values",
    });
    if (href === hrefOf("keys", params)) onRepeat();
    else location.hash = href;
  });
  const element = useRef<HTMLFormElement>(null);
  useEffect(() => element.current?.reset(), [
    params.prefix,
    params.separator,
    params.search,
    params.in,
  ]);
  const plain = { autocomplete: "off", autocapitalize: "none", spellcheck: false } as const;
  return (
    <form ref={element} class="filter" role="search" onSubmit={submit}>
      <label class="field">
        Prefix <input name="prefix" defaultValue={params.prefix ?? ""} {...plain} />
      </label>
      <label class="field">
        Separator{" "}
        <input name="separator" defaultValue={params.separator ?? DEFAULT_SEPARATOR} {...plain} />
      </label>
      <label class="field">
        Contains <input name="search" defaultValue={params.search ?? ""} {...plain} />
      </label>
      <button type="submit">Search</button>
      <div class="pager">
        <label class="inline">
          <input type="checkbox" name="values" defaultChecked={params.in === "values"} />{" "}
          Search values too
        </label>
        {children}
      </div>
    </form>
  );
}

function OwnRanges({ principal }: Pick<PageProps, "principal">): VNode {
  const ranges = readableRanges({ all: true }, principal).map(rangeText);
  const more = ranges.length > RANGES_SHOWN_MAX
    ? ` and ${ranges.length - RANGES_SHOWN_MAX} more`
    : "";
  return (
    <p class="hint">
      {ranges.length === 0
        ? "Your roles grant no read access."
        : `You can read ${ranges.slice(0, RANGES_SHOWN_MAX).join(", ")}${more}`}
    </p>
  );
}
