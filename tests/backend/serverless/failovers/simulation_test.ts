import { sized } from "../../../support/size.ts";
import { assertPasses, suiteSeeds } from "../../../sweep/simulator.ts";
import { FAILOVERS } from "./simulation.ts";

Deno.test("no watch skips an event, and no view stays wrong, across a database's failovers", async () => {
  await assertPasses(FAILOVERS, suiteSeeds(sized(10, 60)));
});
