import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { TABS } from "./simulation.ts";

const REGRESSION_SEEDS = [
  // A tab empties a copy while another deletes it.
  10280,
  11139,
  // A page enters the back/forward cache while it reads the list of owners.
  101047,
];

Deno.test("tabs keep their users apart under faults", async () => {
  await assertPasses(TABS, [...suiteSeeds(40), ...REGRESSION_SEEDS]);
});
