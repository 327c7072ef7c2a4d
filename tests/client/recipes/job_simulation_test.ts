/** Seeded runs of workers, producers and crashes against a model of a queue. */
import { assertEquals } from "@std/assert";
import { SEED } from "../../support/seed.ts";
import { scaled } from "../../support/soak.ts";
import { MODES, simulateJobs } from "./job_simulation/simulation.ts";

const SEEDS = scaled(3, 8);
/** A few random seeds can miss a rare event, such as a wake-up, so further ones run until it occurs. */
const SEEDS_MAX = 30;
const ROUNDS = 80;
/** What the seeds of each mode must have exercised. */
const EVENTS = [
  "duplicates",
  "successors",
  "cancelled jobs",
  "cancelled attempts",
  "requeued dead letters",
  "attempts ended by a crash",
  "attempts ended by a stop",
];

for (const [name, mode] of Object.entries(MODES)) {
  Deno.test(`a queue follows its model when workers claim ${name}`, async () => {
    const counts = {};
    const hasNext = mode.levels[1] >= 6;
    const expected = hasNext ? [...EVENTS, "claims by Next", "wake-ups"] : EVENTS;
    const missing = () => expected.filter((event) => !counts[event]);
    for (let i = 0; i < SEEDS || i < SEEDS_MAX && missing().length > 0; i++) {
      await simulateJobs(SEED + i, mode, ROUNDS, counts);
    }
    assertEquals(missing(), [], `from seed ${SEED}`);
    if (!hasNext) assertEquals(counts["claims by Next"] ?? 0, 0);
  });
}
