/**
 * The Jobs page: the queues with their counts, and one queue's jobs. The address holds `queue` and
 * `state`.
 */
import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { escapeMisleading } from "../../base/key_text.ts";
import { type JobState, Queue } from "../../extras/jobs/mod.ts";
import type { KvorumClient } from "../../client/mod.ts";
import type { PageProps } from "../page_props.ts";
import { editableRanges, readableRanges } from "../session/permitted_ranges.ts";
import { submitHandler } from "../ui/forms.ts";
import { usePolledQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { hrefOf } from "../ui/route.ts";
import { formatExact } from "../ui/units.ts";
import { findQueues } from "./find_queues.ts";
import { JobList } from "./job_list.tsx";

const STATES: Readonly<Record<JobState, string>> = {
  waiting: "Waiting",
  delayed: "Delayed",
  active: "Active",
  dead: "Dead",
};
const COUNTS_POLL_MS = 3_000;
const QUEUES_POLL_MS = 30_000;
/** Each queue in the table costs a request per poll. */
const QUEUES_MAX = 50;

/** Shows the job queues that the user may read, and manages their jobs. */
export function JobsPage({ client, principal, params }: PageProps): VNode {
  const { queue: name = "" } = params;
  const state = Object.hasOwn(STATES, params.state ?? "") ? params.state as JobState : "dead";
  const [generation, setGeneration] = useState(0);
  const { data: found, problem } = usePolledQuery(
    () => findQueues(client, readableRanges({ all: true }, principal)),
    [client, principal],
    QUEUES_POLL_MS,
  );
  const names = [...new Set([...found?.slice(0, QUEUES_MAX) ?? [], name])].filter(Boolean).sort();
  const queue = useMemo(() => name === "" ? null : new Queue(client, name), [client, name]);
  const open = submitHandler((field) => {
    location.hash = hrefOf("jobs", { queue: field("queue"), state: "waiting" });
  });
  return (
    <main class="jobs-page">
      <section aria-labelledby="queues-title">
        <h2 id="queues-title">Queues</h2>
        <Problem text={problem} />
        {found !== null && names.length === 0 && (
          <p class="hint">
            No queues with jobs were found.
          </p>
        )}
        {names.length > 0 && (
          <table class="queues">
            <thead>
              <tr>
                <th scope="col">Queue</th>
                {Object.values(STATES).map((title) => (
                  <th key={title} scope="col" class="number">{title}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {names.map((each) => (
                <QueueRow
                  key={each}
                  client={client}
                  name={each}
                  chosen={each === name ? state : null}
                  generation={generation}
                />
              ))}
            </tbody>
          </table>
        )}
        {found !== null && found.length > QUEUES_MAX && (
          <p class="hint">Showing {QUEUES_MAX} of {found.length} queues.</p>
        )}
        <form class="new" onSubmit={open}>
          <label>
            Open a queue by name{" "}
            <input name="queue" autocomplete="off" autocapitalize="none" required />
          </label>
          <button type="submit">Open</button>
        </form>
      </section>
      {queue !== null && (
        <section aria-labelledby="jobs-title">
          <h2 id="jobs-title">
            {STATES[state]} jobs of <span class="key-name">{escapeMisleading(name)}</span>
          </h2>
          <JobList
            key={`${state} ${name}`}
            queue={queue}
            state={state}
            mayEdit={editableRanges({ prefix: `__${name}/` }, principal).length > 0}
            onChanged={() => setGeneration((count) => count + 1)}
          />
        </section>
      )}
    </main>
  );
}

interface QueueRowProps {
  readonly client: KvorumClient;
  readonly name: string;
  /** The state whose jobs are listed, if this is the open queue. */
  readonly chosen: JobState | null;
  readonly generation: number;
}

function QueueRow({ client, name, chosen, generation }: QueueRowProps): VNode {
  const counts = () => new Queue(client, name).counts();
  const { data, problem } = usePolledQuery(counts, [client, generation], COUNTS_POLL_MS);
  const advice = problem === "Permission denied"
    ? `: a role must grant ${name}/… and __${name}/…`
    : "";
  return (
    <tr>
      <th scope="row" class="key-name">{name}</th>
      {problem !== "" ? <td colSpan={4} class="failed">{problem}{advice}</td> : (
        (Object.keys(STATES) as JobState[]).map((state) => (
          <td key={state} class="number">
            {data !== null && (
              <a
                class={state === "dead" && data.dead > 0 ? "failed" : ""}
                href={hrefOf("jobs", { queue: name, state })}
                aria-label={`${formatExact(data[state])} ${state} in ${name}`}
                aria-current={state === chosen || undefined}
              >
                {formatExact(data[state])}
              </a>
            )}
          </td>
        ))
      )}
    </tr>
  );
}
