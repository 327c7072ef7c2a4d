import { scaled } from "../support/soak.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { ENDURANCE } from "./endurance/simulation.ts";

Deno.test("A majority serves crowds, bursts and slow links beside a lasting fault", async () => {
  await assertPasses(ENDURANCE, suiteSeeds(scaled(7, 21)));
});
