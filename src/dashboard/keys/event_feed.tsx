import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { readableRanges, type Span } from "../session/permitted_ranges.ts";
import { reasonOf } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import type { KeyContext } from "./key_context.ts";
import { PaneTitle } from "./key_pane.tsx";
import { keyToText } from "../../base/key_text.ts";
import { previewOf } from "./value_format.ts";

const EVENTS_MAX = 200;
const RENDER_MS = 250;

interface FeedRow {
  readonly id: number;
  readonly revision: number;
  readonly action: string;
  readonly key: Uint8Array;
  /** The start of the value. */
  readonly head: Uint8Array;
}

/** One byte more than a preview shows, so that a longer value gets its ellipsis. */
const HEAD_BYTES = 201;

/** The latest changes under the prefix, newest first. While paused, it keeps receiving. */
export function EventFeed({ context }: { readonly context: KeyContext }): VNode {
  const { client, principal, prefix, hrefWith } = context;
  const [{ rows, count }, setShown] = useState({ rows: [] as readonly FeedRow[], count: 0 });
  const [isWatching, setWatching] = useState(false);
  const [isPaused, setPaused] = useState(false);
  const [problem, setProblem] = useState("");
  const received = useRef({ rows: [] as FeedRow[], count: 0 });
  useEffect(() => {
    const closing = new AbortController();
    const follow = async (span: Span) => {
      const watch = client.watch(span, { signal: closing.signal });
      await watch.opened();
      setWatching(true);
      for await (const { revision, events } of watch) {
        const all = received.current;
        all.count += Math.max(0, events.length - EVENTS_MAX);
        for (const { type, kv, isCreate } of events.slice(-EVENTS_MAX)) {
          const action = type === "delete" ? "deleted" : isCreate ? "created" : "updated";
          all.rows.push({
            id: all.count++,
            revision,
            action,
            key: kv.key.slice(),
            head: kv.value.slice(0, HEAD_BYTES),
          });
        }
        if (all.rows.length > 2 * EVENTS_MAX) all.rows = all.rows.slice(-EVENTS_MAX);
      }
    };
    setProblem("");
    Promise.all(readableRanges({ prefix }, principal).map(follow)).catch((error) => {
      if (!closing.signal.aborted) setProblem(`The feed has stopped: ${reasonOf(error)}`);
      closing.abort();
    });
    return () => closing.abort();
  }, [client, principal]);
  useEffect(() => {
    if (isPaused) return;
    const timer = setInterval(() => {
      const all = received.current;
      setShown((old) =>
        old.count === all.count ? old : {
          rows: all.rows.slice(-EVENTS_MAX).sort((a, b) => b.revision - a.revision || b.id - a.id),
          count: all.count,
        }
      );
    }, RENDER_MS);
    return () => clearInterval(timer);
  }, [isPaused]);
  return (
    <section class="pane" aria-labelledby="pane-title">
      <PaneTitle context={context} title={`Events under ${keyToText(prefix) || "all keys"}`} />
      <div class="pager">
        <span class="hint">
          {isWatching ? `Watching: ${plural(count, "event")}` : "Not watching yet"}
          {count > EVENTS_MAX && `, the last ${EVENTS_MAX} shown`}
        </span>
        <button type="button" onClick={() => setPaused(!isPaused)}>
          {isPaused ? "Resume" : "Pause"}
        </button>
      </div>
      <Problem text={problem} />
      <ol class="events" aria-label="Events">
        {rows.map(({ id, revision, action, key, head }) => (
          <li key={id}>
            <small>{revision}</small> <span class={action}>{action}</span>{" "}
            <a class="key-name" href={hrefWith({ key: keyToText(key), view: undefined })}>
              {keyToText(key)}
            </a>{" "}
            <small class="preview">{previewOf(head)}</small>
          </li>
        ))}
      </ol>
    </section>
  );
}
