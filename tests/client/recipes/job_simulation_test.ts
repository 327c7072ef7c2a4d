/** Seeded runs of workers, producers and crashes against a model of a queue. */
import { assert, assertEquals } from "@std/assert";
import { SEED } from "../../support/seed.ts";
import { scaled } from "../../support/soak.ts";
import { MODES, simulateJobs } from "./job_simulation/simulation.ts";

const SEEDS = scaled(3, 8);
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
    for (let i = 0; i < SEEDS; i++) await simulateJobs(SEED + i, mode, ROUNDS, counts);
    assertEquals(EVENTS.filter((event) => !counts[event]), []);
    const byNext = counts["claims by Next"] ?? 0;
    if (mode.levels[1] < 6) assertEquals(byNext, 0);
    else assert(byNext > 0 && counts["wake-ups"] > 0, JSON.stringify(counts));
  });
}
