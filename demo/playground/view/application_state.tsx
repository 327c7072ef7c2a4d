import { leaderOf, type Moment } from "@kvorum/kvorum/picture";
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { runApplication, STARTING } from "../application.ts";
import type { Playground } from "../playground.ts";

export interface ApplicationStateProps {
  readonly playground: Playground;
  readonly moment: Moment;
  /** Whether the job may finish. */
  readonly isDone: boolean;
  /** Called once the lock is held and the job runs. */
  readonly onRunning: () => void;
}

/** Runs the tour's application while it is shown, and lists its lock and its job. */
export function ApplicationState(
  { playground, moment, isDone, onRunning }: ApplicationStateProps,
): VNode {
  const [view, setView] = useState(STARTING);
  const [jobEnds] = useState(() => Promise.withResolvers<void>());
  const [member, setMember] = useState<string | null>(null);
  const leader = leaderOf(moment);
  // A client of the playground has only one member, so it takes one that the tour leaves running.
  if (member === null && leader !== null) {
    setMember(playground.running.find((name) => name !== leader.name) ?? null);
  }
  const isRunning = view.job !== STARTING.job;
  useEffect(() => {
    if (isRunning) onRunning();
  }, [isRunning]);
  if (isDone) jobEnds.resolve();
  useEffect(() => {
    if (member === null) return;
    const stop = new AbortController();
    runApplication(playground.client(member), {
      jobEnds: jobEnds.promise,
      signal: stop.signal,
      onChange: (change) => setView((view) => ({ ...view, ...change })),
    });
    return () => stop.abort();
  }, [playground, member]);
  return (
    <ul class="application" aria-live="polite">
      <li>
        <strong>Lock</strong> {view.lock}
      </li>
      <li>
        <strong>Job</strong> {view.job}
      </li>
    </ul>
  );
}
