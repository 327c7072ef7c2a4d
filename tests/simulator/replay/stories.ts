import type { SeedOptions } from "./simulator.ts";

/** A simulator run that illustrates one behaviour. */
export interface Story {
  readonly title: string;
  /** One sentence on what to watch for. */
  readonly text: string;
  readonly options: SeedOptions;
}

/**
 * `tests/dashboard/stories_test.ts` checks that each run shows what its text says. When a change
 * alters a seed's run, use `tests/dashboard/find_story.ts` to find a new seed.
 */
export const STORIES: readonly Story[] = [
  {
    title: "Leader crash",
    text:
      "The followers elect a new leader. The old leader restarts and catches up from a snapshot.",
    options: { seed: 27612 },
  },
  {
    title: "Leader in a minority",
    text:
      "With two of five members, the leader cannot commit. The other three elect a new leader, which all five follow once the partition heals.",
    options: { seed: 74153 },
  },
  {
    title: "Leader pause",
    text:
      "The leader's process freezes and the others start a new term. It steps down when it resumes.",
    options: { seed: 138629 },
  },
  {
    title: "Repeated partitions",
    text:
      "Each new leader is isolated soon after its election. Its successor overwrites its uncommitted entries.",
    options: { seed: 26_223 },
  },
  {
    title: "Power failure",
    text: "All members stop at once and recover from disk. No committed entry is lost.",
    options: { seed: 80957 },
  },
  {
    title: "Disk loss",
    text:
      "A member that lost its log must not vote again, so a new member replaces it and receives a snapshot.",
    options: { seed: 33399 },
  },
  {
    title: "Adding members",
    text:
      "The cluster grows from three members to seven. Each joins as a learner and is promoted once it has caught up.",
    options: { seed: 9370 },
  },
  {
    title: "Leadership transfer",
    text:
      "The leader tells its successor to start an election at once, which avoids the election timeout.",
    options: { seed: 66749 },
  },
];
