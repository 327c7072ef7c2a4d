import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { COUNTERS } from "./counters.ts";

const REGRESSION_SEEDS = [
  // A put into a full store, and a key that one transaction deletes and writes again.
  5_000_020,
  5_000_021,
  // A compaction at the revision of a transaction that puts and deletes a key.
  85_000_315,
  // A final check between the storage's compaction of the log and the member's.
  85_000_353,
];

Deno.test("Member agrees with the model on counters and key leases, under faults", async () => {
  await assertPasses(COUNTERS, [...REGRESSION_SEEDS, ...suiteSeeds(sized(4, 20))]);
});
