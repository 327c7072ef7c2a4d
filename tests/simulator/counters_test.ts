import { scaled } from "../support/soak.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { COUNTERS } from "./counters.ts";

Deno.test("Member agrees with the model on counters and key leases, under faults", async () => {
  await assertPasses(COUNTERS, suiteSeeds(scaled(4, 20)));
});
