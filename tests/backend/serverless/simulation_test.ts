import { sized } from "../../support/size.ts";
import { assertPasses, suiteSeeds } from "../../sweep/simulator.ts";
import { sharedLogs } from "./simulation.ts";

for (const [feature, simulator] of Object.entries(sharedLogs("full"))) {
  Deno.test(`a shared log with ${feature} keeps every guarantee under faults`, async () => {
    await assertPasses(simulator, suiteSeeds(sized(1, 10)));
  });
}
