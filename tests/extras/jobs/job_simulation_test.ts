/** Seeded runs of workers, producers and crashes against a model of a queue. */
import { assertEquals } from "@std/assert";
import { SEED } from "../../support/seed.ts";
import { sized } from "../../support/size.ts";
import { REQUIRED_EVENTS, simulateJobs } from "./simulation/simulate.ts";

/** Four consecutive seeds cover each way of claiming. */
const SEED_COUNT = sized(4, 40);
/**
 * Each reaches a past fault. The faults also have direct tests, since a seed changes with the code.
 */
const REGRESSION_SEEDS = [
  910714, // An interrupted job is requeued while it is listed.
  910728, // A job is claimed and returned in the round in which it is enqueued.
  820510, // A job is cancelled while its worker returns it, beside one that runs alone.
  5212, // A busy worker wins every race for a job that must run alone.
  1, // Claims whose responses are lost.
  6, // Workers read the backlog of a nested queue.
  12, // A job with a `jobId` overtakes one from a clock that is ahead.
  17, // The queue `q/hands` hides an interrupted job.
];

Deno.test("a queue follows its model", async () => {
  for (let i = 0; i < SEED_COUNT; i++) await simulateJobs(SEED + i);
});

Deno.test("a queue follows its model on the regression seeds, which reach every event", async () => {
  const events: string[] = [];
  for (const seed of REGRESSION_SEEDS) events.push(...(await simulateJobs(seed)).events);
  assertEquals(REQUIRED_EVENTS.filter((event) => !events.includes(event)), []);
});
