import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Playground } from "../playground.ts";
import { Rivals, type RivalView } from "../rivals.ts";
import { locking } from "../snippets.ts";
import { Code } from "./code_panel.tsx";
import { firstClick } from "./first_click.ts";

const STATES: Readonly<Record<RivalView["state"], string>> = {
  holds: "holds the lock",
  waits: "is waiting",
  out: "has no session",
};

/** Two clients that compete for a lock, each through its own member. */
export function RivalsPanel({ playground }: { readonly playground: Playground }): VNode {
  const [isOn, setOn] = useState(false);
  const [rivals, setRivals] = useState<readonly RivalView[]>([]);
  useEffect(() => {
    if (!isOn) return;
    const competing = new Rivals({ playground, onChange: setRivals });
    return () => {
      competing[Symbol.asyncDispose]();
    };
  }, [isOn, playground]);
  return (
    <section class="rivals" aria-labelledby="rivals-title">
      <h2 id="rivals-title">Distributed lock</h2>
      <p class="hint">
        Two clients take turns, through members a and b. Kill the holder's member: the lock passes
        on when its lease expires, with a higher fencing token.
      </p>
      <Code code={locking} />
      <ul>
        {rivals.map(({ name, state, token }) => (
          <li key={name} class={state}>
            <strong>{name}</strong> {STATES[state]}
            {token !== null && <small>token {token}</small>}
          </li>
        ))}
      </ul>
      <div class="actions">
        <button type="button" aria-pressed={isOn} onClick={firstClick(() => setOn(!isOn))}>
          {isOn ? "Stop clients" : "Start clients"}
        </button>
      </div>
    </section>
  );
}
