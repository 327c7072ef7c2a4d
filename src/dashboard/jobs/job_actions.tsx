import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { JobInfo, Queue } from "../../extras/jobs/mod.ts";
import { ConfirmButton } from "../ui/confirm_button.tsx";
import { submitHandler } from "../ui/forms.ts";
import { plural } from "../ui/units.ts";

/**
 * A change to one job. It resolves with false if the job is no longer in a state that allows it.
 */
export type JobChange = (job: JobInfo) => Promise<boolean>;

/** Without a limit, a browser accepts years of five digits, which `Date` cannot parse. */
const LAST_TIME = "9999-12-31T23:59";

interface JobActionsProps {
  readonly queue: Queue;
  /** One job, or a page of jobs in the same state. */
  readonly jobs: readonly JobInfo[];
  readonly disabled: boolean;
  /** @param verb The change in the past tense, for the message. */
  readonly onApply: (verb: string, jobs: readonly JobInfo[], change: JobChange) => void;
}

/** The buttons that the state of some jobs allows. A running job has none. */
export function JobActions({ queue, jobs, disabled, onApply }: JobActionsProps): VNode | null {
  const [isRescheduling, setRescheduling] = useState(false);
  const [{ state }] = jobs;
  const these = jobs.length === 1 ? "" : ` these ${jobs.length}`;
  const count = plural(jobs.length, "job");
  const apply = (verb: string, change: JobChange) => () => onApply(verb, jobs, change);
  if (state === "active") return null;
  if (state === "dead") {
    return (
      <>
        <button
          type="button"
          disabled={disabled}
          onClick={apply("Retried", ({ id }) => queue.deadLetters.requeue(id))}
        >
          {`Retry${these}`}
        </button>
        <ConfirmButton
          question={`Delete ${count} permanently?`}
          disabled={disabled}
          onClick={apply("Deleted", ({ id }) => queue.deadLetters.delete(id))}
        >
          {`Delete${these}`}
        </ConfirmButton>
      </>
    );
  }
  const reschedule = submitHandler((field) => {
    const runAt = new Date(field("at"));
    setRescheduling(false);
    onApply("Rescheduled", jobs, (job) => queue.reschedule(job, { runAt }));
  });
  if (isRescheduling) {
    return (
      <form class="new" onSubmit={reschedule}>
        <label>
          Run at <input name="at" type="datetime-local" max={LAST_TIME} required />
        </label>
        <button type="submit" disabled={disabled}>Save</button>
        <button type="button" onClick={() => setRescheduling(false)}>Back</button>
      </form>
    );
  }
  return (
    <>
      {state === "delayed" && (
        <button
          type="button"
          disabled={disabled}
          onClick={apply("Released", (job) => queue.reschedule(job, { delayMs: 0 }))}
        >
          {`Run${these} now`}
        </button>
      )}
      {jobs.length === 1 && (
        <button type="button" onClick={() => setRescheduling(true)}>Reschedule</button>
      )}
      <ConfirmButton
        question={`Cancel ${count} permanently?`}
        disabled={disabled}
        onClick={apply("Cancelled", (job) => queue.cancel(job))}
      >
        {`Cancel${these}`}
      </ConfirmButton>
    </>
  );
}
