import { scaled } from "../support/soak.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { COUNTERS } from "./counters.ts";

/** A put into a full store, and a key that one transaction deletes and writes again. */
const REGRESSION_SEEDS = [5_000_020, 5_000_021];

Deno.test("Member agrees with the model on counters and key leases, under faults", async () => {
  await assertPasses(COUNTERS, [...REGRESSION_SEEDS, ...suiteSeeds(scaled(4, 20))]);
});
