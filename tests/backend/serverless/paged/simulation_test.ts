import { sized } from "../../../support/size.ts";
import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { PAGED_STORES } from "./simulation.ts";

for (const [title, simulator] of Object.entries(PAGED_STORES)) {
  Deno.test(`a paged store equals one in memory ${title}`, async () => {
    await assertPasses(simulator, suiteSeeds(sized(1, 10)));
  });
}
