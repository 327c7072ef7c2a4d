import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { escapeMisleading } from "../../base/key_text.ts";
import type { JobInfo, JobState, Queue } from "../../extras/jobs/mod.ts";
import { Editor } from "../editor/editor.tsx";
import { formatsOf, formatValue, previewOf } from "../keys/value_format.ts";
import { ConfirmButton } from "../ui/confirm_button.tsx";
import { submitHandler } from "../ui/forms.ts";
import { useAttempt, useQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { plural } from "../ui/units.ts";
import { JobActions, type JobChange } from "./job_actions.tsx";

/** Jobs are read with their payloads, which can be large. */
const PAGE_JOBS = 25;

interface JobListProps {
  readonly queue: Queue;
  readonly state: JobState;
  /** Whether the user may change jobs. */
  readonly mayEdit: boolean;
  readonly onChanged: () => void;
}

/** Pages through an iterator, and reads one job ahead to know whether there is another page. */
class JobPages {
  readonly #source: AsyncIterator<JobInfo>;
  readonly #jobs: JobInfo[] = [];

  constructor(source: AsyncIterator<JobInfo>) {
    this.#source = source;
  }

  async read(page: number): Promise<{ jobs: JobInfo[]; hasMore: boolean }> {
    const end = (page + 1) * PAGE_JOBS;
    while (this.#jobs.length <= end) {
      const { done, value } = await this.#source.next();
      if (done) break;
      this.#jobs.push(value);
    }
    return { jobs: this.#jobs.slice(end - PAGE_JOBS, end), hasMore: this.#jobs.length > end };
  }
}

/** The jobs of one queue in one state, with their errors and payloads. */
export function JobList({ queue, state, mayEdit, onChanged }: JobListProps): VNode {
  const [page, setPage] = useState(0);
  const [edition, setEdition] = useState(0);
  /** The ID that the user has searched for. Its job replaces the list. */
  const [sought, setSought] = useState("");
  const pages = useMemo(
    () => new JobPages(sought === "" ? queue.list(state) : find(queue, sought)),
    [queue, edition, sought],
  );
  const { data, problem } = useQuery(() => pages.read(page), [pages, page]);
  const action = useAttempt();
  const [message, setMessage] = useState("");
  const jobs = data?.jobs ?? [];
  const reload = () => {
    setEdition((count) => count + 1);
    onChanged();
  };
  const apply = (verb: string, chosen: readonly JobInfo[], change: JobChange) =>
    action.attempt(async () => {
      let count = 0;
      try {
        for (const job of chosen) if (await change(job)) count++;
      } finally {
        const missed = chosen.length - count;
        const rest = missed === 0 ? "" : ` ${plural(missed, "job")} could not be changed.`;
        setMessage(`${verb} ${plural(count, "job")}.${rest}`);
        if (count === jobs.length) setPage(Math.max(0, page - 1));
        reload();
      }
    });
  const actions = (chosen: readonly JobInfo[]) => (
    <JobActions queue={queue} jobs={chosen} disabled={action.isBusy} onApply={apply} />
  );
  const purge = (purged: Exclude<JobState, "active">) =>
    action.attempt(async () => {
      setMessage("");
      try {
        setMessage(`Purged ${plural(await queue.purge({ state: purged }), "job")}.`);
      } finally {
        setPage(0);
        reload();
      }
    });
  const search = submitHandler((field) => {
    setPage(0);
    setSought(field("job"));
    reload();
  });
  const mayPurge = mayEdit && sought === "" && jobs.length > 0 && state !== "active";
  return (
    <>
      <form class="new" onSubmit={search}>
        <label>
          Find a job by ID{" "}
          <input name="job" type="search" autocomplete="off" autocapitalize="none" />
        </label>
        <button type="submit">Find</button>
      </form>
      <div class="actions">
        <button type="button" onClick={reload}>Refresh</button>
        {page > 0 && (
          <button type="button" data-repeatable onClick={() => setPage(page - 1)}>Previous</button>
        )}
        {data?.hasMore && (
          <button type="button" data-repeatable onClick={() => setPage(page + 1)}>Next</button>
        )}
        {mayEdit && jobs.length > 1 && actions(jobs)}
        {mayPurge && (
          <ConfirmButton
            question={`Delete all ${state} jobs permanently?`}
            disabled={action.isBusy}
            onClick={() => purge(state)}
          >
            Purge
          </ConfirmButton>
        )}
      </div>
      <p class="news confirmed" role="status">{message}</p>
      <Problem text={action.problem || problem} />
      {data !== null && jobs.length === 0 && (
        <p class="hint">{sought === "" ? `No ${state} jobs.` : "No job has this ID."}</p>
      )}
      <ul class="jobs">
        {jobs.map((job) => (
          <li key={job.id}>
            <JobDetails job={job} />
            {mayEdit && <div class="actions">{actions([job])}</div>}
          </li>
        ))}
      </ul>
    </>
  );
}

async function* find(queue: Queue, id: string): AsyncGenerator<JobInfo> {
  // A pasted ID often has a space at its end, but a job's own ID may have one too.
  let job = await queue.get(id);
  const trimmed = id.trim();
  if (job === null && trimmed !== id && trimmed !== "") job = await queue.get(trimmed);
  if (job !== null) yield job;
}

function JobDetails({ job }: { readonly job: JobInfo }): VNode {
  const { id, item: { value }, attempts, priority, jobId, runAt, error, stack, cause, failedAt } =
    job;
  const [isOpen, setOpen] = useState(false);
  const payload = useMemo(() => {
    if (!isOpen) return null;
    const [format] = formatsOf(value);
    return { format, text: formatValue(value, format) };
  }, [isOpen, value]);
  return (
    <div>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <code>{previewOf(value) || "(empty payload)"}</code>
        </summary>
        {payload !== null && <Editor {...payload} label="Payload" />}
        {isOpen && stack !== undefined && <pre class="job-error">{escapeMisleading(stack)}</pre>}
      </details>
      {error !== undefined && <pre class="job-error">{escapeMisleading(error)}</pre>}
      {cause !== undefined && <pre class="job-error">Caused by: {escapeMisleading(cause)}</pre>}
      <ul class="facts">
        <li>{escapeMisleading(jobId ?? id)}</li>
        <li>{job.state}</li>
        <li>{plural(attempts, "attempt")}</li>
        {priority !== undefined && <li>priority {priority}</li>}
        {runAt !== undefined && <li>due {runAt.toLocaleString()}</li>}
        {failedAt !== undefined && <li>failed {failedAt.toLocaleString()}</li>}
      </ul>
    </div>
  );
}
