import { CompactedError, type KvorumClient, KvorumError } from "@kvorum/kvorum";
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { watching } from "../snippets.ts";
import { Code } from "./code_panel.tsx";

/** The number of changes shown. */
const ROWS = 12;
/** The keys of a lock, which end in a lease's ID. */
const LOCK_KEY = /\/[\da-f]{12,}$/;

interface Row {
  readonly revision: number;
  readonly key: string;
  /** Null for a key that was deleted. */
  readonly value: string | null;
}

export interface FeedPanelProps {
  /** The watched member. */
  readonly name: string;
  readonly client: KvorumClient;
}

/** A watch on one member, which continues across that member's failures. */
export function FeedPanel({ name, client }: FeedPanelProps): VNode {
  const [rows, setRows] = useState<readonly Row[]>([]);
  const [problem, setProblem] = useState("");
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    setProblem("");
    const watch = client.watch({ prefix: "" });
    const read = async () => {
      for await (const { revision, events } of watch) {
        const news = events.filter(({ kv }) => !LOCK_KEY.test(kv.name)).map(({ type, kv }) => ({
          revision,
          key: kv.name,
          value: type === "put" ? kv.text() : null,
        }));
        setRows((rows) => [...news.reverse(), ...rows].slice(0, ROWS));
      }
    };
    read().catch((error) => {
      if (!(error instanceof KvorumError)) throw error;
      setProblem(
        error instanceof CompactedError
          ? "the cluster has compacted the events that it missed"
          : error.message,
      );
    });
    return () => {
      watch.close();
    };
  }, [client, attempt]);
  const watchAgain = () => {
    setRows([]);
    setAttempt(attempt + 1);
  };
  return (
    <section class="feed" aria-labelledby="feed-title">
      <h2 id="feed-title">Watch on {name}</h2>
      <p class="hint">
        Kill {name}, write through another member and restart {name}. The watch skips no event.
      </p>
      <Code code={watching} />
      {problem !== "" && (
        <div class="actions">
          <p class="news failed" role="alert">The watch has stopped: {problem}.</p>
          <button type="button" onClick={watchAgain}>Watch again</button>
        </div>
      )}
      <ol>
        {rows.map(({ revision, key, value }) => (
          <li key={`${revision} ${key}`}>
            <span class="revision">{revision}</span> {key}{" "}
            {value === null ? <em>deleted</em> : <>= {value}</>}
          </li>
        ))}
      </ol>
    </section>
  );
}
