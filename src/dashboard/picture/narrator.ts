import { leaderOf } from "./era.ts";
import type { ClusterListener, Moment, ReplicaState, ReplicaView } from "./moment.ts";

const STATES: Readonly<Record<ReplicaState, string>> = {
  running: "is running",
  starting: "is starting",
  paused: "is paused",
  stopped: "stopped",
  unreachable: "is unreachable",
};

/** Forwards to another listener, and adds a note for each change between two moments. */
export function narrating(next: ClusterListener): ClusterListener {
  let before: Moment | null = null;
  return {
    onMoment(moment) {
      next.onMoment(moment);
      if (before !== null) {
        for (const text of narrate(before, moment)) next.onNote({ atMs: moment.atMs, text });
      }
      before = moment;
    },
    onFlights: (flights) => next.onFlights(flights),
    onNote: (note) => next.onNote(note),
  };
}

/** Describes the changes between two moments. */
export function narrate(before: Moment, now: Moment): string[] {
  const notes: string[] = [];
  for (const replica of now.replicas) {
    const was = before.replicas.find(({ name }) => name === replica.name);
    if (was === undefined) notes.push(`${replica.name} was added`);
    else if (was.state !== replica.state) notes.push(`${replica.name} ${STATES[replica.state]}`);
    else notes.push(...narrateRole(was, replica));
  }
  if (leaderOf(before) !== null && leaderOf(now) === null) notes.push("No leader");
  return notes;
}

function narrateRole(was: ReplicaView, now: ReplicaView): string[] {
  if (was.role === now.role) return [];
  if (now.role === "candidate") return [`${now.name} started an election`];
  if (now.role === "leader") return [`${now.name} is the leader of term ${now.term}`];
  return was.role === "leader" ? [`${now.name} stepped down`] : [];
}
