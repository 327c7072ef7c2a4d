import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { latin1 } from "../../base/bytes.ts";
import { readableRanges } from "../session/permitted_ranges.ts";
import { reasonOf, useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { formatExact, plural } from "../ui/units.ts";
import type { KeyContext } from "./key_context.ts";
import { LOCAL, type Search, searchKeys, type SearchProgress } from "./key_listing.ts";
import { keyToText } from "../../base/key_text.ts";
import { KeyLink } from "./key_tree.tsx";

interface SearchResultsProps {
  readonly context: KeyContext;
  readonly search: Search;
  /** The number of keys under the prefix, or null if it is not known yet. */
  readonly total: number | null;
}

/**
 * The keys under the prefix that contain a text, page by page. Matches appear while the scan runs.
 */
export function SearchResults({ context, search, total }: SearchResultsProps): VNode {
  const { client, principal, prefix, generation } = context;
  /** The visited pages, the current one last. */
  const [pages, setPages] = useState<readonly SearchProgress[]>([
    { matches: [], scanned: 0, next: prefix, isFull: false },
  ]);
  const [isStopped, setStopped] = useState(false);
  const [problem, setProblem] = useState("");
  const page = pages[pages.length - 1];
  const { matches, scanned, next, isFull } = page;
  const isUnfinished = next !== null && !isFull;
  const isRunning = isUnfinished && !isStopped;
  // A layout effect, so that no response is counted after the page shows the search as stopped.
  useLayoutEffect(() => {
    if (!isRunning) return;
    const stopping = new AbortController();
    const { signal } = stopping;
    const scan = async () => {
      const spans = readableRanges({ prefix }, principal);
      for await (const step of searchKeys(client, spans, search, page, signal)) {
        if (!signal.aborted) {
          setPages((now) => now.length === pages.length ? now.with(-1, step) : now);
        }
      }
    };
    setProblem("");
    scan().catch((error) => {
      if (signal.aborted) return;
      setProblem(reasonOf(error));
      setStopped(true);
    });
    return () => stopping.abort();
  }, [client, principal, isRunning, pages.length]);
  // A write must not repeat a long scan, so only the matches are checked again.
  const [firstGeneration] = useState(generation);
  const deleted = useQuery(async () => {
    const reads = (generation === firstGeneration ? [] : matches).map(async (key) =>
      (await client.range(key, { ...LOCAL, countOnly: true })).count === 0 ? [latin1(key)] : []
    );
    return (await Promise.all(reads)).flat();
  }, [generation, pages.length]);
  const shown = matches.filter((key) => !deleted.data?.includes(latin1(key)));
  const turnTo = (visited: readonly SearchProgress[]) => {
    setPages(visited);
    setStopped(false);
  };
  const count = pages.slice(0, -1).reduce((sum, it) => sum + it.matches.length, shown.length);
  const keys = next === null || total === null
    ? plural(scanned, "key")
    : `${formatExact(scanned)} of ${plural(Math.max(total, scanned), "key")}`;
  return (
    <>
      <div class="pager">
        <span class="hint" role="status" aria-busy={isRunning}>
          {isRunning ? "Searching… " : isUnfinished && "Stopped: "}
          {plural(count, "match", "matches")} in {keys}
        </span>
        {pages.length > 1 && (
          <button type="button" onClick={() => turnTo(pages.slice(0, -1))}>Previous</button>
        )}
        {isUnfinished && (
          <button type="button" onClick={() => setStopped(isRunning)}>
            {isRunning ? "Stop" : "Continue"}
          </button>
        )}
        {isFull && (
          <button
            type="button"
            onClick={() => turnTo([...pages, { ...page, matches: [], isFull: false }])}
          >
            Next
          </button>
        )}
      </div>
      {isUnfinished && <progress aria-label="Keys searched" value={scanned} max={total || 1} />}
      <Problem text={problem || deleted.problem} />
      <ul class="tree">
        {shown.map((key) => (
          <li key={latin1(key)}>
            <KeyLink context={context} name={keyToText(key)} target={key} />
          </li>
        ))}
      </ul>
    </>
  );
}
