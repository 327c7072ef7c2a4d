/** @jsxRuntime automatic */
/** @jsxImportSource preact */
import type { VNode } from "preact";
import type { Moment, ReplicaView } from "./moment.ts";
import { termColor } from "./palette.ts";

/** How many entries are shown. */
const COLUMNS = 24;

/** The end of each member's log, aligned so that one column is one index. */
export function Logs({ moment }: { readonly moment: Moment }): VNode {
  const last = Math.max(COLUMNS, ...moment.replicas.map(({ lastIndex }) => lastIndex));
  const first = last - COLUMNS + 1;
  const indexes = Array.from({ length: COLUMNS }, (_, i) => first + i);
  return (
    <section class="logs" aria-labelledby="logs-title">
      <h2 id="logs-title">Raft logs</h2>
      <p class="hint">
        Each cell is an entry, coloured by term. It turns solid once the member knows it is
        committed.
      </p>
      <div class="log axis" aria-hidden="true">
        <span class="log-name" />
        {indexes.map((index) => <span key={index}>{index % 5 === 0 ? index : ""}</span>)}
      </div>
      {moment.replicas.map((replica) => (
        <Log key={replica.name} replica={replica} indexes={indexes} />
      ))}
    </section>
  );
}

interface LogProps {
  readonly replica: ReplicaView;
  readonly indexes: readonly number[];
}

function Log({ replica, indexes }: LogProps) {
  const { name, state, commitIndex, lastIndex, tail } = replica;
  const terms = new Map(tail.map(({ index, term }) => [index, term]));
  return (
    <div
      class={`log ${state}`}
      role="img"
      aria-label={`${name}: ${lastIndex} entries, ${commitIndex} committed`}
    >
      <span class="log-name">{name}</span>
      {indexes.map((index) => {
        const term = terms.get(index);
        if (term === undefined) return <span key={index} class="cell none" />;
        return (
          <span
            key={index}
            class={index <= commitIndex ? "cell committed" : "cell"}
            style={{ "--term": `var(${termColor(term)})` }}
            title={`Entry ${index} of term ${term}`}
          />
        );
      })}
    </div>
  );
}
