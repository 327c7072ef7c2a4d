/** One seeded run of the queue's simulation, for its test and for `deno task sweep`. */
import { createHash } from "node:crypto";
import { MODES, runSimulation } from "./simulation.ts";

const ROUNDS = 80;

/** What a set of runs must have exercised. A single run may miss some. */
export const REQUIRED_EVENTS: readonly string[] = [
  "duplicates",
  "successors",
  "cancelled jobs",
  "cancelled attempts",
  "requeued dead letters",
  "attempts ended by a crash",
  "attempts ended by a stop",
  "claims by Next",
  "wake-ups",
  "cancellations of large jobs",
  "cancellations of unclaimed jobs that must run alone",
  "outages at the start of a job",
  "claims lost in an outage",
  "lost responses",
  "workers that drain",
  "jobs that died of crashes",
  "foreign keys among the claims",
  "nested backlogs",
];

/**
 * Runs one seed, which also chooses how workers claim jobs.
 * @returns a hash of the history, and the kinds of event that occurred in it
 * @throws if the queue departs from its model
 */
export async function simulateJobs(
  seed: number,
): Promise<{ digest: string; events: Iterable<string> }> {
  const modes = Object.values(MODES);
  const counts: Record<string, number> = {};
  const trace = await runSimulation(seed, modes.at(seed % modes.length), ROUNDS, counts);
  return {
    digest: createHash("sha256").update(JSON.stringify([trace, counts])).digest("hex"),
    events: Object.keys(counts).filter((name) => counts[name] > 0),
  };
}
