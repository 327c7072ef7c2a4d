import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { TABS } from "./simulation.ts";

/** A tab empties a copy while another deletes it. */
const REGRESSION_SEEDS = [10280, 11139];

Deno.test("tabs keep their users apart under faults", async () => {
  await assertPasses(TABS, [...suiteSeeds(40), ...REGRESSION_SEEDS]);
});
