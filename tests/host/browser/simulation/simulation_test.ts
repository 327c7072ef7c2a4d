import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { TABS } from "./simulation.ts";

Deno.test("tabs keep their users apart under faults", async () => {
  await assertPasses(TABS, suiteSeeds(40));
});
