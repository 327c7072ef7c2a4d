import { sized } from "../../support/size.ts";
import { assertPasses, suiteSeeds } from "../../sweep/simulator.ts";
import { ORDERED_APPENDS } from "./ordered_simulation.ts";

Deno.test("ordered appends keep every guarantee under lost, late, repeated and undone commits", async () => {
  await assertPasses(ORDERED_APPENDS, suiteSeeds(sized(12, 60)));
});
