import { scaled } from "../../../support/soak.ts";
import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { PAGED_STORES } from "./simulation.ts";

for (const [title, simulator] of Object.entries(PAGED_STORES)) {
  Deno.test(`a paged store equals one in memory ${title}`, async () => {
    await assertPasses(simulator, suiteSeeds(scaled(1, 10)));
  });
}
