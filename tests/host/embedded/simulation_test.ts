import { scaled } from "../../support/soak.ts";
import { assertPasses, suiteSeeds } from "../../sweep/simulator.ts";
import { EMBEDDED } from "./simulation/simulation.ts";

Deno.test("an embedded cluster keeps every write while members join, move and lose disks", async () => {
  await assertPasses(EMBEDDED, suiteSeeds(scaled(10, 30)));
});
